package abuse

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// TestRangeGroupWithoutKafka: while Kafka does not answer, workers come and go, get their ranges, and commit what is known to be
// in the log; what is not known is refused as something to repeat. Afterwards everything goes on.
func TestRangeGroupWithoutKafka(t *testing.T) {
	t.Parallel()
	k := startSick(t)
	d := startServe(t, k.addr, "--group.keyrange.rebalance.pause.ms", "20")
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	a := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	for p := range int32(8) {
		require.NoError(t, a.CommitAll(a.c, "steady", p, 0))
	}
	require.NoError(t, a.CommitAll(a.c, "steady", 0, 50))
	k.set(func([]byte) ([]byte, bool) { return nil, true })
	var members []*worker
	for i := range 20 {
		members = append(members, joinWorker(t, d.Bootstrap, "g", "steady", fmt.Sprint("w", i)))
		a.beat(0)
	}
	settle(t, "steady", 0, 0, append(members, a)...)
	require.NoError(t, a.CommitAll(a.c, "steady", 0, 60), "the end was known to be 100 by then")
	var held krframe.AssignedRange
	for _, w := range append(members, a) {
		for _, r := range w.Ranges("steady", 0) {
			if held = r; w.Slots("steady", 0) > 0 {
				w.c.Retry = false
				code, _, err := w.Commit(w.c, "steady", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{{Range: r.Range, Lease: r.Lease, Position: at(101)}}})
				require.NoError(t, err)
				require.Equal(t, kerr.CoordinatorLoadInProgress.Code, code)
				w.c.Retry = true
			}
		}
	}
	require.NotZero(t, held.Lease)
	for _, w := range members {
		require.NoError(t, w.Leave(w.c))
	}
	settle(t, "steady", 0, 0, a)
	k.set(nil)
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	require.NoError(t, a.CommitAll(a.c, "steady", 0, 200))
	require.EqualValues(t, 200, committed(t, d.Bootstrap, "g", "steady", 0))
	d.stop(t)
}

// TestTopicsUnderRangeGroups: a topic grows, loses the records that the group has not read, is deleted and created anew, all
// while workers hold it.
func TestTopicsUnderRangeGroups(t *testing.T) {
	t.Parallel()
	d := startDevWith(t, "steady:8,moving:1", "--group.keyrange.rebalance.pause.ms", "20", "--group.keyrange.log.check.ms", "1000")
	s := startSteady(t, d.Bootstrap)
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.Bootstrap))
	require.NoError(t, err)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	ctx := context.Background()
	produceTo(t, d.Bootstrap, "moving", 0, 100)
	a := newWorker(t, d.Bootstrap, "g", "moving", "a")
	b := newWorker(t, d.Bootstrap, "g", "moving", "b")
	for _, w := range []*worker{a, b} {
		w.Reset = keyrange.ResetLatest
		require.NoError(t, w.Join(w.c))
	}
	settle(t, "moving", 0, 100, a, b)
	require.EqualValues(t, 100, a.Ranges("moving", 0)[0].Steps[0].Position.Offset)

	// What comes into a new partition is not lost to the policy of latest.
	_, err = adm.CreatePartitions(ctx, 1, "moving")
	require.NoError(t, err)
	lab.Until(t, func() bool {
		parts, err := adm.ListTopics(ctx, "moving")
		return err == nil && len(parts["moving"].Partitions) == 2
	})
	produceTo(t, d.Bootstrap, "moving", 1, 1)
	settle(t, "moving", 1, 0, a, b)
	for _, w := range []*worker{a, b} {
		for _, r := range w.Ranges("moving", 1) {
			require.Zero(t, r.Steps[0].Position.Offset)
		}
	}

	// The log start passes the frontier.
	produceTo(t, d.Bootstrap, "moving", 0, 100)
	from := len(d.node.Log.String())
	var offsets kadm.Offsets
	offsets.AddOffset("moving", 0, 150, -1)
	_, err = adm.DeleteRecords(ctx, offsets)
	require.NoError(t, err)
	lab.Until(t, func() bool {
		a.beat(0)
		b.beat(0)
		return committed(t, d.Bootstrap, "g", "moving", 0) == 150
	}, "the low watermark is at the log start")
	d.logs(t, from, "log start passed the frontier", "moving-0: offsets 100 to 150")

	// Deleted and created anew: it begins at 0, and no lease of the old one counts.
	stale := a.Assignment
	_, err = adm.DeleteTopic(ctx, "moving")
	require.NoError(t, err)
	_, err = adm.CreateTopic(ctx, 1, 1, nil, "moving")
	require.NoError(t, err)
	lab.Until(t, func() bool {
		a.beat(0)
		b.beat(0)
		for _, w := range []*worker{a, b} {
			for _, r := range w.Ranges("moving", 0) {
				for _, st := range r.Steps {
					if st.Position.Offset != 0 {
						return false
					}
				}
			}
		}
		return a.Slots("moving", 0)+b.Slots("moving", 0) == slots
	})
	for _, topic := range stale.Topics {
		for _, r := range topic.Partitions[0].Ranges {
			code, refused, err := a.Commit(a.c, "moving", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{{Range: r.Range, Lease: r.Lease, Position: at(0)}}})
			require.NoError(t, err)
			require.Equal(t, kerr.RebalanceInProgress.Code, code, "%v", refused)
		}
	}
	s.undisturbed(t)
	d.stop(t)
}

