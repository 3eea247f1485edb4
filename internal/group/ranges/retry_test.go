package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

func skipping(most int32) lane.Retries {
	return lane.Retries{RetryAfter: []time.Duration{2 * time.Second, 20 * time.Second}, SkipTo: "dead", SkipFrom: []string{"t"}, MaxSkips: most}
}

// retryWorld has a policy for bad records.
type retryWorld struct {
	*probeWorld
	policy lane.Retries
}

func newRetryWorld(t *testing.T, members int, policy lane.Retries, prepare ...func(*probeWorld)) *retryWorld {
	t.Helper()
	w := &retryWorld{probeWorld: newProbeWorld(t, members, prepare...)}
	require.Zero(t, w.setPolicy(policy))
	return w
}

func (w *retryWorld) setPolicy(policy lane.Retries) event.Result {
	req := w.Request("lanes")
	w.policy = policy
	w.do(event.SetLanes{Req: req, Group: w.group, Mode: lane.On, Options: &lane.Options{ParkAfter: parkAfter, Retries: policy}})
	return w.replies[req]
}

// parkNext parks the key of a new record by its offset, before any consumer gets it.
func (w *retryWorld) parkNext(bad bool) int64 {
	offset := w.write(1)
	w.bad[offset] = bad
	w.paused = true
	w.do(event.ChangePark{Req: w.Request("park"), Op: image.OpPark, Group: w.group, Topic: "t", Slot: slotOf(w.keys[offset]), Offset: offset})
	w.await("the park", func() bool { return w.slotAt(offset) != nil && !w.slotAt(offset).Revoking })
	w.paused = false
	return offset
}

func (w *retryWorld) slotAt(offset int64) *image.ParkedSlot {
	for _, s := range w.image().Parked() {
		if s.Slot == slotOf(w.keys[offset]) {
			return &s
		}
	}
	return nil
}

func (w *retryWorld) outlook(offset int64) image.Outlook {
	s := w.slotAt(offset)
	if s == nil {
		return "ended"
	}
	outlook, _ := w.image().OutlookOf(s, w.policy, w.Now.UnixMilli())
	return outlook
}

func (w *retryWorld) awaitOutlook(offset int64, want image.Outlook) {
	w.T.Helper()
	w.await(fmt.Sprint("the outlook ", want), func() bool { return w.outlook(offset) == want && (want == "ended" || !w.slotAt(offset).Revoking) })
}

// divert asks for the skip as the leader does after its copy, and reports whether it was made.
func (w *retryWorld) divert(offset int64) bool {
	s, req := w.slotAt(offset), w.Request("skip")
	w.do(event.ChangePark{Req: req, Op: image.OpSkip, Group: w.group, Topic: "t", Slot: s.Slot, From: s.Attempts.From, To: offset + 1, CopiedTo: "dead"})
	return w.replies[req].(event.ChangeParkResult).Code == image.None
}

// neverBlamed runs for a time, in which no record may become due to be skipped.
func (w *retryWorld) neverBlamed(offset int64, d time.Duration) {
	w.T.Helper()
	for end := w.Now.Add(d); w.Now.Before(end); w.run(laneStep) {
		require.NotEqual(w.T, image.SkipDue, w.outlook(offset))
	}
}

func TestABadRecordIsRetriedAloneOnScheduleAndThenBlamed(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		for _, members := range []int{1, 4} {
			t.Run(fmt.Sprint("leaves=", leaves, ",members=", members), func(t *testing.T) {
				w := newRetryWorld(t, members, skipping(0), func(w *probeWorld) { w.leaves = leaves })
				bad := w.poison()
				w.awaitPark(bad)
				w.failures, w.told = 0, nil
				w.await("a failure", func() bool { return w.slotAt(bad).Attempts.Failures == 1 })
				require.False(t, w.divert(bad), "a retry is left")
				w.run(19 * time.Second)
				require.Equal(t, 1, w.failures, "before the second time")
				w.awaitOutlook(bad, image.SkipDue)
				require.Equal(t, 3, w.failures, "the last retry is confirmed")
				require.Zero(t, w.noticed(event.ProbeBegun))
				require.Equal(t, bad, w.slotAt(bad).Attempts.Record)
				require.True(t, w.divert(bad))
				w.processed[bad]++
				w.run(20 * time.Second)
				w.requireWaiting()
				require.Equal(t, 3, w.failures)
			})
		}
	}
}

