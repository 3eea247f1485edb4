package cache

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

var noOrder = order.Rule{By: order.None}

// unordered returns a lane without order, and the offsets below an end that it has.
func (r *rig) unordered(slots keyrange.Range, end int64) (p Part, offsets []int64) {
	p = r.lanePart(75, 0)
	p.Ranges, p.Order = []keyrange.Range{slots}, noOrder
	for offset := range end {
		if slots.Has(noOrder.Slot(nil, offset)) {
			offsets = append(offsets, offset)
		}
	}
	return p, offsets
}

func (r *rig) readLane(p Part) (offsets []int64) {
	for {
		got := r.request(Request{Parts: []Part{p}, Marker: EmptyBatch, MaxLaneRecords: 10}, 0)[0]
		if got.next == p.Offset {
			return offsets
		}
		offsets, p.Offset = append(offsets, got.offsets...), got.next
	}
}

func TestLanesOfDifferentOrdersShareTheirReads(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(500, 1, 2)
		byKey := r.readLane(r.lanePart(1, 0))
		require.Len(r.t, byKey, 500)
		p, want := r.unordered(laneOf(1), 1000)
		search := fetch.Search{Log: r.realLog(), Cursors: []fetch.Cursor{{Selector: fetch.Slots(laneOf(1)).By(noOrder)}}}
		next, _ := r.cache.Next(r.t.Context(), search, Effort{})
		require.Equal(r.t, []any{int64(0), false}, []any{next[0].Offset, next[0].Found}, "the index by key says nothing of this order")

		require.Equal(r.t, want, r.readLane(p))
		read := r.cache.Stats().Read
		require.Equal(r.t, byKey, r.readLane(r.lanePart(1, 0)))
		next, _ = r.cache.Next(r.t.Context(), search, Effort{})
		require.Equal(r.t, []any{want[0], true}, []any{next[0].Offset, next[0].Found})
		require.Equal(r.t, read, r.cache.Stats().Read)
	})
}

func TestThinningForOneOrderHidesNoRecordOfAnother(t *testing.T) {
	run(t, 2<<20, func(r *rig) {
		const records = 6000
		r.valueBytes = 1000
		byKey := r.unevenLanes(records)[0]
		slow, slowOffsets := r.unordered(keyrange.Range{Hi: 1<<28 - 1}, records)
		fast, fastOffsets := r.unordered(keyrange.Range{Lo: 1 << 31, Hi: math.MaxUint32}, records)
		fast.Partition++
		r.request(Request{Parts: []Part{slow}, Reader: 1, MaxLaneRecords: 1}, maxWait)
		require.Equal(r.t, fastOffsets, r.readLane(fast))
		require.Equal(r.t, slowOffsets, r.readLane(slow))
		require.Less(r.t, r.cache.Stats().Read, r.size()*11/10, "the slow lane's records were kept")
		require.Equal(r.t, byKey.pending, r.readLane(byKey.Part))
	})
}
