package image

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/keyrange"
)

var (
	lowHalf  = keyrange.Range{Hi: 1<<31 - 1}
	highHalf = keyrange.Range{Lo: 1 << 31, Hi: math.MaxUint32}
)

func place(offset int64) keyrange.Position {
	return keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch}
}

// durable is a machine that is told records, and checks itself after each.
type durable struct {
	t     *testing.T
	m     *State
	index uint64
}

func newDurable(t *testing.T) *durable { return &durable{t: t, m: New(nil), index: 100} }

func (d *durable) apply(r Record) Outcome {
	d.t.Helper()
	d.index++
	o := d.m.ApplyAt(d.index, r)
	require.NoError(d.t, d.m.Check())
	copied := make(map[Key]Record)
	d.m.MarkAllDirty()
	materialise(d.m, copied)
	again := rebuilt(copied)
	require.NoError(d.t, again.Check())
	require.Equal(d.t, d.m.Hash(), again.Hash())
	return o
}

func (d *durable) image() *Group { return d.m.groups["g"] }

// update applies a record with the sequence that is due.
func (d *durable) update(r RangeUpdate) Outcome {
	d.t.Helper()
	r.Group, r.Sequence, r.Time = "g", 1, int64(d.index)
	if g := d.m.groups["g"]; g != nil {
		r.Sequence = g.Sequence + 1
	}
	return d.apply(&r)
}

func (d *durable) change(changes ...RangeChange) {
	d.t.Helper()
	for i := range changes {
		changes[i].Topic = "t"
	}
	require.Equal(d.t, Outcome{}, d.update(RangeUpdate{Changes: changes}))
}

// begin makes a range group of a range member a with the workers 1 and 2 and a plain member p with the worker 3.
func (d *durable) begin(changes ...RangeChange) {
	d.t.Helper()
	for i := range changes {
		changes[i].Topic = "t"
	}
	require.Equal(d.t, Outcome{}, d.update(RangeUpdate{
		Begin: true, Generation: 5, ProtocolType: consumerproto.Type, Applied: []string{"a", "p"}, Changes: changes,
		Members: []RangeMember{
			{Member: MemberImage{MemberID: "a"}, Generation: 5, Topics: []string{"t"}, Workers: []WorkerImage{{ID: "w1", Weight: 1}, {ID: "w2", Weight: 1}}},
			{Member: MemberImage{MemberID: "p"}, Generation: 4, Plain: true, Topics: []string{"t"}, Workers: []WorkerImage{{Weight: 1}}},
		},
	}))
}

func open(offset int64) RangeChange { return RangeChange{Kind: ChangeOpen, Position: place(offset)} }

func grant(r keyrange.Range, w keyrange.Worker) RangeChange {
	return RangeChange{Kind: ChangeGrant, Range: r, Worker: w}
}

func (d *durable) partition() *PartitionImage {
	d.t.Helper()
	p := d.image().Ranges.Partition("t", d.m.PresentID("t", TopicID{}), 0)
	require.NotNil(d.t, p)
	return p
}

// offset is what OffsetFetch shows of partition 0.
func (d *durable) offset() (int64, string) {
	d.t.Helper()
	place, ok := d.image().TopicIndex("t", d.m.PresentID("t", TopicID{}))
	require.True(d.t, ok)
	o, ok := d.image().Topics[place].Get(0)
	require.True(d.t, ok)
	metadata, _ := d.image().Topics[place].Extra(o)
	return o.Offset, metadata
}

func (d *durable) lease(slot uint32) keyrange.Lease {
	d.t.Helper()
	_, owner := d.partition().Owners.At(slot)
	return owner.Lease
}

// One record gives one lease to all that it grants: the index of its entry, and of a second record of the same entry one more.
func TestLeaseIsTheIndexOfTheRecord(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(lowHalf, 1), grant(highHalf, 2))
	require.EqualValues(t, 101, d.lease(0))
	require.EqualValues(t, 101, d.lease(1<<31))
	require.EqualValues(t, 101, d.image().Ranges.Member("a").Applied)

	d.change(RangeChange{Kind: ChangeLower, Range: keyrange.Whole(), Position: place(0)})
	require.EqualValues(t, 101, d.image().Ranges.clock, "nothing was given")

	d.index = 100 // the same entry again
	d.change(RangeChange{Kind: ChangeRelet, Range: lowHalf, Worker: 1})
	require.EqualValues(t, 102, d.lease(0))
	d.change(RangeChange{Kind: ChangeRelet, Range: lowHalf, Worker: 1})
	require.EqualValues(t, 103, d.lease(0))
	require.EqualValues(t, 101, d.lease(1<<31))
	require.EqualValues(t, 101, d.image().Ranges.Member("a").Applied, "it was not told")
}

