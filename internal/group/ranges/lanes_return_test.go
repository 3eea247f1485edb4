package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (w *laneWorld) returnStep(step event.ReleaseStep) event.ReleaseResult {
	req := w.Request("release")
	w.do(event.Release{Req: req, Group: w.group, Step: step})
	return w.replies[req].(event.ReleaseResult)
}

// mergeForReturn returns the reported repeats.
func (w *laneWorld) mergeForReturn() int64 {
	w.T.Helper()
	require.False(w.T, w.returnStep(event.ReleaseMerge).Merged)
	for began := w.Now; !w.returnStep(event.ReleaseMerge).Merged; w.run(laneStep) {
		require.Less(w.T, w.Now.Sub(began), 21*time.Second, w.picture())
	}
	return w.returnStep(event.ReleaseMerge).Repeated
}

func (w *laneWorld) closeForReturn() event.ReleaseResult {
	w.T.Helper()
	r := w.returnStep(event.ReleaseClose)
	require.False(w.T, r.Final)
	leave := event.Leave{Req: w.Request("leave"), Version: 5, Group: w.group}
	for _, id := range r.Members {
		leave.Members = append(leave.Members, event.LeaveMember{MemberID: id})
	}
	w.do(leave)
	return w.returnStep(event.ReleaseClose)
}

// behind returns a world with a backlog, in which one member has paused for a while.
func behind(t *testing.T, pause time.Duration) *laneWorld {
	w := splitWorld(t, 4)
	w.rate, w.batchTime = 300, time.Second/2
	w.run(2 * time.Second)
	w.rate = 0
	w.run(3 * time.Second)
	w.consumers[1].busyUntil = w.Now.Add(pause)
	w.run(pause)
	return w
}

func TestReturnMergesLanesAndCanBeCalledOff(t *testing.T) {
	w := splitWorld(t, 4)
	require.Zero(t, w.mergeForReturn())
	w.run(20 * time.Second)
	w.requireWhole()
	w.returnStep(event.ReleaseOff)
	w.run(10 * time.Second)
	require.Equal(t, 4, w.working())
	require.Zero(t, w.finish())
}

func TestAReturnSaysThatALimitEnds(t *testing.T) {
	const words = "--max-rate does not hold on Kafka"
	w := splitWorld(t, 2)
	require.Zero(t, w.setOrder(lane.Options{MaxRate: 1000}))
	require.NotContains(t, w.notes(), words)
	w.mergeForReturn()
	require.Contains(t, w.notes(), words)
	w.closeForReturn()
	require.Zero(t, w.noticed(event.RateLimitEnded))
	w.do(event.Replicate{Req: w.Request("home"), Records: []image.Record{&image.Home{Group: w.group, Phase: home.OnKafka, Epoch: 1}}})
	w.returnStep(event.ReleaseClose)
	w.returnStep(event.ReleaseClose)
	require.Equal(t, 1, w.noticed(event.RateLimitEnded))
}

func TestAReturnThatIsCalledOffLeavesUnmergedLanesAsTheyWere(t *testing.T) {
	w := behind(t, 2*time.Second)
	w.setMode(lane.NoMerge)
	cut := slices.Collect(w.part(0).Cut())
	require.Zero(t, w.mergeForReturn())
	w.run(time.Minute) // other partitions may take so long
	require.True(t, w.returnStep(event.ReleaseMerge).Merged)
	require.Zero(t, w.part(0).Spread(), "Kafka's one offset would repeat records")
	w.returnStep(event.ReleaseOff)
	w.run(10 * time.Second)
	require.Equal(t, cut, slices.Collect(w.part(0).Cut()))
	require.Zero(t, w.noticed(event.LanesMerged))
	require.Equal(t, 4, w.working())
	w.batchTime = 0
	require.Zero(t, w.finish())
}

func TestUnmergedLanesReturnWithoutRepeats(t *testing.T) {
	w := behind(t, 2*time.Second)
	w.setMode(lane.NoMerge)
	require.Zero(t, w.mergeForReturn())
	require.Zero(t, w.closeForReturn().Repeated)
	require.NotContains(t, w.processed[:w.committed(0)], 0)
	require.NotContains(t, w.processed[w.committed(0):], 1)
}

