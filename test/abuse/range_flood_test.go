package abuse

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// TestGiantSubscriptions: a member that changes its mind about 100,000 topics, which nobody has, holds up nobody.
func TestGiantSubscriptions(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	w := newWorker(t, d.Bootstrap, "g", "steady", "a")
	for round := range 2 {
		w.Topics = append(many(99_999, func(i int) string { return fmt.Sprintf("unknown-%d-%d", round, i) }), "steady")
		require.NoError(t, w.Join(w.c))
		require.Equal(t, slots, w.Slots("steady", 7))
	}
	w.Topics = append(w.Topics, "one", "too many")
	require.ErrorContains(t, w.Join(w.c), kerr.InconsistentGroupProtocol.Message)
	s.undisturbed(t)
	d.stop(t)
}

// TestManyRangesAndPartitions: commits of hundreds of thousands of ranges, good, foreign and unreadable ones, of one partition
// again and again; each is answered, the log does not grow with them, and nobody waits long.
func TestManyRangesAndPartitions(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	w := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	lease := w.Ranges("steady", 0)[0].Lease
	f := new(krframe.Commit)
	for i := range uint32(krframe.MaxRanges) {
		f.Ranges = append(f.Ranges, keyrange.CommitRange{Range: keyrange.Range{Lo: 2 * i, Hi: 2 * i}, Lease: lease, Position: at(int64(i % 97))})
	}
	again := func(req *kmsg.OffsetCommitRequest, n int) *kmsg.OffsetCommitRequest {
		ps := &req.Topics[0].Partitions
		for range n - 1 {
			*ps = append(*ps, (*ps)[0])
		}
		return req
	}
	from := len(d.node.Log.String())
	code, refused := w.commitOf(again(w.CommitRequest("steady", 0, f), 100))
	require.Zero(t, code)
	require.Empty(t, refused)
	d.logs(t, from, "request refused", "there are more than", strconv.Itoa(100-krframe.MaxCommitRanges/krframe.MaxRanges))
	for i := range f.Ranges {
		f.Ranges[i].Lease, f.Ranges[i].Release = lease+1000, true
	}
	from = len(d.node.Log.String())
	code, refused = w.commitOf(again(w.CommitRequest("steady", 0, f), 100))
	require.Equal(t, kerr.RebalanceInProgress.Code, code)
	require.Len(t, refused, krframe.MaxRanges)
	d.logs(t, from, "request refused", "there are more than")
	from = len(d.node.Log.String())
	junk := w.CommitRequest("steady", 0, new(krframe.Commit))
	junk.Topics[0].Partitions[0].UnknownTags.Set(krframe.Tag, []byte("junk"))
	code, _ = w.commitOf(again(junk, 50_000))
	require.Equal(t, kerr.InvalidRequest.Code, code)
	d.logs(t, from, "request refused", "magic", "50000")
	require.Equal(t, 1, strings.Count(d.node.Log.String()[from:], "request refused"), "%s", d.node.Log.String()[from:])
	s.undisturbed(t)
	d.stop(t)
}

// TestReleaseOfDust: a member that gives back every other slot, thousands of them, keeps what it is not rid of, and has all
// again afterwards.
func TestReleaseOfDust(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	w := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	lease := w.Ranges("steady", 0)[0].Lease
	for round := range uint32(10) {
		f := new(krframe.Commit)
		for i := range uint32(krframe.MaxRanges) {
			slot := round<<20 + 10*i
			f.Ranges = append(f.Ranges, keyrange.CommitRange{
				Range: keyrange.Range{Lo: slot, Hi: slot}, Lease: lease, Release: true, Position: at(10),
			})
		}
		code, _, err := w.Commit(w.c, "steady", 0, f)
		require.NoError(t, err)
		require.Contains(t, []int16{0, kerr.RebalanceInProgress.Code}, code)
	}
	settle(t, "steady", 0, 10, w)
	require.Less(t, len(w.Ranges("steady", 0)), krframe.MaxRanges)
	require.NoError(t, w.Join(w.c))
	require.Equal(t, slots, w.Slots("steady", 0))
	require.Len(t, w.Ranges("steady", 0), 1)
	s.undisturbed(t)
	d.stop(t)
}