func TestGrantTakesOnlyWhatIsFree(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(lowHalf, 1))
	d.change(grant(keyrange.Whole(), 2), grant(keyrange.Whole(), 77))
	require.EqualValues(t, 101, d.lease(0))
	_, owner := d.partition().Owners.At(1 << 31)
	require.Equal(t, keyrange.Owner{Worker: 2, Lease: 102}, owner)
}

// What a worker was told is changed only where it still is so: a drain of a range that has been released meanwhile, or that
// has another lease, marks nothing.
func TestChangesOfWhatIsNoLongerSo(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Release: true, Position: place(7)})))
	d.change(
		RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 1, Lease: 101, Until: -1},
		RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 1, Lease: 99, Until: 5},
		RangeChange{Kind: ChangeFree, Range: keyrange.Whole(), Worker: 2},
		RangeChange{Kind: ChangeCarve, Range: keyrange.Range{Lo: 5, Hi: 5}, Worker: 1},
	)
	require.Equal(t, []DrainImage{{Range: highHalf, Worker: 1, Lease: 101, Since: 102, Until: -1}}, d.partition().Drains)
}

// The target may change its mind twice before the owner hears: the range is to go after all, since when it first was.
func TestDrainAgainAfterReturn(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	d.change(RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 1, Until: 40})
	since := d.partition().Drains[0].Since
	d.change(RangeChange{Kind: ChangeReturn, Range: lowHalf, Worker: 1})
	require.Len(t, d.partition().Drains, 2)
	d.change(RangeChange{Kind: ChangeDrain, Range: lowHalf, Worker: 1, Until: 40})
	require.Equal(t, []DrainImage{{Range: keyrange.Whole(), Worker: 1, Lease: 101, Since: since, Until: 40}}, d.partition().Drains)
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: keyrange.Whole(), Lease: 101, Release: true, Position: place(9)})))
}

func TestReletMakesOneOfNeighbours(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(lowHalf, 1))
	d.change(grant(highHalf, 1))
	require.Equal(t, 2, d.partition().Owners.Len())
	d.change(RangeChange{Kind: ChangeCarve, Range: keyrange.Range{Lo: 9, Hi: 9}, Worker: 1})
	require.Equal(t, 4, d.partition().Owners.Len())
	d.change(RangeChange{Kind: ChangeRelet, Range: keyrange.Whole(), Worker: 1})
	require.Equal(t, 1, d.partition().Owners.Len())
}

// A carve while the range is draining: the part drains on under the lease that it then has.
func TestCarveOfWhatIsDraining(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	d.change(RangeChange{Kind: ChangeDrain, Range: lowHalf, Worker: 1, Until: -1})
	d.change(RangeChange{Kind: ChangeCarve, Range: keyrange.Range{Lo: 7, Hi: 7}, Worker: 1, Lease: 101})
	require.Len(t, d.partition().Drains, 3)
	require.EqualValues(t, 103, d.partition().Drains[1].Lease)
}

// A member that joins again keeps what its workers of the same id hold; a worker that it no longer has loses it.
func TestMemberJoinsAgain(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(lowHalf, 1), grant(highHalf, 2))
	d.change(RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 2, Until: -1})
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Generation: 6, Members: []RangeMember{{
		Member: MemberImage{MemberID: "a"}, Generation: 6, Applied: 101, Workers: []WorkerImage{{ID: "w9", Weight: 1}, {ID: "w1", Weight: 2}},
	}}}))
	require.Equal(t, []WorkerImage{{Number: 4, ID: "w9", Weight: 1}, {Number: 1, ID: "w1", Weight: 2}}, d.image().Ranges.Member("a").Workers)
	require.EqualValues(t, 101, d.lease(0))
	require.Zero(t, d.lease(1<<31))
	require.Nil(t, d.partition().Drains)
	require.EqualValues(t, 6, d.image().Generation)
}

// A static member comes back under a new id: its workers keep their numbers and ranges, and the old id is nobody.
func TestStaticMemberIsReplaced(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	instance := "i"
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Generation: 6, Members: []RangeMember{{
		Member: MemberImage{MemberID: "i-2", InstanceID: &instance}, Generation: 6, Applied: 101, Replaces: "a", Workers: []WorkerImage{{ID: "w1", Weight: 1}},
	}}}))
	require.Equal(t, -1, d.image().MemberIndex("a"))
	require.Equal(t, 0, d.image().MemberIndex("i-2"), "it stands where the old one stood")
	require.EqualValues(t, 101, d.lease(0))
	require.Equal(t, Holder{Member: 0, Worker: 0}, d.image().Ranges.Holders[1])
	require.EqualValues(t, 6, d.image().Ranges.Members[0].Generation)
	release := fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Release: true, Position: place(1)})
	require.Equal(t, Outcome{Code: UnknownMemberID, Stale: true}, d.commit("a", 5, release))
	fenced := &RangeCommit{Group: "g", MaxSteps: 9, Topics: []RangeTopic{{Name: "t", Partitions: []RangePartition{release}}}}
	fenced.Precondition = Precondition{Generation: 5, MemberID: "a", InstanceID: &instance}
	require.Equal(t, Outcome{Code: FencedInstanceID, Stale: true}, d.apply(fenced))
	fenced.Precondition = Precondition{Generation: 6, MemberID: "i-2", InstanceID: &instance}
	require.Equal(t, Outcome{}, d.apply(fenced))
}

