package sim

import (
	"cmp"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Verdicts by markers, a design that ADR 23 rejects. The fault deposed_marker shows why. Ungated episodes use it too: they write the
// records with a floor that old logs contain, and only in them can a plain commit overtake its own producer's staged offsets.

// marker is a transaction marker in the group's partition of __consumer_offsets.
type marker struct {
	Offset        int64
	ProducerID    int64
	ProducerEpoch int16
	Commit        bool // false: abort
}

// decideByMarkers returns the verdicts that markers give on staged transactions; they belong in one TxnEnd.
//
// markersOf lists the markers of a transaction's producer in its partition, ascending, with none missing from its floor on.
// staged has to be all of [image.State.Transactions], taken after those markers were read: when Kafka has skipped a marker, only a newer
// transaction shows that the next marker is not the missing one.
func decideByMarkers(staged []image.Txn, markersOf func(image.Txn) []marker) []image.Decision {
	deciding := make(map[image.Txn]marker)
	newest := make(map[marker]image.Txn)
	for _, t := range staged {
		for _, m := range markersOf(t) {
			if !m.ends(t) {
				continue
			}
			deciding[t] = m
			if other, ok := newest[m]; !ok || later(t, other) {
				newest[m] = t
			}
			break
		}
	}
	var out []image.Decision
	for _, t := range staged {
		m, ok := deciding[t]
		if !ok {
			continue
		}
		verdict := image.TxnAborted
		switch n := newest[m]; {
		case n.ProducerEpoch != t.ProducerEpoch || n.Start != t.Start:
			verdict = image.TxnUnknown
		case m.Commit && int(m.ProducerEpoch) != commitEpoch(t): // the marker of a later producer
			verdict = image.TxnUnknown
		case m.Commit:
			verdict = image.TxnCommitted
		}
		out = append(out, image.Decision{Txn: t, Verdict: verdict})
	}
	return out
}

// commitEpoch returns the epoch of the transaction's commit marker.
func commitEpoch(t image.Txn) int {
	if t.EpochGrows {
		return int(t.ProducerEpoch) + 1
	}
	return int(t.ProducerEpoch)
}

func (m marker) ends(t image.Txn) bool {
	return t.HasFloor() && m.ProducerID == t.ProducerID && m.Offset >= t.Floor &&
		(m.ProducerEpoch > t.ProducerEpoch || m.ProducerEpoch == t.ProducerEpoch && !t.EpochGrows)
}

// later orders transactions of one producer. The start comes last, since the clocks of brokers may differ.
func later(t, other image.Txn) bool {
	return cmp.Or(cmp.Compare(t.ProducerEpoch, other.ProducerEpoch), cmp.Compare(t.Floor, other.Floor), cmp.Compare(t.Start, other.Start)) > 0
}
