package image

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/keyrange"
)

// classic makes a classic group of one member whose offset of partition 0 is 30.
func (d *durable) classic() {
	d.t.Helper()
	require.Equal(d.t, Outcome{}, d.apply(&GroupMeta{
		Group: "g", Sequence: 1, Phase: PhaseStable, Generation: 8, ProtocolType: consumerproto.Type, Protocol: "range", Leader: "p",
		Members: []MemberImage{{MemberID: "p", Protocols: []Protocol{{Name: "range", Metadata: subscription(0, "t")}}, Assignment: []byte("x")}},
	}))
	require.Equal(d.t, Outcome{}, d.classicCommit("p", 8, 30))
}

func (d *durable) classicCommit(member string, generation int32, offset int64) Outcome {
	d.t.Helper()
	return d.apply(&OffsetCommit{
		Group: "g", Precondition: Precondition{Generation: generation, MemberID: member, Simple: member == ""}, CommitTime: int64(d.index), ExpireTime: -1,
		Topics: []OffsetTopic{{Name: "t", Partitions: []OffsetPartition{{Offset: offset, LeaderEpoch: -1, Metadata: "c"}}}},
	})
}

// A classic group becomes a range group: its members run on in their generation, with what they held, from their offsets.
func TestConversionThereAndBack(t *testing.T) {
	d := newDurable(t)
	d.classic()
	p := RangeMember{Member: d.image().Members[0], Plain: true, Generation: 8, Topics: []string{"t"}, Workers: []WorkerImage{{Number: 1, Weight: 1}}}
	a := RangeMember{Member: MemberImage{MemberID: "a"}, Generation: 9, Topics: []string{"t"}, Workers: []WorkerImage{{Number: 2, ID: "w", Weight: 1}}}
	opened := open(999) // it has an offset
	opened.Topic = "t"
	require.Equal(t, Outcome{}, d.update(RangeUpdate{
		Begin: true, Generation: 9, Members: []RangeMember{p, a}, Applied: []string{"p"},
		Changes: []RangeChange{opened, {Kind: ChangeGrant, Topic: "t", Range: keyrange.Whole(), Worker: 1}},
	}))
	im := d.image()
	require.True(t, im.IsRange())
	require.Nil(t, im.Members[0].Assignment)
	require.EqualValues(t, 9, im.Generation)
	offset, metadata := d.offset()
	require.EqualValues(t, 30, offset)
	require.Equal(t, "c", metadata)
	require.EqualValues(t, 30, d.partition().Frontier.LowWatermark().Offset)
	require.Equal(t, map[string]struct{}{"t": {}}, im.Subscribed().topics)

	require.Equal(t, Outcome{}, d.classicCommit("p", 8, 35), "it was on its way when the group became a range group")
	require.Equal(t, Outcome{Code: UnknownMemberID, Stale: true}, d.classicCommit("", -1, 36))
	offset, _ = d.offset()
	require.EqualValues(t, 35, offset)

	d.change(RangeChange{Kind: ChangeFree, Range: keyrange.Whole(), Worker: 1}, grant(keyrange.Whole(), 2))
	lease := d.lease(0)
	require.Equal(t, Outcome{}, d.commit("a", 9, fine(keyrange.CommitRange{Range: highHalf, Lease: lease, Position: place(50)})))

	require.Equal(t, Outcome{}, d.update(RangeUpdate{
		End: true, Generation: 11, Removed: []string{"a"}, Protocol: "range", Leader: "p", Assignments: []Assignment{{MemberID: "p", Bytes: []byte("y")}, {MemberID: "a"}},
	}))
	im = d.image()
	require.False(t, im.IsRange())
	require.Equal(t, []any{PhaseStable, int32(11), "range", "p", "y"}, []any{im.Phase, im.Generation, im.Protocol, im.Leader, string(im.Members[0].Assignment)})
	require.Equal(t, 2, d.partition().Frontier.Len(), "it says more than the offset")

	require.Equal(t, Outcome{}, d.classicCommit("p", 11, 40))
	offset, _ = d.offset()
	require.EqualValues(t, 40, offset)
	require.EqualValues(t, 50, d.partition().Frontier.At(1<<31).Offset)
	stray := RangeCommit{
		Group: "g", Precondition: Precondition{Generation: 11, MemberID: "p"}, MaxSteps: 9,
		Topics: []RangeTopic{{Name: "t", Partitions: []RangePartition{plainly(41), fine(keyrange.CommitRange{Lease: lease}), {Partition: 1, Form: CommitCoarse}}}},
	}
	require.Equal(t, Outcome{
		Partitions: []Code{None, RebalanceInProgress, RebalanceInProgress},
		Refused:    [][]RefusedRange{nil, {{0, IllegalGeneration}}, {{0, IllegalGeneration}}},
	}, d.apply(&stray))

	clock := im.Ranges.clock
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Begin: true, Members: []RangeMember{{Member: MemberImage{MemberID: "b"}, Workers: []WorkerImage{{ID: "w"}}}}}))
	d.index = 1 // leases do not depend on it alone
	d.change(grant(keyrange.Whole(), 3))
	require.Equal(t, clock+1, d.lease(0))
	require.EqualValues(t, 50, d.partition().Frontier.At(1<<31).Offset, "the frontier has survived")
}