func TestLevelledLanesMergeOnceTheOperatorAllowsIt(t *testing.T) {
	w := splitWorld(t, 4)
	w.setMode(lane.NoMerge)
	w.mergeForReturn()
	w.setMode(lane.Off)
	w.run(20 * time.Second)
	w.requireWhole()
	require.Zero(t, w.finish())
}

func TestReturnLevelsLanesInABacklog(t *testing.T) {
	w := behind(t, 2*time.Second)
	require.Zero(t, w.mergeForReturn())
	require.Less(t, int(w.committed(0)), len(w.keys)-1000, "it does not wait for the end of the backlog")
	w.batchTime = 0
	require.Zero(t, w.finish())
}

func TestAForcedReturnReportsLanesThatStayApart(t *testing.T) {
	w := splitWorld(t, 4)
	w.rate, w.slowKey = 40, 7
	w.run(10 * time.Second)
	w.returnStep(event.ReleaseMerge)
	w.forceOff()
	reported := w.mergeForReturn()
	w.rate, w.slowKey = 0, -1
	w.run(10 * time.Second)
	repeats := w.finish()
	require.Positive(t, repeats)
	require.LessOrEqual(t, repeats, int(reported))
	require.Equal(t, 1, w.noticed(event.LanesRepeat))
}

func TestUrgentReturnEndsAtTheLowestLane(t *testing.T) {
	w := behind(t, 2*time.Second)
	r := w.closeForReturn()
	require.True(t, r.Final)
	require.Positive(t, r.Repeated)
	require.NotContains(t, w.processed[:w.committed(0)], 0)
	require.Equal(t, r, w.returnStep(event.ReleaseClose))
	w.setHome(home.OnKafka)
	w.returnStep(event.ReleaseOff)
	require.Equal(t, 1, w.noticed(event.LanesRepeat))
}

func TestClosedGroupAwaitsTransactionsAndAdmitsNobody(t *testing.T) {
	for _, members := range []int{1, 3} { // a classic group, and one with lanes
		w := newLaneWorld(t)
		w.add(members)
		w.run(10 * time.Second)
		c, txn := w.consumers[0], image.Txn{TransactionalID: "tx", ProducerID: 1}
		require.Equal(t, image.None, w.stage(&event.TxnCommit{Commit: *c.commitEvent(c.positions), Txn: txn}))
		w.add(1) // its join is in progress
		require.Equal(t, event.ReleaseResult{Merged: true, OpenTxns: 1}, w.closeForReturn())

		const refused = image.CoordinatorLoadInProgress
		c.id, c.generation = "", -1
		reset := c.commitEvent(map[int32]int64{0: 1})
		w.do(reset)
		require.Equal(t, refused, w.replies[reset.Req].(*event.CommitResult).Code)
		require.Equal(t, refused, w.stage(&event.TxnCommit{Commit: *c.commitEvent(map[int32]int64{0: 1}), Txn: txn}))
		c.join()
		require.Equal(t, refused, w.replies[c.waitsFor].(event.JoinResult).Code)
		modern := grouptest.Consumer{World: w.World, Replies: w.replies, ID: "m"}
		require.Equal(t, refused, w.replies[modern.Send(grouptest.Full())].(*event.ConsumerHeartbeatResult).Code)

		w.do(event.TxnsEnded{Decisions: []image.Decision{{Txn: txn, Verdict: image.TxnCommitted}}})
		require.True(t, w.returnStep(event.ReleaseClose).Final)
		w.returnStep(event.ReleaseOff)
		modern.Send(grouptest.Full())
		w.pass(time.Second)
		require.Equal(t, []string{"m"}, w.returnStep(event.ReleaseOff).Members)
		require.True(t, w.closeForReturn().Final)
	}
}

func TestReturnInterruptsAClassicRebalance(t *testing.T) {
	for _, completing := range []bool{false, true} {
		w := newLaneWorld(t)
		w.setMode(lane.Off)
		w.add(2)
		w.run(10 * time.Second)
		require.True(t, w.returnStep(event.ReleaseMerge).Merged)
		w.add(1)
		leader, follower := w.consumers[0], w.consumers[1]
		follower.join()
		members := 2 // the newcomer is dropped
		if completing {
			leader.join()
			follower.step()
			members++
		}
		require.False(t, w.returnStep(event.ReleaseMerge).Merged)
		require.Nil(t, w.replies[follower.waitsFor])
		require.Len(t, w.returnStep(event.ReleaseRevoke).Members, members)
		require.NotNil(t, w.replies[follower.waitsFor])
		follower.commitOffsets(map[int32]int64{0: w.committed(0)})
		w.returnStep(event.ReleaseOff)
		for _, c := range w.consumers[members:] {
			c.id = ""
		}
		w.finish()
	}
}

