package split

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Aborted is an aborted transaction, as Kafka lists it in a Fetch response for read_committed.
type Aborted struct{ ProducerID, FirstOffset int64 }

// aborted tracks the aborted transactions that are open at the current batch of a record set.
type aborted struct {
	list []Aborted          // by first offset
	next int                // in list: the first transaction that begins after the current batch
	open map[int64]struct{} // producers in an aborted transaction
}

func (a *aborted) reset(list []Aborted) {
	a.list, a.next = append(a.list[:0], list...), 0
	slices.SortFunc(a.list, func(a, b Aborted) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	clear(a.open)
}

// skips reports whether readers see nothing of a batch. It follows the rules of Kafka's consumer, and is called for each batch,
// in order.
func (a *aborted) skips(b batch) (bool, error) {
	for ; a.next < len(a.list) && a.list[a.next].FirstOffset <= b.last(); a.next++ {
		if a.open == nil {
			a.open = map[int64]struct{}{}
		}
		a.open[a.list[a.next].ProducerID] = struct{}{}
	}
	if b.has(control) {
		kind, err := controlType(b)
		if kind == controlAbort {
			delete(a.open, b.producer())
		}
		return true, err
	}
	if !b.has(transactional) || len(a.open) == 0 {
		return false, nil
	}
	_, skip := a.open[b.producer()]
	return skip, nil
}

// controlType returns the type of a control batch's record; -1 if compaction has removed it.
func controlType(b batch) (int, error) {
	if b.count() == 0 {
		return -1, nil
	}
	r, err := next(b[headerSize:])
	if err != nil {
		return -1, err
	}
	if len(r.key) < 4 { // version and type
		return -1, errRecord
	}
	return int(binary.BigEndian.Uint16(r.key[2:])), nil
}
