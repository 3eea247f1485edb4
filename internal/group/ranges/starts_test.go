package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestStartOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		reset keyrange.Reset
		want  int64
	}{
		"earliest": {keyrange.ResetEarliest, 40},
		"latest":   {keyrange.ResetLatest, 1000},
		"duration": {keyrange.ResetDuration, 520},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRangeWorld(t, rangeConfig(), 1)
			w.logOf("t", 0)[0] = 40
			a := w.worker("a")
			a.reset = c.reset
			a.rejoin()
			require.Equal(t, allSlots, a.slots(0))
			assert.Equal(t, c.want, a.has.Topics[0].Partitions[0].Ranges[0].Steps[0].Position.Offset)
			w.logOf("t", 0)[1] = 2000
			b := w.worker("b")
			b.reset = c.reset
			b.rejoin()
			w.settle(a, b)
			assert.Equal(t, c.want, w.part(0).Frontier.LowWatermark().Offset, "pinned once")
		})
	}
}

func TestResetPolicyNoneWaitsForAnOffset(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	admin := w.plainClient("admin")
	admin.generation = -1
	require.Equal(t, image.None, admin.commitPlain(1, 77))
	a := w.worker("a")
	a.reset = keyrange.ResetNone
	a.rejoin()
	assert.Zero(t, a.slots(0))
	assert.Equal(t, allSlots, a.slots(1))
	d := event.Describe{Req: w.Request("describe"), Groups: []string{"g"}}
	w.do(d)
	parts := w.replies[d.Req].(event.DescribeResult).Groups[0].Shared.Partitions
	require.Len(t, parts, 2)
	assert.Contains(t, parts[1].Ranges[0].Reason, "none")
	a.leave()
	require.Equal(t, image.None, admin.commitPlain(0, 5))
	b := w.worker("b")
	b.reset = keyrange.ResetNone
	b.rejoin()
	assert.Equal(t, allSlots, b.slots(0))
}

func TestConflictingResetPolicies(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	w.silent = true
	a := w.worker("a")
	a.reset = keyrange.ResetLatest
	a.join()
	b := w.worker("b")
	b.reset = keyrange.ResetEarliest
	b.join()
	w.silent = false
	w.answer()
	a.sync()
	b.sync()
	w.settle(a, b)
	assert.Zero(t, w.part(0).Frontier.LowWatermark().Offset)
	assert.Equal(t, 1, w.noticed(event.ResetPoliciesDiffer))
}

func TestSyncWaitsForStarts(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	w.silent = true
	a := w.worker("a")
	a.join()
	s := a.syncEvent()
	w.do(s)
	require.Nil(t, w.replies[s.Req], "it would be empty")
	w.pass(time.Second)
	w.silent = false
	w.answer()
	a.take(s.Req)
	assert.Equal(t, allSlots, a.slots(0))
}

func TestSyncDoesNotWaitForEver(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	w.silent = true
	a := w.worker("a")
	a.join()
	s := a.syncEvent()
	w.do(s)
	w.pass(ranges.SyncTimeout)
	a.take(s.Req)
	require.Zero(t, a.slots(0))
	require.Equal(t, image.None, a.beat())
	w.silent = false
	w.answer()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	assert.Equal(t, allSlots, a.slots(0))
}

func TestStartsAreAskedAgain(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	w.silent = true
	a := w.worker("a")
	a.join()
	require.Len(t, w.asked, 1)
	delays := []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second}
	for _, d := range delays {
		ask := w.asked[0]
		w.asked = nil
		w.do(event.OffsetsListed{Group: "g", Answers: []event.ListedOffset{{Ask: ask, Code: image.CoordinatorNotAvailable}}})
		require.Empty(t, w.asked)
		w.pass(d - time.Millisecond)
		require.Empty(t, w.asked)
		w.pass(time.Millisecond)
		require.Len(t, w.asked, 1)
		require.Equal(t, image.None, a.beat())
	}
}

func TestNewPartitionsStartAtZero(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.reset = keyrange.ResetLatest
	a.rejoin()
	w.topic("t", 1, 3)
	w.settle(a)
	for p := range int32(3) {
		assert.Equal(t, allSlots, a.slots(p))
	}
	assert.Equal(t, int64(1000), w.part(0).Frontier.LowWatermark().Offset)
	assert.Equal(t, int64(0), w.part(1).Frontier.LowWatermark().Offset)
	assert.Equal(t, int64(0), w.part(2).Frontier.LowWatermark().Offset)
}

func TestTopicIsCreatedAnew(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a := w.worker("a")
	a.rejoin()
	a.mustCommit(0, a.entries(0, 300, false, all))
	w.topic("t", 2, 1)
	w.settle(a)
	require.Equal(t, []int32{0}, a.partitions())
	assert.Equal(t, int64(0), w.part(0).Frontier.LowWatermark().Offset)
	assert.NotNil(t, w.image().Ranges.Partition("t", image.TopicID{15: 1}, 0), "kept until Kafka has confirmed that it is gone")
	w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}})
	assert.Nil(t, w.image().Ranges.Partition("t", image.TopicID{15: 1}, 0))
	w.settle(a)
	a.mustCommit(0, a.entries(0, 10, false, all))
}

