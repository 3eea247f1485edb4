package image

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (d *durable) commit(member string, generation int32, p RangePartition) Outcome {
	d.t.Helper()
	return d.apply(&RangeCommit{
		Group: "g", Precondition: Precondition{Generation: generation, MemberID: member}, CommitTime: int64(d.index), MaxSteps: 256,
		Topics: []RangeTopic{{Name: "t", Partitions: []RangePartition{p}}},
	})
}

func fine(entries ...keyrange.CommitRange) RangePartition {
	return RangePartition{Form: CommitFine, End: 1000, Entries: entries}
}

func plainly(offset int64) RangePartition {
	return RangePartition{Form: CommitPlain, End: 1000, Position: place(offset), Metadata: "m"}
}

func refusedWith(partition Code, ranges ...RefusedRange) Outcome {
	o := Outcome{Partitions: []Code{partition}}
	if ranges != nil {
		o.Refused = [][]RefusedRange{ranges}
	}
	return o
}

func TestDrainEndsWithTheReleaseOfAPart(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	d.change(RangeChange{Kind: ChangeDrain, Range: keyrange.Whole(), Worker: 1, Until: -1})
	hung := keyrange.Range{Lo: 500, Hi: 500} // it stays, its neighbours go
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(
		keyrange.CommitRange{Range: keyrange.Range{Hi: 499}, Lease: 101, Release: true, Position: place(50)},
		keyrange.CommitRange{Range: hung, Lease: 101, Position: place(3)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 501, Hi: math.MaxUint32}, Lease: 101, Release: true, Position: place(60)},
	)))
	p := d.partition()
	require.Equal(t, []DrainImage{{Range: hung, Worker: 1, Lease: 101, Since: 101, Until: -1}}, p.Drains)
	require.Equal(t, 1, p.Owners.Len())
	offset, _ := d.offset()
	require.EqualValues(t, 3, offset)
	require.EqualValues(t, 60, p.Frontier.At(1<<31).Offset)
}

// A range that returns to its owner still takes raises under the lease that the owner knows, and no RELEASE: the release was
// sent before the owner heard, and would take from it what it has again.
func TestReturningRangeTakesRaisesAndNoRelease(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(lowHalf, 1), grant(highHalf, 2))
	d.change(RangeChange{Kind: ChangeDrain, Range: lowHalf, Worker: 1, Lease: 101, Until: -1})
	d.change(RangeChange{Kind: ChangeReturn, Range: keyrange.Whole(), Worker: 1, Lease: 101})
	release := fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Release: true, Position: place(9)})
	require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, RebalanceInProgress}), d.commit("a", 5, release))
	require.EqualValues(t, 9, d.partition().Frontier.At(0).Offset)
	a := AssignmentOf(d.image(), "a", 256, false)
	require.True(t, a.Topics[0].Partitions[0].Ranges[0].Draining, "it has not been told otherwise")

	d.change(RangeChange{Kind: ChangeRelet, Range: keyrange.Whole(), Worker: 1})
	require.Nil(t, d.partition().Drains)
	require.EqualValues(t, 104, d.image().Ranges.clock-1)
	require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, RebalanceInProgress}), d.commit("a", 5, release), "the old lease is stale")
	require.EqualValues(t, 101, d.lease(1<<31), "the other worker's range has not changed")
}

// A zombie's commit: its range was granted to another worker, or its member has joined again.
func TestZombieCommitIsRefused(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	zombie := fine(keyrange.CommitRange{Range: keyrange.Whole(), Lease: 101, Position: place(500)})
	d.change(RangeChange{Kind: ChangeFree, Range: keyrange.Whole(), Worker: 1}, grant(keyrange.Whole(), 3))
	require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, IllegalGeneration}), d.commit("a", 5, zombie))
	require.Equal(t, Outcome{Code: IllegalGeneration, Stale: true}, d.commit("a", 4, zombie))
	require.Equal(t, Outcome{Code: UnknownMemberID, Stale: true}, d.commit("z", 5, zombie))
	offset, _ := d.offset()
	require.Zero(t, offset)
}