// TestPlainClientsBesideWorkers: plain consumers of each kind of assignor come and go beside a worker; none of them sees an
// offset go back, and the worker has all again in the end.
func TestPlainClientsBesideWorkers(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "20", "--group.keyrange.align.timeout.ms", "2000")
	for p := range int32(8) {
		produceTo(t, d.Bootstrap, "steady", p, 50)
	}
	a := joinWorker(t, d.Bootstrap, "g", "steady", "a", "b")
	done := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
			code, err := a.Heartbeat(a.c)
			if err == nil && code == kerr.RebalanceInProgress.Code {
				err = a.Join(a.c)
			}
			for p := range int32(8) {
				for _, r := range a.Ranges("steady", p) {
					if err == nil && r.Draining {
						err = a.CommitAll(a.c, "steady", p, max(0, r.Until))
						break
					}
				}
			}
			if err != nil && !errors.Is(err, kerr.RebalanceInProgress) { // the alignment may time out between the join and the commit
				t.Error(err)
				return
			}
		}
	}()
	for round := range 3 {
		for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()} {
			cl, err := kgo.NewClient(kgo.SeedBrokers(d.Bootstrap), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("steady"), kgo.Balancers(balancer),
				kgo.HeartbeatInterval(50*time.Millisecond), kgo.DisableAutoCommit(), kgo.FetchMaxWait(50*time.Millisecond))
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(context.Background(), lab.Timeout)
			got := cl.PollFetches(ctx)
			require.NoError(t, ctx.Err(), "round %d: %s has read nothing", round, balancer.ProtocolName())
			require.NoError(t, got.Err())
			require.Positive(t, got.NumRecords())
			cancel()
			cl.Close()
		}
	}
	close(done)
	<-ended
	for p := range int32(8) {
		settle(t, "steady", p, 0, a)
	}
	d.stop(t)
}

// TestSilentWorkers: workers that are silent for longer than their sessions lose what they had; what they say afterwards does
// not count, and the rest has it from what was committed.
func TestSilentWorkers(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "20", "--group.min.session.timeout.ms", "100")
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	silent := joinWorker(t, d.Bootstrap, "g", "steady", "silent")
	require.NoError(t, silent.CommitAll(silent.c, "steady", 0, 10))
	lease := silent.Ranges("steady", 0)[0].Lease
	// Only its last request asks for a short session, which a slow disk could otherwise end between two requests.
	last := silent.JoinRequest()
	last.SessionTimeoutMillis = 500
	resp, err := silent.c.Request(last)
	require.NoError(t, err)
	require.Zero(t, resp.(*kmsg.JoinGroupResponse).ErrorCode)
	a := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	settle(t, "steady", 0, 0, a)
	for _, r := range a.Ranges("steady", 0) {
		require.EqualValues(t, 10, r.Steps[0].Position.Offset)
	}
	// It goes on as if nothing had happened, then as a member that holds all that it had.
	f := &krframe.Commit{Ranges: []keyrange.CommitRange{{Range: keyrange.Whole(), Lease: lease, Position: at(99), Release: true}}}
	code, _, err := silent.Commit(silent.c, "steady", 0, f)
	require.NoError(t, err)
	require.Equal(t, kerr.UnknownMemberID.Code, code)
	silent.ID = ""
	require.NoError(t, silent.Join(silent.c))
	code, refused, err := silent.Commit(silent.c, "steady", 0, f)
	require.NoError(t, err)
	require.Equal(t, kerr.RebalanceInProgress.Code, code)
	require.Equal(t, []krframe.RefusedRange{{Index: 0, Code: kerr.IllegalGeneration.Code}}, refused)
	require.EqualValues(t, 10, committed(t, d.Bootstrap, "g", "steady", 0))
	d.stop(t)
}
