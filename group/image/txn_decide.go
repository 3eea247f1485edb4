package image

import (
	"cmp"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// Marker is a transaction marker, a control record of __consumer_offsets.
type Marker struct {
	Partition     int32
	Offset        int64
	ProducerID    int64
	ProducerEpoch int16
	Commit        bool // false: abort
}

// Decide returns the verdicts that markers give on staged transactions; they belong in one [TxnEnd].
//
// markersOf lists the markers of a transaction's producer in its partition, ascending, with none missing from its floor on.
// staged has to be all of [State.Transactions], taken after those markers were read: when Kafka has skipped a marker, only a newer
// transaction shows that the next marker is not the missing one.
func Decide(staged []Txn, markersOf func(Txn) []Marker) []Decision {
	deciding := make(map[Txn]Marker)
	newest := make(map[Marker]Txn)
	for _, t := range staged {
		for _, m := range markersOf(t) {
			if !m.ends(t) {
				continue
			}
			deciding[t] = m
			if other, ok := newest[m]; !ok || t.after(other) {
				newest[m] = t
			}
			break
		}
	}
	var out []Decision
	for _, t := range staged {
		m, ok := deciding[t]
		if !ok {
			continue
		}
		verdict := TxnAborted
		switch n := newest[m]; {
		case n.ProducerEpoch != t.ProducerEpoch || n.Start != t.Start:
			verdict = TxnUnknown
		case m.Commit && int(m.ProducerEpoch) != t.commitEpoch(): // the marker of a later producer
			verdict = TxnUnknown
		case m.Commit:
			verdict = TxnCommitted
		}
		out = append(out, Decision{t, verdict})
	}
	return out
}

// commitEpoch returns the epoch of the transaction's commit marker.
func (t Txn) commitEpoch() int {
	if t.EpochGrows {
		return int(t.ProducerEpoch) + 1
	}
	return int(t.ProducerEpoch)
}

func (m Marker) ends(t Txn) bool {
	return t.HasFloor() && m.Partition == t.Partition && m.ProducerID == t.ProducerID && (m.Offset >= t.Floor || plant.OlderMarker) &&
		(m.ProducerEpoch > t.ProducerEpoch || m.ProducerEpoch == t.ProducerEpoch && !t.EpochGrows)
}

// after orders transactions of one producer. The start comes last, since the clocks of brokers may differ.
func (t Txn) after(other Txn) bool {
	return cmp.Or(cmp.Compare(t.ProducerEpoch, other.ProducerEpoch), cmp.Compare(t.Floor, other.Floor), cmp.Compare(t.Start, other.Start)) > 0
}

// succeeds reports whether t is a later transaction of the same producer. Within an epoch, start and floor have to agree on that.
func (t Txn) succeeds(other Txn) bool {
	return t.ProducerID == other.ProducerID && (t.ProducerEpoch > other.ProducerEpoch ||
		t.ProducerEpoch == other.ProducerEpoch && t.Start > other.Start && t.Floor >= other.Floor)
}
