package image

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/keyrange"
)

// equalRange is the i-th of n equal parts of all slots; n is a power of two.
func equalRange(i, n int) keyrange.Range {
	size := uint64(1<<32) / uint64(n)
	return keyrange.Range{Lo: uint32(uint64(i) * size), Hi: uint32(uint64(i+1)*size - 1)}
}

// rangeGroup returns a machine with a range group of members m-0…, each with one worker, who hold equal parts of each
// partition under one lease.
func rangeGroup(t testing.TB, members, partitions int) (*State, *Group) {
	t.Helper()
	m := New(nil)
	r := &RangeUpdate{Group: "g", Sequence: 1, Generation: 1, ProtocolType: consumerproto.Type, Begin: true}
	for i := range members {
		id := fmt.Sprint("m-", i)
		r.Applied = append(r.Applied, id)
		r.Members = append(r.Members, RangeMember{
			Member: MemberImage{MemberID: id}, Topics: []string{"orders"}, Generation: 1,
			Workers: []WorkerImage{{Number: keyrange.Worker(i + 1), ID: fmt.Sprint("w-", i), Weight: 1}},
		})
	}
	for p := range int32(partitions) {
		r.Changes = append(r.Changes, RangeChange{Kind: ChangeOpen, Topic: "orders", Partition: p, Position: keyrange.Position{LeaderEpoch: -1}})
		for i := range members {
			r.Changes = append(r.Changes, RangeChange{Kind: ChangeGrant, Topic: "orders", Partition: p, Range: equalRange(i, members), Worker: keyrange.Worker(i + 1)})
		}
	}
	require.Equal(t, Outcome{}, m.ApplyAt(7, r))
	require.NoError(t, m.Check())
	im := m.groups["g"]
	require.Equal(t, keyrange.Lease(7), im.Ranges.clock)
	return m, im
}

// raiseOf is a commit of one range of each of so many partitions.
func raiseOf(member, members, partitions int) *RangeCommit {
	r := &RangeCommit{
		Group: "g", Precondition: Precondition{Generation: 1, MemberID: fmt.Sprint("m-", member)}, CommitTime: 5, MaxSteps: 256,
		Topics: []RangeTopic{{Name: "orders"}},
	}
	for p := range int32(partitions) {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, RangePartition{
			Partition: p, Form: CommitFine, End: math.MaxInt64,
			Entries: []keyrange.CommitRange{{Range: equalRange(member, members), Lease: 7, Position: keyrange.Position{Offset: 1, LeaderEpoch: 3}}},
		})
	}
	return r
}

// TestRangeCommitAllocatesNothing: a commit of one range that is taken.
func TestRangeCommitAllocatesNothing(t *testing.T) {
	if build.Race {
		t.Skip("the race detector adds to every allocation")
	}
	m, im := rangeGroup(t, 8, 10)
	m.unchecked = math.MinInt // A check of the invariants allocates.
	r := raiseOf(3, 8, 10)
	offset := int64(0)
	require.Zero(t, testing.AllocsPerRun(1000, func() {
		offset++
		for i := range r.Topics[0].Partitions {
			r.Topics[0].Partitions[i].Entries[0].Position.Offset = offset
		}
		if o := m.ApplyAt(8, r); o.Code != None || o.Partitions != nil {
			t.Fatal(o)
		}
	}))
	p := im.Ranges.Partition("orders", TopicID{}, 9)
	require.Equal(t, offset, p.Frontier.At(equalRange(3, 8).Lo).Offset)
	require.Equal(t, 3, p.Frontier.Len())
}

// TestFrontierIsSmallInMemory: a partition with as many steps as it may have, and its neighbours.
func TestFrontierIsSmallInMemory(t *testing.T) {
	if build.Race {
		t.Skip("the race detector adds to every allocation")
	}
	const partitions, steps = 1024, 256 // so many that what else changes in the heap does not show
	live := func() uint64 {
		runtime.GC()
		runtime.GC()
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	m, im := rangeGroup(t, 1, partitions)
	before := live()
	for p := range int32(partitions) {
		r := raiseOf(0, 1, 0)
		c := RangePartition{Partition: p, Form: CommitFine, End: math.MaxInt64}
		for i := range 2 * steps {
			c.Entries = append(c.Entries, keyrange.CommitRange{Range: equalRange(i, 2*steps), Lease: 7, Position: keyrange.Position{Offset: int64(1000 + i*i)}})
		}
		r.Topics[0].Partitions = []RangePartition{c}
		require.Equal(t, Outcome{}, m.ApplyAt(8, r))
	}
	perPartition := float64(live()-before) / partitions
	for _, p := range im.Ranges.Partitions {
		require.Equal(t, steps, p.Frontier.Len())
	}
	t.Logf("%.0f bytes of live heap for a frontier of %d steps", perPartition, steps)
	require.LessOrEqual(t, perPartition, 4.0*1024)
	runtime.KeepAlive(m)
}

func BenchmarkApplyRangeCommit(b *testing.B) {
	for _, members := range []int{1, 8, 32, 256} {
		b.Run(fmt.Sprintf("owners=%d", members), func(b *testing.B) {
			m, _ := rangeGroup(b, members, 10)
			r := raiseOf(members/2, members, 10)
			b.ReportAllocs()
			for b.Loop() {
				for i := range r.Topics[0].Partitions {
					r.Topics[0].Partitions[i].Entries[0].Position.Offset++
				}
				if o := m.ApplyAt(8, r); o.Partitions != nil {
					b.Fatal("refused")
				}
			}
		})
	}
}

// BenchmarkApplyJoin is one more member among a thousand workers.
func BenchmarkApplyJoin(b *testing.B) {
	m, im := rangeGroup(b, 1, 1000)
	for i := range 1000 {
		m.ApplyAt(9, &RangeUpdate{Group: "g", Sequence: im.Sequence + 1, Members: []RangeMember{{
			Member: MemberImage{MemberID: fmt.Sprint("n-", i)}, Workers: []WorkerImage{{ID: fmt.Sprint("x-", i), Weight: 1}},
		}}})
	}
	join := &RangeUpdate{Group: "g", Members: []RangeMember{{Member: MemberImage{MemberID: "late"}, Workers: []WorkerImage{{ID: "late", Weight: 1}}}}}
	leave := &RangeUpdate{Group: "g", Removed: []string{"late"}}
	b.ReportAllocs()
	for b.Loop() {
		join.Sequence = im.Sequence + 1
		m.ApplyAt(10, join)
		leave.Sequence = im.Sequence + 1
		m.ApplyAt(11, leave)
	}
	if len(im.Members) != 1001 {
		b.Fatal(len(im.Members))
	}
}

// BenchmarkAssignmentOf lists what one of a thousand members holds.
func BenchmarkAssignmentOf(b *testing.B) {
	_, im := rangeGroup(b, 1024, 8)
	b.ReportAllocs()
	for b.Loop() {
		if a := AssignmentOf(im, "m-500", 256, false); len(a.Topics[0].Partitions) != 8 {
			b.Fatal(a)
		}
	}
}