// What a classic group commits below its offset takes back what was kept of the ranges, as does a reset by an operator.
func TestKeptFrontierIsForgotten(t *testing.T) {
	for name, commit := range map[string]func(d *durable) Outcome{
		"rewind":        func(d *durable) Outcome { return d.classicCommit("p", 5, 4) },
		"beyond it all": func(d *durable) Outcome { return d.classicCommit("p", 5, 60) },
		"negative":      func(d *durable) Outcome { return d.classicCommit("p", 5, -1) },
		"reset": func(d *durable) Outcome {
			require.Equal(d.t, Outcome{}, d.apply(&GroupMeta{Group: "g", Sequence: d.image().Sequence + 1, Generation: 6, ProtocolType: consumerproto.Type}))
			return d.classicCommit("", -1, 20)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDurable(t)
			d.begin(open(10), grant(keyrange.Whole(), 1))
			require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: highHalf, Lease: 101, Position: place(40)})))
			require.Equal(t, Outcome{}, d.update(RangeUpdate{End: true, Removed: []string{"a"}, Protocol: "range", Leader: "p"}))
			require.Len(t, d.image().Ranges.Partitions, 1)
			require.Equal(t, Outcome{}, commit(d))
			require.Empty(t, d.image().Ranges.Partitions)
			_, metadata := d.offset()
			require.Equal(t, "c", metadata)
		})
	}
}

// A group that is classic again although nobody ended sharing: its members are those of the record, and nothing is held.
func TestGroupMetaEndsRangeGroup(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	require.Equal(t, Outcome{}, d.apply(&GroupMeta{Group: "g", Sequence: 2, Generation: 7}))
	require.False(t, d.image().IsRange())
	require.Empty(t, d.image().Ranges.Partitions)
	require.Equal(t, Outcome{Removed: 1}, d.apply(&GroupDelete{Group: "g"}))
	require.Zero(t, d.m.offsets)
}

func TestPartitionsGoWithTheirOffsets(t *testing.T) {
	id := TopicID{7}
	for name, r := range map[string]Record{
		"deleted": &OffsetDelete{Group: "g", Topics: []PartitionSet{{Topic: "t", Partitions: []int32{0}}}},
		"expired": &OffsetDelete{Group: "g", Topics: []PartitionSet{{Topic: "t", Partitions: []int32{0}}}, Expired: true, Before: math.MaxInt64},
		"dropped": &TopicDrop{Name: "t", ID: id},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDurable(t)
			d.apply(&TopicUpsert{Name: "t", ID: id, Partitions: 3})
			d.begin(open(10), grant(keyrange.Whole(), 1))
			require.Equal(t, 1, d.apply(r).Removed)
			require.Empty(t, d.image().Ranges.Partitions)
			require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, IllegalGeneration}),
				d.commit("a", 5, fine(keyrange.CommitRange{Range: keyrange.Whole(), Lease: 101, Position: place(20)})))
			d.change(grant(keyrange.Whole(), 1), RangeChange{Kind: ChangeClose})
			require.Empty(t, d.image().Ranges.Partitions, "what has no frontier is not granted")
		})
	}
}

func TestCloseForgetsAPartition(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	require.Equal(t, 1, d.m.offsets)
	d.change(RangeChange{Kind: ChangeClose})
	require.Empty(t, d.image().Ranges.Partitions)
	require.Zero(t, d.m.offsets)
	require.Nil(t, d.m.topics["t"])
}

// The id of a topic may be told after its partitions were opened: they go on under it, with who holds what of them.
func TestTopicIDIsToldLater(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	d.apply(&TopicUpsert{Name: "t", ID: TopicID{7}, Partitions: 3})
	require.Len(t, d.image().Ranges.Partitions, 1)
	require.EqualValues(t, 101, d.lease(0))
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: keyrange.Whole(), Lease: 101, Position: place(20)})))
	offset, _ := d.offset()
	require.EqualValues(t, 20, offset)

	d.apply(&TopicUpsert{Name: "t", ID: TopicID{8}, Partitions: 3}) // another topic of that name
	require.Empty(t, AssignmentOf(d.image(), "a", 256, false).Topics)
	d.change(open(0))
	require.Len(t, d.image().Ranges.Partitions, 2)
	d.apply(&TopicDrop{Name: "t", ID: TopicID{7}})
	require.Len(t, d.image().Ranges.Partitions, 1)
}