func TestAnElectionNeitherRestartsTheScheduleNorCountsAnAttempt(t *testing.T) {
	w := newRetryWorld(t, 1, skipping(0))
	bad := w.parkNext(true)
	w.await("a second release", func() bool { a := w.slotAt(bad).Attempts; return a.Failures == 1 && a.Stage == lane.Released })
	before := w.slotAt(bad).Attempts
	w.requireRestorable()
	w.Failover(true)
	w.await("the end of the attempt", func() bool { return w.slotAt(bad).Attempts.Stage == lane.Resting })
	before.Stage = lane.Resting
	require.Equal(t, before, w.slotAt(bad).Attempts)
	w.awaitOutlook(bad, image.SkipDue)
}

func TestAPauseVoidsARetry(t *testing.T) {
	w := newRetryWorld(t, 1, skipping(0))
	bad := w.parkNext(true)
	w.await("a failure that is not counted yet", func() bool { return w.failures > 0 })
	w.do(event.ChangePause{Req: w.Request("pause"), Op: event.BeginPause, Group: w.group})
	w.run(time.Minute)
	require.Zero(t, w.slotAt(bad).Attempts.Failures)
	w.do(event.ChangePause{Req: w.Request("resume"), Op: event.EndPause, Group: w.group})
	w.awaitOutlook(bad, image.SkipDue)
}

func TestARetryThatPassesEndsThePark(t *testing.T) {
	w := newRetryWorld(t, 2, lane.Retries{RetryAfter: []time.Duration{time.Second, 10 * time.Second}}, leaving)
	bad := w.parkNext(true)
	w.await("a failure", func() bool { return w.slotAt(bad).Attempts.Failures == 1 })
	clear(w.bad)
	w.awaitOutlook(bad, "ended")
	w.run(20 * time.Second)
	w.requireWaiting()
	require.Equal(t, 1, w.processed[bad])
}

func TestWithoutATargetAKeyStaysParkedAfterItsLastRetry(t *testing.T) {
	w := newRetryWorld(t, 2, lane.Retries{RetryAfter: []time.Duration{time.Second}}, leaving)
	bad := w.parkNext(true)
	w.awaitOutlook(bad, image.NoTarget)
	w.run(2 * time.Minute)
	require.Equal(t, 1, w.failures)
	require.False(t, w.divert(bad))
	w.requireWaiting(w.keys[bad])
}

func TestAKeyWithoutANamedRecordIsSearchedForItsBadOne(t *testing.T) {
	w := newRetryWorld(t, 2, lane.Retries{}, leaving)
	key := w.keys[0]
	w.park(key)
	w.run(5 * time.Second)
	w.write(9 * laneKeys)
	bad := w.write(laneKeys)
	for w.keys[bad] != key {
		bad--
	}
	w.bad[bad] = true
	w.write(3 * laneKeys)
	require.Zero(t, w.setPolicy(skipping(0)))
	w.awaitOutlook(bad, image.SkipDue)
	require.Equal(t, bad, w.slotAt(bad).Attempts.Record)
	require.LessOrEqual(t, w.failures, 4)
}

func TestAnOutageBlamesNoRecord(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		w := newRetryWorld(t, 2, skipping(0), func(w *probeWorld) { w.leaves = leaves })
		innocent := w.parkNext(false)
		w.down = true
		w.neverBlamed(innocent, 4*time.Minute)
		w.down = false
		clear(w.blocked)
		w.neverBlamed(innocent, 4*time.Minute)
		require.Equal(t, 1, w.processed[innocent])
	}
}