// A refused range refuses alone, and its partition says the worst that happened to a range of it.
func TestRangesAreRefusedAlone(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(lowHalf, 1), grant(highHalf, 2))
	o := d.commit("a", 5, fine(
		keyrange.CommitRange{Range: keyrange.Range{Hi: 9}, Lease: 101, Position: place(20)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 10, Hi: 19}, Lease: 99, Position: place(20)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 20, Hi: 29}, Lease: 101, Position: place(1001)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 30, Hi: 39}, Lease: 101, Position: place(-1), Release: true},
		keyrange.CommitRange{Range: keyrange.Whole(), Lease: 101, Position: place(20)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 1, Hi: 0}, Lease: 101, Position: place(20)},
		keyrange.CommitRange{Range: highHalf, Lease: 101, Position: place(5)},
	))
	require.Equal(t, refusedWith(OffsetOutOfRange,
		RefusedRange{1, RebalanceInProgress}, RefusedRange{2, OffsetOutOfRange}, RefusedRange{3, OffsetOutOfRange},
		RefusedRange{4, RebalanceInProgress}, RefusedRange{5, InvalidRequest}), o)
	p := d.partition()
	require.EqualValues(t, 20, p.Frontier.At(9).Offset)
	require.EqualValues(t, 10, p.Frontier.At(10).Offset)
	require.EqualValues(t, 10, p.Frontier.At(1<<31).Offset, "a lower offset changes nothing")
	require.EqualValues(t, 101, d.lease(30), "a release with a refused offset is refused whole")
}

func TestUnknownEndRefusesWhatIsAboveTheFrontier(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(lowHalf, 1), grant(highHalf, 2))
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: highHalf, Lease: 101, Position: place(30)})))
	c := fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Position: place(30)})
	c.End = EndUnknown
	require.Equal(t, Outcome{}, d.commit("a", 5, c), "the log reaches as far: somebody committed it")
	c.Entries[0].Position.Offset = 31
	require.Equal(t, refusedWith(CoordinatorLoadInProgress, RefusedRange{0, CoordinatorLoadInProgress}), d.commit("a", 5, c))
}

func TestResetMovesARangeDown(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: lowHalf, Lease: 101, Reset: true, Position: place(4)})))
	offset, _ := d.offset()
	require.EqualValues(t, 4, offset)
	require.EqualValues(t, 10, d.partition().Frontier.At(1<<31).Offset)
}

// A coarse commit does not skip a range that was granted after what the client had applied when it sent it.
func TestCoarseCommitCoversKnownLeasesOnly(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(lowHalf, 1))
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Applied: []string{"a"}, Changes: []RangeChange{
		{Kind: ChangeGrant, Topic: "t", Range: highHalf, Worker: 1}, {Kind: ChangeOpen, Topic: "t", Partition: 1, Position: place(3)},
	}}))
	c := RangePartition{Form: CommitCoarse, Worker: "w1", Applied: 101, Position: place(90), End: 1000}
	require.Equal(t, Outcome{}, d.commit("a", 5, c))
	require.EqualValues(t, 90, d.partition().Frontier.At(0).Offset)
	require.EqualValues(t, 10, d.partition().Frontier.At(1<<31).Offset)
	c.Applied = math.MaxInt64 // what it says it has applied is not more than it was told
	d.change(RangeChange{Kind: ChangeFree, Range: highHalf, Worker: 1}, grant(highHalf, 1))
	require.Equal(t, Outcome{}, d.commit("a", 5, c))
	require.EqualValues(t, 10, d.partition().Frontier.At(1<<31).Offset)
	c.Worker = "w9"
	require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, IllegalGeneration}), d.commit("a", 5, c))
	c.Worker = "w2"
	require.Equal(t, refusedWith(RebalanceInProgress, RefusedRange{0, RebalanceInProgress}), d.commit("a", 5, c))
}