func TestLogStartPassesTheFrontier(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	lower := a.entries(0, 100, false, all)
	lower[0].Range.Hi = 1 << 31
	a.mustCommit(0, lower)
	w.logOf("t", 0)[0] = 70
	for range 15 {
		w.pass(3 * time.Second)
		require.Equal(t, image.None, a.beat())
	}
	assert.Equal(t, 1, w.noticed(event.RecordsGone))
	assert.Equal(t, int64(70), w.part(0).Frontier.LowWatermark().Offset)
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(100), high.Offset)
}

func TestCommitAboveTheLogEnd(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	r := a.commit(0, a.entries(0, 1001, false, all))
	assert.Equal(t, image.OffsetOutOfRange, r.Refused[0][0].Code)
	e := a.commitOf(0)
	e.Ends = nil
	e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: a.entries(0, 10, false, all)}}
	w.do(&e)
	assert.Equal(t, image.CoordinatorLoadInProgress, w.replies[e.Req].(*event.CommitResult).Refused[0][0].Code)
	r = a.commit(0, a.entries(0, -5, false, all))
	assert.Equal(t, image.OffsetOutOfRange, r.Refused[0][0].Code)
}

func TestHotSlotGetsARangeOfItsOwn(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	hot := a.entries(0, 0, false, all)[0].Range.Lo + 12345
	report := func() {
		e := a.commitOf(0)
		e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: a.entries(0, 10, false, keeping), Loads: []keyrange.SlotLoad{{Slot: hot, PerMille: 900}}}}
		w.do(&e)
	}
	report()
	require.Equal(t, image.None, a.beat())
	w.pass(ranges.HotAfter - time.Millisecond)
	report()
	require.Equal(t, image.None, a.beat(), "that may have been a short stall")
	w.pass(time.Millisecond)
	report()
	require.Equal(t, 1, w.noticed(event.SlotIsHot))
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	r, _ := w.part(0).Owners.At(hot)
	assert.Equal(t, keyrange.Range{Lo: hot, Hi: hot}, r)
	before := b.slots(0)
	report()
	w.settle(a, b)
	assert.Greater(t, b.slots(0), before, "the cold neighbours move")
	_, owner := w.part(0).Owners.At(hot)
	assert.Equal(t, a.w.image().Ranges.Member(a.id).Workers[0].Number, owner.Worker, "the hot slot stays")
}

func TestPartitionsThatCameWhileTheGroupWasEmptyBeginAtZero(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.reset = keyrange.ResetLatest
	a.rejoin()
	a.leave()
	require.Empty(t, w.image().Members)
	w.topic("t", 1, 2)
	b := w.worker("b")
	b.reset = keyrange.ResetLatest
	b.rejoin()
	require.Equal(t, allSlots, b.slots(1))
	assert.Zero(t, w.part(1).Frontier.LowWatermark().Offset, "what was produced meanwhile is not skipped")
	assert.Equal(t, int64(1000), w.part(0).Frontier.LowWatermark().Offset)
}

func TestPartitionsThatCameWhileTheGroupWasClassicBeginAtZero(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	list := classicGroup(t, w, "range", "p")
	require.Equal(t, image.None, list[0].commitPlain(0, 500))
	w.topic("t", 1, 2)
	j := list[0].joinEvent()
	w.do(j)
	r := w.replies[j.Req].(event.JoinResult)
	list[0].generation, list[0].protocol = r.Generation, *r.ProtocolName
	s := list[0].syncEvent()
	s.Assignments = []image.Assignment{{MemberID: list[0].id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}})}}
	w.do(s)
	a := w.worker("a")
	a.reset = keyrange.ResetLatest
	a.rejoin()
	assert.Zero(t, w.part(1).Frontier.LowWatermark().Offset, "nothing of it was committed, and nothing is skipped")
	assert.Equal(t, int64(500), w.part(0).Frontier.LowWatermark().Offset)
}

// TestPartitionsThatAPlainMemberKnowsFirstBeginAtTheirStart: its client has seen a new partition, and the coordinator has not.
func TestPartitionsThatAPlainMemberKnowsFirstBeginAtTheirStart(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	p := classicGroup(t, w, "range", "p")[0]
	require.Equal(t, image.None, p.commitPlain(0, 500))
	*w.logOf("t", 1) = [2]int64{0, 7}
	j := p.joinEvent()
	w.do(j)
	r := w.replies[j.Req].(event.JoinResult)
	p.generation, p.protocol = r.Generation, *r.ProtocolName
	s := p.syncEvent()
	s.Assignments = []image.Assignment{{MemberID: p.id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}})}}
	w.do(s)
	a := w.worker("a")
	a.reset = keyrange.ResetLatest
	a.rejoin()
	assert.Zero(t, w.part(1).Frontier.LowWatermark().Offset, "nothing of it was committed, and nothing is skipped")
}

func TestConversionTakesNoStartOfATopicThatIsNotKnown(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	p := classicGroup(t, w, "range", "p")[0]
	*w.logOf("t", 0) = [2]int64{7, 9}
	w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}}) // and created anew, which nobody has heard of yet
	a := w.worker("a")
	j := a.joinEvent()
	w.do(j)
	require.Equal(t, image.None, p.beat())
	w.pass(time.Second)
	*w.logOf("t", 0) = [2]int64{0, 0} // and once more
	w.topic("t", 3, 1)
	w.pass(time.Second)
	a.rejoin()
	assert.Zero(t, w.part(0).Frontier.LowWatermark().Offset, "what was asked of the log is that of another topic")
}