// TestThousandMembers: a thousand members of one worker each come at once, and go at once.
func TestThousandMembers(t *testing.T) {
	t.Parallel()
	d := startDevWith(t, "steady:8,wide:100", "--group.keyrange.rebalance.pause.ms", "50")
	s := startSteady(t, d.Bootstrap)
	members := make([]*worker, 1000)
	for i := range members {
		members[i] = newWorker(t, d.Bootstrap, "g", "wide", fmt.Sprint("w", i))
	}
	each := func(f func(w *worker) error) {
		var wg sync.WaitGroup
		errs := make([]error, len(members))
		for i, w := range members {
			wg.Go(func() { errs[i] = f(w) })
		}
		wg.Wait()
		for i := range errs {
			require.NoError(t, errs[i])
		}
	}
	each(func(w *worker) error { return w.Join(w.c) })
	held := func() (n uint64) {
		for p := range int32(100) {
			for _, w := range members {
				n += w.Slots("wide", p)
			}
		}
		return n
	}
	lab.Await(t, func(a *lab.Attempt) {
		each(func(w *worker) error {
			code, err := w.Heartbeat(w.c)
			if err != nil || code == 0 {
				return err
			}
			if err := w.Join(w.c); err != nil {
				return err
			}
			for p := range int32(100) {
				if err := w.CommitAll(w.c, "wide", p, 0); err != nil {
					return err
				}
			}
			return nil
		})
		require.Equal(a, 100*slots, held())
		with := 0
		for _, w := range members {
			for p := range int32(100) {
				if w.Slots("wide", p) > 0 {
					with++
					break
				}
			}
		}
		require.Greater(a, with, 500, "members that have something")
	})
	each(func(w *worker) error { return w.Leave(w.c) })
	require.Equal(t, "Empty", d.describe(t, "g").State)
	s.undisturbed(t)
	d.stop(t)
}

// liveHeap is what the daemon's heap holds after a collection, in bytes.
func (g *target) liveHeap(t *testing.T) float64 {
	t.Helper()
	resp, err := http.Get("http://" + g.node.HTTP + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	var b bytes.Buffer
	_, err = b.ReadFrom(resp.Body)
	require.NoError(t, err)
	for line := range strings.Lines(b.String()) {
		var v float64
		if n, _ := fmt.Sscanf(line, "go_gc_heap_live_bytes %g", &v); n == 1 {
			return v
		}
		if n, _ := fmt.Sscanf(line, "go_memstats_heap_alloc_bytes %g", &v); n == 1 {
			return v
		}
	}
	t.Fatal("no metric of the heap")
	return 0
}

// TestConversionLoop: range members and plain ones come and go by turns, so that the group becomes a range group and a classic
// one again and again; no offset goes back, and nothing of it stays in memory.
func TestConversionLoop(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "10")
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 1000)
	c := connect(t, d.Bootstrap)
	var early float64
	rounds := 300 * *scale
	for i := range rounds {
		offset := int64(i * 1000 / rounds)
		w := newWorker(t, d.Bootstrap, "g", "steady", "a", "b")
		require.NoError(t, w.Join(w.c))
		// The plain member reads another topic, so the guard member may have to get this one back first.
		lab.Await(t, func(a *lab.Attempt) {
			if len(w.Ranges("steady", 0)) == 0 {
				w.beat(offset)
			}
			require.NotEmpty(a, w.Ranges("steady", 0))
		})
		for _, r := range w.Ranges("steady", 0) {
			for _, st := range r.Steps {
				require.GreaterOrEqual(t, st.Position.Offset, max(0, offset-1000/int64(rounds)-1), "round %d", i)
			}
		}
		require.NoError(t, w.CommitAll(w.c, "steady", 0, offset))
		require.NoError(t, w.Leave(w.c))
		_ = w.c.Close()
		p := load.Member{Group: "g"}
		require.NoError(t, p.JoinAlone(c), "round %d", i)
		require.Equal(t, offset, committed(t, d.Bootstrap, "g", "steady", 0))
		req := kmsg.NewPtrLeaveGroupRequest()
		req.SetVersion(1)
		req.Group, req.MemberID = "g", p.ID
		resp, err := c.Request(req)
		require.NoError(t, err)
		require.Zero(t, resp.(*kmsg.LeaveGroupResponse).ErrorCode)
		if i == rounds/3 {
			early = d.liveHeap(t)
		}
	}
	late := d.liveHeap(t)
	t.Logf("heap: %.1f MiB after a third, %.1f MiB in the end", early/(1<<20), late/(1<<20))
	require.Less(t, late-early, float64(16<<20))
	s.undisturbed(t)
	d.stop(t)
}