// A partition is opened under its id while its offset stands under none, as it was committed before the id was told.
func TestOpenAdoptsTheOffsetWithoutAnID(t *testing.T) {
	d := newDurable(t)
	require.Equal(t, Outcome{}, d.classicCommit("", -1, 30))
	d.begin()
	named := open(0)
	named.ID = TopicID{7}
	d.change(named)
	require.Len(t, d.image().Ranges.Partitions, 1)
	require.EqualValues(t, 30, d.image().Ranges.Partitions[0].Frontier.LowWatermark().Offset)
	require.Equal(t, 1, d.m.offsets)
	require.Zero(t, d.m.withoutID)
}

func TestLowSinceIsWhenTheLowWatermarkMoved(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	began := d.partition().LowSince
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: highHalf, Lease: 101, Position: place(20)})))
	require.Equal(t, began, d.partition().LowSince)
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Position: place(20)})))
	require.Equal(t, int64(d.index-1), d.partition().LowSince)
}

// Partitions of a range group expire once nobody subscribes to their topic, as in a classic group.
func TestRangeSubscriptionsKeepOffsets(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10))
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Changes: []RangeChange{{Kind: ChangeOpen, Topic: "u", Position: place(1)}}}))
	in := d.image().Subscribed()
	require.True(t, in.Has("t"))
	require.False(t, in.Has("u"))
	require.False(t, in.Unknown)
}

// An image that this program would not have written is taken as far as it makes sense.
func TestForgedRangeImage(t *testing.T) {
	var o keyrange.Ownership
	require.NoError(t, o.Grant(lowHalf, keyrange.Owner{Worker: 1, Lease: 50}))
	require.NoError(t, o.Grant(highHalf, keyrange.Owner{Worker: 9, Lease: 60}))
	f := keyrange.NewFrontier(place(5))
	part := func(n int32) *PartitionImage {
		return &PartitionImage{
			Topic: "t", Partition: n, Frontier: f.Clone(), Owners: o.Clone(), PlainAt: -7,
			Drains: []DrainImage{
				{Range: lowHalf, Worker: 1, Lease: 49},
				{Range: keyrange.Range{Lo: 9, Hi: 3}, Worker: 1, Lease: 50},
				{Range: keyrange.Range{Lo: 5, Hi: 9}, Worker: 1, Lease: 50, Until: -9},
				{Range: keyrange.Range{Lo: 8, Hi: 9}, Worker: 1, Lease: 50},
			},
		}
	}
	shared := &RangeImage{
		Active: true, Generation: 3, Clock: 10, Partitions: []*PartitionImage{part(3), part(0), part(3), part(-1), nil},
		Members: []RangeMember{
			{Generation: 2, Applied: math.MaxUint64, Workers: []WorkerImage{{Number: 1, ID: "w"}, {Number: 1, ID: "x"}, {ID: "y"}}}, {Generation: 3},
		},
	}
	meta := GroupMeta{Group: "g", Sequence: 4, Phase: PhaseCompleting, Generation: 3, Leader: "nobody", Members: []MemberImage{{MemberID: "a"}, {MemberID: "b"}}}
	d := newDurable(t)
	d.apply(&GroupImage{Meta: meta, Shared: shared})
	s := d.image().Ranges
	require.Len(t, s.Partitions, 2)
	require.EqualValues(t, 60, s.clock)
	require.Equal(t, []DrainImage{{Range: keyrange.Range{Lo: 5, Hi: 9}, Worker: 1, Lease: 50, Until: -1}}, s.Partitions[0].Drains)
	require.Zero(t, d.lease(1<<31))
	d.index = 0
	d.change(grant(highHalf, 1))
	require.EqualValues(t, 61, d.lease(1<<31))

	shared.Members = shared.Members[:1] // not those of the group
	d.apply(&GroupImage{Meta: meta, Shared: shared})
	require.False(t, d.image().IsRange())
	require.Empty(t, d.image().Ranges.Partitions)
	require.Equal(t, "a", d.image().Leader)
}

func subscription(version int16, topics ...string) []byte {
	b := (&kmsg.ConsumerMemberMetadata{Topics: topics}).AppendTo(nil)
	binary.BigEndian.PutUint16(b, uint16(version))
	return b
}