func TestReturnFollowsALaneThatHasPassedItsHold(t *testing.T) {
	w := splitWorld(t, 4)
	w.rate = 150 // a burst that the estimate of the log end lacks
	w.consumers[1].busyUntil = w.Now.Add(time.Second)
	w.run(3 * laneStep)
	w.rate = 5
	require.Zero(t, w.mergeForReturn())
	require.Zero(t, w.finish())
}

func TestRepeatsOfAReturnAreReportedOnce(t *testing.T) {
	for _, merges := range []bool{true, false} {
		w := splitWorld(t, 4)
		w.rate, w.slowKey = 40, 7
		w.run(10 * time.Second)
		if merges {
			w.forceOff()
			w.mergeForReturn()
		}
		w.closeForReturn()
		w.setHome(home.OnKafka)
		w.returnStep(event.ReleaseOff)
		w.returnStep(event.ReleaseClose) // as the next takeover does
		require.Equal(t, 1, w.noticed(event.LanesRepeat))
	}
}

func TestReturnWaitsForABusyMember(t *testing.T) {
	for transacts, pause := range map[bool]time.Duration{false: 9 * time.Second, true: 35 * time.Second} {
		w := splitWorld(t, 4)
		if c := w.consumers[0]; transacts {
			require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
		}
		w.batchTime = time.Second / 2
		w.consumers[1].busyUntil = w.Now.Add(pause)
		w.returnStep(event.ReleaseMerge)
		w.run(pause)
		require.Zero(t, w.mergeForReturn())
		w.batchTime = 0
		require.Zero(t, w.finish())
	}
}

func TestReturnNeedsNoCommitOfALaneThatIsGrantedAtItsHold(t *testing.T) {
	w := splitWorld(t, 4)
	w.batchTime = time.Second / 2
	w.consumers[1].busyUntil = w.Now.Add(6 * time.Second)
	w.returnStep(event.ReleaseMerge)
	w.run(4 * time.Second)
	c := w.consumers[2]
	c.silent = true // it gets no further record
	c.join()
	w.run(8 * time.Second)
	require.True(t, w.returnStep(event.ReleaseMerge).Merged)
}

func TestReturnDoesNotAwaitCommitsThatOnlyARevocationBrings(t *testing.T) {
	w := splitWorld(t, 4)
	w.consumers[1].app = &application{interval: time.Hour}
	began := w.Now
	require.Zero(t, w.mergeForReturn())
	require.Less(t, w.Now.Sub(began), 12*time.Second)
	w.consumers[1].app = nil
	require.Zero(t, w.finish())
}

func (w *laneWorld) setHome(phase home.Phase) {
	w.do(event.Replicate{Req: w.Request("home"), Records: []image.Record{&image.Home{Group: w.group, Phase: phase, Epoch: 1}}})
}

func TestAReturnToKafkaLosesNoParkedRecord(t *testing.T) {
	for members := 1; members <= 2; members++ {
		w := parkedWorld(t, members)
		first := w.firstWaiting()
		require.True(t, w.returnStep(event.ReleaseMerge).Merged)
		w.run(time.Minute) // other partitions may take so long
		w.requireWaiting(badKey)
		closed := w.closeForReturn()
		require.True(t, closed.Final)
		require.Greater(t, closed.Repeated, int64(3*laneKeys))
		require.Len(t, w.describe().Parked, 1, "the group may yet stay")
		w.setHome(home.OnKafka)
		w.returnStep(event.ReleaseOff)
		require.LessOrEqual(t, w.committed(0), first)
		require.Empty(t, w.describe().Parked)
	}
}

func TestNoDeletionOvertakesATakeover(t *testing.T) {
	w := runningWorld(t, 1)
	w.closeForReturn()
	w.setHome(home.TakingOver)
	w.do(event.DeleteGroups{Req: w.Request("delete"), Groups: []string{w.group}})
	require.Positive(t, w.committed(0))
}
