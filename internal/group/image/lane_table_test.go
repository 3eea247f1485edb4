package image

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestADifferenceDoesNotGrowWithItsTable(t *testing.T) {
	st, id := New(nil), TopicID{1}
	st.Apply(&TopicUpsert{Name: "t", ID: id, Partitions: 1})
	next := &lane.Table{Topic: "t", ID: id, Sequence: 1, Partitions: 1, First: 100}
	for i := range uint32(100) {
		client, slot := lane.Client{ID: fmt.Sprint(i)}, keyrange.Range{Lo: i, Hi: i}
		numbering := next.Numbering("g", order.Rule{})
		numbering.Enter(next, []lane.Lane{{Range: slot}})
		next.Show(client, 128)
		next.Scope[0].Count++
		next.Holds = append(next.Holds, lane.Hold{Group: client.ID, Ranges: []keyrange.Range{slot}, Clients: []lane.Client{client}})
		if i%3 == 2 {
			next.Scope, next.Holds = next.Scope[1:], next.Holds[1:]
		}
		encoded := AppendRecord(nil, &LaneDiff{st.LaneTable("t").DiffTo(next)})
		require.Less(t, len(encoded), 100)
		rec, err := DecodeRecord(encoded)
		require.NoError(t, err)
		require.False(t, st.Apply(rec).Stale)
		require.True(t, st.Apply(rec).Stale, "its sequence is taken")
		require.Equal(t, next, st.LaneTable("t"))
		next = next.Successor()
	}
	reuse := st.LaneTable("t").DiffTo(next)
	reuse.Numbered = []lane.Numbered{{Number: next.Numbered[0].Number, Lane: next.Numbered[1].Lane}}
	require.True(t, st.Apply(&LaneDiff{reuse}).Stale, "the number is taken")
}

// FuzzLaneDiff requires that every table that a difference leads to can be stored and read again.
func FuzzLaneDiff(f *testing.F) {
	all := samples()
	old := all["lane_table"].(*LaneTable)
	f.Add(AppendRecord(nil, all["lane_diff"]))
	f.Fuzz(func(t *testing.T, b []byte) {
		rec, _ := DecodeRecord(b)
		d, ok := rec.(*LaneDiff)
		if !ok {
			return
		}
		d.Topic, d.ID = old.Topic, old.ID
		st := New(nil)
		st.Apply(&TopicUpsert{Name: old.Topic, ID: old.ID, Partitions: old.Partitions})
		st.Apply(old)
		st.Apply(d)
		stored := &LaneTable{st.LaneTable(old.Topic)}
		again, err := DecodeRecord(AppendRecord(nil, stored))
		require.NoError(t, err)
		require.Equal(t, stored, again)
	})
}

func TestACutMayHaveAnyIntervalThatHasANumber(t *testing.T) {
	st, id := New(nil), TopicID{1}
	p, middle := &PartitionImage{Topic: "t", ID: id}, keyrange.Range{Lo: 1<<31 - 5, Hi: 1<<31 + 5}
	st.Apply(&TopicUpsert{Name: "t", ID: id, Partitions: 1})
	require.False(t, st.mayCut(new(Group), p, middle))
	st.Apply(&LaneDiff{&lane.Diff{
		Topic: "t", ID: id, Sequence: 1, Partitions: 1, First: 100, Numbered: []lane.Numbered{{Number: 175, Range: middle}},
	}})
	require.True(t, st.mayCut(new(Group), p, middle))

	for _, step := range []struct {
		granted keyrange.Range
		starts  []uint32
	}{
		{middle, []uint32{0, middle.Lo, middle.Hi + 1}},
		{keyrange.Range{Hi: 1<<30 - 1}, []uint32{0, 1 << 30, middle.Lo, middle.Hi + 1}},
		{keyrange.Range{Hi: 1<<28 - 1}, []uint32{0, 1 << 28, 1 << 29, 1 << 30, middle.Lo, middle.Hi + 1}},
		{keyrange.Range{Lo: 7, Hi: 1<<32 - 1}, []uint32{0, 7}},
	} {
		p.cutFor(step.granted, keyrange.Position{})
		require.Equal(t, step.starts, p.Lanes.Starts)
		require.Contains(t, slices.Collect(p.Cut()), step.granted)
	}
}