// TestToolsOnRangeGroups: what operators do to groups with Kafka's own requests is refused of a group that is in use, and done
// of one that is not; its members are not disturbed.
func TestToolsOnRangeGroups(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	produceTo(t, d.Bootstrap, "steady", 0, 100)
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.Bootstrap))
	require.NoError(t, err)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	ctx := context.Background()
	w := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	require.NoError(t, w.CommitAll(w.c, "steady", 0, 40))
	lease := w.Ranges("steady", 0)[0].Lease

	_, err = adm.DeleteGroup(ctx, "g")
	require.ErrorIs(t, err, kerr.NonEmptyGroup)
	del, err := adm.DeleteOffsets(ctx, "g", kadm.TopicsSet{"steady": {0: {}}})
	require.NoError(t, err)
	code, _ := del.Lookup("steady", 0)
	require.ErrorIs(t, code, kerr.GroupSubscribedToTopic)
	var o kadm.Offsets
	o.AddOffset("steady", 0, 3, -1)
	require.Error(t, adm.CommitAllOffsets(ctx, "g", o), "a member alone commits")
	require.EqualValues(t, 40, committed(t, d.Bootstrap, "g", "steady", 0))
	got, err := adm.DescribeGroups(ctx, "g")
	require.NoError(t, err)
	require.Len(t, got["g"].Members, 1)
	hb, err := w.Heartbeat(w.c)
	require.NoError(t, err)
	require.Zero(t, hb)

	// With its frontier in several steps the group is left, rewound, and joined again.
	f := &krframe.Commit{Ranges: []keyrange.CommitRange{{Range: keyrange.Range{Lo: 10, Hi: 20}, Lease: lease, Position: at(90)}}}
	pc, refused, err := w.Commit(w.c, "steady", 0, f)
	require.NoError(t, err)
	require.Zero(t, pc, "%v", refused)
	require.NoError(t, w.Leave(w.c))
	require.NoError(t, adm.CommitAllOffsets(ctx, "g", o))
	w.ID, w.Generation = "", 0
	require.NoError(t, w.Join(w.c))
	for _, r := range w.Ranges("steady", 0) {
		for _, st := range r.Steps {
			require.EqualValues(t, 3, st.Position.Offset, "a rewind is of all slots")
		}
	}
	require.NoError(t, w.Leave(w.c))
	del, err = adm.DeleteOffsets(ctx, "g", kadm.TopicsSet{"steady": {0: {}}})
	require.NoError(t, err)
	code, _ = del.Lookup("steady", 0)
	require.NoError(t, code)
	_, err = adm.DeleteGroup(ctx, "g")
	require.NoError(t, err)
	w.ID, w.Generation = "", 0
	require.NoError(t, w.Join(w.c))
	require.Zero(t, w.Ranges("steady", 0)[0].Steps[0].Position.Offset, "a group that is deleted begins anew")
	d.stop(t)
}

// progressOf asks for the Progress frame of a partition.
func progressOf(t *testing.T, addr, group, topic string, partition int32) *krframe.Progress {
	t.Helper()
	c := connect(t, addr)
	defer c.Close()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.SetVersion(8)
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	g.UnknownTags.Set(krframe.Tag, krframe.AppendProgressRequest(nil, &krframe.ProgressRequest{}))
	g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: []int32{partition}}}
	req.Groups = []kmsg.OffsetFetchRequestGroup{g}
	resp, err := c.Request(req)
	require.NoError(t, err)
	var f *krframe.Progress
	resp.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0].UnknownTags.Each(func(_ uint32, b []byte) {
		f, err = krframe.ParseProgress(b)
		require.NoError(t, err)
	})
	require.NotNil(t, f)
	return f
}

// TestKillUnderRangeGroups: kill -9 in the middle of joins, moves and commits: what was acknowledged is there afterwards, no
// slot has two holders, and all go on.
func TestKillUnderRangeGroups(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "20")
	produceTo(t, d.Bootstrap, "steady", 0, 50_000)
	var acked int64
	var members []*worker
	for round := range 5 {
		var wg sync.WaitGroup
		var commits atomic.Int64
		stop := make(chan struct{})
		members = nil
		for i := range 4 {
			members = append(members, newWorker(t, d.Bootstrap, "g", "steady", fmt.Sprintf("w%d", i)))
		}
		progress := make([]map[keyrange.Range]int64, len(members))
		for i, w := range members {
			progress[i] = make(map[keyrange.Range]int64)
			wg.Go(func() {
				offset := int64(round * 1000)
				for {
					select {
					case <-stop:
						return
					default:
					}
					if code, err := w.Heartbeat(w.c); err != nil || code != 0 {
						if w.Join(w.c) != nil {
							return
						}
					}
					offset++
					if w.CommitAll(w.c, "steady", 0, offset) != nil {
						continue
					}
					for _, r := range w.Ranges("steady", 0) {
						progress[i][r.Range] = offset
						commits.Add(1)
					}
				}
			})
		}
		lab.Until(t, func() bool { return committed(t, d.Bootstrap, "g", "steady", 0) >= 0 })
		lab.Until(t, func() bool { return commits.Load() > int64(10<<round) }) // from among the first moves to the steady state
		low := committed(t, d.Bootstrap, "g", "steady", 0)
		d.Kill()
		close(stop)
		wg.Wait()
		acked = max(acked, low)
		d.start(t)
		require.GreaterOrEqual(t, committed(t, d.Bootstrap, "g", "steady", 0), acked, "round %d", round)
		steps := progressOf(t, d.Bootstrap, "g", "steady", 0).Steps
		for _, of := range progress {
			for r, offset := range of {
				for i, st := range steps {
					if st.Lo <= r.Hi && (i+1 == len(steps) || steps[i+1].Lo > r.Lo) {
						require.GreaterOrEqual(t, st.Position.Offset, offset, "round %d: %v", round, r)
					}
				}
			}
		}
	}
	fresh := joinWorker(t, d.Bootstrap, "g", "steady", "w0", "w1", "w2", "w3")
	settle(t, "steady", 0, 50_000, fresh)
	d.stop(t)
}
