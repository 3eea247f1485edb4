package fetch

import (
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Selector selects records of a log by their keys. A partition, a virtual partition, a lane and a worker's range are all values of it.
type Selector struct {
	Rule   Rule           `json:"rule,omitzero"`    // zero: the log is not divided into buckets
	Bucket int32          `json:"bucket,omitempty"` // from 0 up to Rule.Factor
	Slots  keyrange.Range `json:"slots"`
	Order  order.Rule     `json:"order,omitzero"` // gives the records their slots
}

// By returns the selector with a rule of order.
func (s Selector) By(rule order.Rule) Selector {
	s.Order = rule
	return s
}

// Slots returns the selector of a key range in a real partition.
func Slots(r keyrange.Range) Selector { return Selector{Slots: r} }

// Selector returns the selector of all records of a bucket.
func (b Bucket) Selector() Selector {
	return Selector{Rule: b.Rule, Bucket: b.Index, Slots: keyrange.Whole()}
}

// Cursor is the progress of a reader: the selected records below From are processed. A record at From is not.
type Cursor struct {
	Selector
	From int64 `json:"from"`
}

// Record is the place of a record in its log, and among the keys.
type Record struct {
	Offset int64
	Slot   uint32
}

// NextRecord says how far a [Cursor] can advance without passing a record. Daemons exchange it as JSON.
type NextRecord struct {
	// Offset is at least the cursor's. No selected record lies between the two, and none was deleted there.
	Offset int64 `json:"to"`
	// Epoch is that of the leader from which the log was read, and which may be deposed by now; -1: nothing was read.
	Epoch int32 `json:"epoch"`
	// BatchEpoch is the epoch under which the offset before Offset was written; -1: not known.
	BatchEpoch int32 `json:"batch_epoch"`
	// Found says that a selected record is, or was, at Offset. A deleted one may lie further on, and so may that of a bucket,
	// whose batches have no index.
	Found bool `json:"more,omitempty"`
	// Lost says that the found record lies below the log start.
	Lost bool `json:"lost,omitempty"`
	// ManyKeys says that the first records of a key range from Offset on have more than one slot.
	ManyKeys bool `json:"many_keys,omitempty"`
	// Refused says why the batch at Offset cannot be divided, if this very search has tried to read it.
	Refused string `json:"-"`
}

// Unknown returns the [NextRecord] of an offset of which nothing is known.
func Unknown(offset int64) NextRecord { return NextRecord{Offset: offset, Epoch: -1, BatchEpoch: -1} }

// Better reports whether n is of a later leader epoch than o, or says more about the same cursor.
func (n NextRecord) Better(o NextRecord) bool {
	switch {
	case n.Epoch != o.Epoch:
		return n.Epoch > o.Epoch
	case n.Offset != o.Offset:
		return n.Offset > o.Offset
	}
	return n.Found && !o.Found || n.Lost && !o.Lost || n.ManyKeys && !o.ManyKeys
}

// Then returns the result of a search that has gone on from n.Offset in the same log.
func (n NextRecord) Then(rest NextRecord) NextRecord {
	if rest.Offset == n.Offset {
		rest.BatchEpoch = n.BatchEpoch
	}
	return rest
}

// Search asks for the next records of cursors in one log. Daemons exchange it as JSON.
type Search struct {
	Log Log `json:"log"`
	// Committed leaves out aborted records, and ends the search at the last stable offset.
	Committed bool     `json:"committed,omitempty"`
	Cursors   []Cursor `json:"cursors"`
}