func TestAnOutageOfJustTheLastRetryBlamesNoRecord(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		w := newRetryWorld(t, 1, lane.Retries{RetryAfter: []time.Duration{time.Hour}, SkipTo: "dead", SkipFrom: []string{"t"}},
			func(w *probeWorld) { w.leaves = leaves })
		innocent := w.parkNext(false)
		w.bad[innocent] = true // for the length of one attempt
		require.Zero(t, w.setPolicy(lane.Retries{RetryAfter: []time.Duration{time.Second}, SkipTo: "dead", SkipFrom: []string{"t"}}))
		w.await("a failure", func() bool { return w.slotAt(innocent).Attempts.Failures == 1 })
		clear(w.bad)
		require.Zero(t, w.setPolicy(lane.Retries{RetryAfter: []time.Duration{time.Hour}, SkipTo: "dead", SkipFrom: []string{"t"}}))
		w.neverBlamed(innocent, time.Minute)
		require.Equal(t, 1, w.processed[innocent], "the confirmation does not wait for the schedule")
	}
}

func TestARecordBehindSlowRecordsOfOtherKeysIsNotBlamed(t *testing.T) {
	w := newRetryWorld(t, 1, lane.Retries{})
	innocent := w.parkNext(false)
	// The consumer always has later records of its other lanes in its queue, and is busy with one of them in each attempt.
	w.bad[innocent] = true
	w.inspect = func(in *event.Inspection) {
		w.answerInspection(in)
		for i := range in.Holdings {
			h := &in.Holdings[i]
			if l, _ := w.table().Lane(h.Number); h.Fetched && l.Range != w.slotAt(innocent).Range() {
				h.Served = int64(len(w.keys)) + 1000
			}
		}
	}
	require.Zero(t, w.setPolicy(lane.Retries{RetryAfter: []time.Duration{time.Second}, SkipTo: "dead", SkipFrom: []string{"t"}}))
	w.await("four attempts", func() bool {
		require.NotEqual(t, image.SkipDue, w.outlook(innocent))
		return w.slotAt(innocent).Attempts.Failures == 4
	})
}

func TestAKeyWhoseLaneIsNotFetchedLetsOthersHaveTheirTurn(t *testing.T) {
	w := newRetryWorld(t, 1, lane.Retries{})
	unfetched, other := w.parkNext(false), w.parkNext(false)
	require.NotEqual(t, w.keys[unfetched], w.keys[other])
	w.ignores = func(_ *plainConsumer, l lane.Lane) bool { return l.Range == w.slotAt(unfetched).Range() }
	require.Zero(t, w.setPolicy(lane.Retries{RetryAfter: []time.Duration{time.Second}}))
	w.awaitOutlook(other, "ended")
	require.Contains(t, fmt.Sprint(w.describe().Lanes.Notes), "has not fetched")
	w.told = nil
	w.run(10 * time.Minute)
	require.LessOrEqual(t, w.noticed(event.RetryEnded), 2, "the attempts become rarer")
}

func TestAKeyWhoseLaneIsNotFetchedGoesToAnotherMember(t *testing.T) {
	w := newRetryWorld(t, 2, lane.Retries{})
	parked := w.parkNext(false)
	slot := w.slotAt(parked).Range()
	var first *plainConsumer
	w.ignores = func(c *plainConsumer, l lane.Lane) bool {
		if first == nil && l.Range == slot {
			first = c
		}
		return c == first && l.Range == slot
	}
	require.Zero(t, w.setPolicy(lane.Retries{RetryAfter: []time.Duration{time.Second}}))
	w.awaitOutlook(parked, "ended")
}