func TestMemberLeaves(t *testing.T) {
	d := newDurable(t)
	d.begin(open(7), grant(lowHalf, 1), grant(highHalf, 2))
	d.change(RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 1, Until: 3})
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Removed: []string{"a", "nobody", "a"}}))
	p := d.partition()
	require.Zero(t, p.Owners.Len())
	require.Nil(t, p.Drains)
	require.Len(t, d.image().Members, 1)
	require.Equal(t, 1, d.m.members)
	require.Equal(t, map[keyrange.Worker]Holder{3: {}}, d.image().Ranges.Holders)

	require.Equal(t, Outcome{}, d.update(RangeUpdate{Removed: []string{"p"}}))
	require.False(t, d.image().IsRange())
	require.Equal(t, PhaseEmpty, d.image().Phase)
}

// Records that were decided on an image that has moved on change nothing.
func TestStaleRangeRecords(t *testing.T) {
	d := newDurable(t)
	stale := Outcome{Code: CoordinatorNotAvailable, Stale: true}
	require.Equal(t, stale, d.apply(&RangeUpdate{Group: "g", Sequence: 1}), "there is no such group")
	require.Nil(t, d.m.groups["g"])
	require.Equal(t, stale, d.apply(&RangeUpdate{Group: "g", Sequence: 2, Begin: true}))
	d.begin(open(0))
	hash := d.m.Hash()
	require.Equal(t, stale, d.apply(&RangeUpdate{Group: "g", Sequence: 1, Begin: true}))
	require.Equal(t, stale, d.apply(&RangeUpdate{Group: "g", Sequence: 3}))
	require.Equal(t, stale, d.apply(&GroupMeta{Group: "g", Sequence: 1}))
	require.Equal(t, hash, d.m.Hash())
}

// TestAssignmentOf: what a member holds, cut where it drains, each with its part of the frontier.
func TestAssignmentOf(t *testing.T) {
	d := newDurable(t)
	one := open(3)
	one.Partition = 1
	whole := grant(keyrange.Whole(), 3)
	whole.Partition = 1
	d.begin(open(10), one, grant(lowHalf, 1), grant(highHalf, 2), whole)
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: keyrange.Range{Lo: 100, Hi: 199}, Lease: 101, Position: place(20)})))
	d.change(RangeChange{Kind: ChangeDrain, Range: keyrange.Range{Lo: 150, Hi: 299}, Worker: 1, Until: 40})
	step := func(lo uint32, offset int64) keyrange.Step { return keyrange.Step{Lo: lo, Position: place(offset)} }
	require.Equal(t, &RangeAssignment{
		Range: true, Epoch: 101, ReadCommitted: true, MaxSteps: 256, Workers: []string{"w1", "w2"},
		Topics: []AssignedTopic{{Topic: "t", Partitions: []AssignedPartition{{Partition: 0, Ranges: []AssignedRange{
			{Range: keyrange.Range{Hi: 149}, Worker: 0, Lease: 101, Until: -1, Steps: []keyrange.Step{step(0, 10), step(100, 20)}},
			{Range: keyrange.Range{Lo: 150, Hi: 299}, Worker: 0, Lease: 101, Draining: true, Until: 40, Steps: []keyrange.Step{step(150, 20), step(200, 10)}},
			{Range: keyrange.Range{Lo: 300, Hi: 1<<31 - 1}, Worker: 0, Lease: 101, Until: -1, Steps: []keyrange.Step{step(300, 10)}},
			{Range: highHalf, Worker: 1, Lease: 101, Until: -1, Steps: []keyrange.Step{step(1<<31, 10)}},
		}}}}},
	}, AssignmentOf(d.image(), "a", 256, true))
	require.Equal(t, &RangeAssignment{
		Epoch: 101, MaxSteps: 256, Workers: []string{""},
		Topics: []AssignedTopic{{Topic: "t", Partitions: []AssignedPartition{{Partition: 1, Ranges: []AssignedRange{
			{Range: keyrange.Whole(), Lease: 101, Until: -1, Steps: []keyrange.Step{step(0, 3)}},
		}}}}},
	}, AssignmentOf(d.image(), "p", 256, false))
	all := AssignmentsOf(d.image(), 256, true)
	require.Len(t, all, len(d.image().Members))
	for i, a := range all {
		require.Equal(t, AssignmentOf(d.image(), d.image().Members[i].MemberID, 256, true), a)
	}
	require.Nil(t, AssignmentOf(d.image(), "z", 256, false))
	require.Nil(t, AssignmentOf(nil, "a", 256, false))
}