// A plain member sees the low watermark, lifts every slot with its commits, and takes all of them back with a rewind.
func TestPlainMemberCommitsForAllSlots(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(keyrange.CommitRange{Range: highHalf, Lease: 101, Position: place(40)})))
	require.Equal(t, refusedWith(RebalanceInProgress), d.commit("p", 4, plainly(20)), "it holds nothing")
	d.change(RangeChange{Kind: ChangeFree, Range: keyrange.Whole(), Worker: 1}, grant(keyrange.Whole(), 3))
	require.Equal(t, refusedWith(RebalanceInProgress), d.commit("p", 4, plainly(20)), "it has not been told of the grant")
	require.Equal(t, Outcome{}, d.update(RangeUpdate{Applied: []string{"p"}}))

	require.Equal(t, Outcome{}, d.commit("p", 4, plainly(20)))
	offset, metadata := d.offset()
	require.EqualValues(t, 20, offset)
	require.Equal(t, "m", metadata)
	require.EqualValues(t, 40, d.partition().Frontier.At(1<<31).Offset, "what was ahead stays ahead")
	require.Equal(t, refusedWith(OffsetOutOfRange), d.commit("p", 4, plainly(1001)))

	require.Equal(t, Outcome{}, d.commit("p", 4, plainly(15)), "below its last commit: a rewind")
	require.EqualValues(t, 15, d.partition().Frontier.At(1<<31).Offset)
	require.EqualValues(t, 15, d.partition().PlainAt)
}

// A plain commit of a range member is of all that it holds of the partition, and of nothing that others hold.
func TestPlainCommitOfARangeMember(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Range{Hi: 99}, 1), grant(keyrange.Range{Lo: 100, Hi: 199}, 2), grant(keyrange.Range{Lo: 200, Hi: 299}, 3))
	require.Equal(t, Outcome{}, d.commit("a", 5, plainly(50)))
	p := d.partition()
	for slot, want := range map[uint32]int64{0: 50, 150: 50, 250: 10, 300: 10} {
		require.Equal(t, want, p.Frontier.At(slot).Offset, "slot %d", slot)
	}
}

func TestCommitIsCappedToTheLowerOffset(t *testing.T) {
	d := newDurable(t)
	d.begin(open(10), grant(keyrange.Whole(), 1))
	c := fine()
	for i := range 8 {
		c.Entries = append(c.Entries, keyrange.CommitRange{Range: equalRange(i, 8), Lease: 101, Position: place(int64(100 + i*i))})
	}
	r := &RangeCommit{
		Group: "g", Precondition: Precondition{Generation: 5, MemberID: "a"}, MaxSteps: 3, Topics: []RangeTopic{{Name: "t", Partitions: []RangePartition{c}}},
	}
	require.Equal(t, Outcome{}, d.apply(r))
	p := d.partition()
	require.Equal(t, 3, p.Frontier.Len())
	for i := range 8 {
		require.LessOrEqual(t, p.Frontier.At(equalRange(i, 8).Lo).Offset, int64(100+i*i))
	}
	offset, _ := d.offset()
	require.EqualValues(t, 100, offset)
	r.MaxSteps = -4
	require.Equal(t, Outcome{}, d.apply(r))
	require.Equal(t, 1, p.Frontier.Len())
}

// A worker that gives back every other slot does not cut a partition into more pieces than a frame has room for: it keeps
// what is between them. What leaves no more pieces goes on as ever.
func TestReleasesCutAPartitionIntoFewPieces(t *testing.T) {
	d := newDurable(t)
	d.begin(open(0), grant(keyrange.Whole(), 1))
	var many []keyrange.CommitRange
	for i := range uint32(1024) {
		slot := 1 + 2*i
		many = append(many, keyrange.CommitRange{Range: keyrange.Range{Lo: slot, Hi: slot}, Lease: 101, Release: true, Position: place(7)})
	}
	o := d.commit("a", 5, fine(many...))
	require.Equal(t, RebalanceInProgress, o.Partitions[0])
	require.Len(t, o.Refused[0], 1024-(MaxPieces-1))
	require.Equal(t, RefusedRange{MaxPieces - 1, RebalanceInProgress}, o.Refused[0][0])
	p := d.partition()
	require.Equal(t, MaxPieces, p.Owners.Len())
	require.EqualValues(t, 7, p.Frontier.At(2047).Offset, "the offset counts all the same")
	r, _ := p.Owners.At(math.MaxUint32)
	require.Equal(t, Outcome{}, d.commit("a", 5, fine(
		keyrange.CommitRange{Range: keyrange.Range{Lo: r.Lo, Hi: 4000}, Lease: 101, Release: true, Position: place(7)},
		keyrange.CommitRange{Range: keyrange.Range{Lo: 4001, Hi: math.MaxUint32}, Lease: 101, Release: true, Position: place(7)},
	)))
	require.Equal(t, MaxPieces-1, p.Owners.Len())
}