func TestARecordIsBlamedOnlyOnceOtherKeysMakeProgress(t *testing.T) {
	w := newRetryWorld(t, 1, skipping(0), leaving)
	w.rate = 0
	bad := w.parkNext(true)
	w.awaitOutlook(bad, image.SkipUnproven)
	w.neverBlamed(bad, 3*time.Minute)
	require.Equal(t, 2, w.failures)
	require.False(t, w.divert(bad))
	w.rate = 1
	w.awaitOutlook(bad, image.SkipDue)
	require.Equal(t, 4, w.failures)
}

func TestAFailureIsNoProofWhileAnotherLaneOfItsMemberFailsToo(t *testing.T) {
	w := newRetryWorld(t, 1, lane.Retries{RetryAfter: []time.Duration{time.Second}, SkipTo: "dead", SkipFrom: []string{"t"}}, leaving)
	innocent := w.parkNext(false)
	w.await("a release", func() bool {
		return w.slotAt(innocent).Attempts.Stage == lane.Released && w.slotAt(innocent).Attempts.Record == innocent
	})
	other := w.write(1)
	if w.keys[other] == w.keys[innocent] {
		other = w.write(1)
	}
	w.bad[other] = true
	w.neverBlamed(innocent, 3*time.Minute)
	require.Equal(t, 1, w.processed[innocent])
}

func TestAGroupWithoutMembersOrRecordsServedFailsNoRetry(t *testing.T) {
	for name, stop := range map[string]func(*retryWorld){
		"no members":  func(w *retryWorld) { w.stop(w.consumers[0]) },
		"not fetched": func(w *retryWorld) { w.paused = true },
	} {
		w := newRetryWorld(t, 1, skipping(0))
		bad := w.parkNext(true)
		stop(w)
		w.run(4 * time.Minute)
		require.Zero(t, w.slotAt(bad).Attempts.Failures, name)
	}
}

func TestTheLimitOfSkipsLastsForAnHour(t *testing.T) {
	w := newRetryWorld(t, 2, skipping(1), leaving)
	first := w.parkNext(true)
	w.awaitOutlook(first, image.SkipDue)
	require.True(t, w.divert(first))
	second := w.parkNext(true)
	w.awaitOutlook(second, image.SkipLimited)
	w.neverBlamed(second, time.Minute)
	require.False(t, w.divert(second))
	outlook, _ := w.image().OutlookOf(w.slotAt(second), w.policy, w.Now.Add(time.Hour).UnixMilli())
	require.Equal(t, image.SkipUnproven, outlook, "the fault may have passed by then")
}

func TestOnlyTheTopicsThatWereCheckedAreSkipped(t *testing.T) {
	policy := skipping(0)
	policy.SkipFrom = []string{"another"}
	w := newRetryWorld(t, 1, policy, leaving)
	bad := w.parkNext(true)
	w.awaitOutlook(bad, image.SkipRefused)
	w.neverBlamed(bad, time.Minute)
	require.False(t, w.divert(bad))
	require.Contains(t, fmt.Sprint(w.describe().Lanes.Notes), "no record of t is skipped")
}

func TestAnOperatorCanExemptAKeyFromRetries(t *testing.T) {
	w := newRetryWorld(t, 1, skipping(0), leaving)
	bad := w.parkNext(true)
	w.do(event.ChangePark{Req: w.Request("park"), Op: image.OpPark, Group: w.group, Topic: "t", Slot: slotOf(w.keys[bad]), Offset: -1, NoRetry: true})
	w.run(2 * time.Minute)
	require.Equal(t, image.RetryNever, w.outlook(bad))
	require.Zero(t, w.failures)
}

func TestASkipWithoutRetriesIsRefused(t *testing.T) {
	w := newRetryWorld(t, 1, skipping(0))
	require.Equal(t, event.SetLanesResult{Code: image.InvalidConfig, Message: lane.SkipNeedsRetries}, w.setPolicy(lane.Retries{SkipTo: "dead"}))
}
