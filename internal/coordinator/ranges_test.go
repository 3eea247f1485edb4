package coordinator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
	clients "github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// ranger is a range member of the topic orders.
type ranger struct {
	*clients.RangeMember
	w *world
}

func (w *world) ranger(name, worker string) *ranger {
	return &ranger{clients.NewRangeMember(name, orders.Name, worker), w}
}

// join joins and returns the answer to come of the sync.
func (r *ranger) join() reply {
	r.w.t.Helper()
	for {
		resp := get[*kmsg.JoinGroupResponse](r.w.t, r.w.send(r.JoinRequest(), 9))
		r.ID = resp.MemberID
		if resp.ErrorCode == int16(image.MemberIDRequired) {
			continue
		}
		require.Zero(r.w.t, resp.ErrorCode)
		require.Equal(r.w.t, "(coordinator)", resp.LeaderID)
		require.Equal(r.w.t, krframe.ProtocolName, *resp.Protocol)
		require.Empty(r.w.t, resp.Members)
		r.Generation = resp.Generation
		return r.w.send(&kmsg.SyncGroupRequest{
			Group: r.Group, MemberID: r.ID, Generation: r.Generation, ProtocolType: new("consumer"), Protocol: new(krframe.ProtocolName),
		}, 5)
	}
}

// take applies the answer to a sync.
func (r *ranger) take(from reply) {
	r.w.t.Helper()
	resp := get[*kmsg.SyncGroupResponse](r.w.t, from)
	require.Zero(r.w.t, resp.ErrorCode)
	var a kmsg.ConsumerMemberAssignment
	require.NoError(r.w.t, a.ReadFrom(resp.MemberAssignment))
	f, err := krframe.ParseAssignment(a.UserData)
	require.NoError(r.w.t, err)
	r.Assignment = *f
}

// starts are the offsets at which the member begins, by partition.
func (r *ranger) starts() map[int32]int64 {
	out := make(map[int32]int64)
	for _, t := range r.Assignment.Topics {
		for _, p := range t.Partitions {
			require.Len(r.w.t, p.Ranges, 1)
			out[p.Partition] = p.Ranges[0].Steps[0].Position.Offset
		}
	}
	return out
}

// commit commits all of one partition.
func (r *ranger) commit(partition int32, offset int64) (code int16, refused []krframe.RefusedRange) {
	r.w.t.Helper()
	f := new(krframe.Commit)
	for _, h := range r.Ranges(orders.Name, partition) {
		f.Ranges = append(f.Ranges, keyrange.CommitRange{Range: h.Range, Lease: h.Lease, Position: keyrange.Position{Offset: offset, LeaderEpoch: -1}})
	}
	return r.commitFrame(partition, krframe.AppendCommit(nil, f))
}

func (r *ranger) commitFrame(partition int32, frame []byte) (code int16, refused []krframe.RefusedRange) {
	r.w.t.Helper()
	req := r.CommitRequest(orders.Name, partition, new(krframe.Commit))
	req.Topics[0].Partitions[0].UnknownTags.Set(krframe.Tag, frame)
	p := get[*kmsg.OffsetCommitResponse](r.w.t, r.w.send(req, 8)).Topics[0].Partitions[0]
	p.UnknownTags.Each(func(_ uint32, b []byte) {
		f, err := krframe.ParseCommitResult(b)
		require.NoError(r.w.t, err)
		refused = f.Refused
	})
	return p.ErrorCode, refused
}

// TestStartOffsetsAreAskedOnce: where Kafka's logs end when the first member joins is where everybody begins.
func TestStartOffsetsAreAskedOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10, 1: 11, 2: 12, 3: 13, 4: 14, 5: 15} })
		a := w.ranger("g", "a")
		a.Reset = keyrange.ResetLatest
		a.take(a.join())
		require.Equal(t, map[int32]int64{0: 10, 1: 11, 2: 12, 3: 13, 4: 14, 5: 15}, a.starts())
		synctest.Wait()
		w.kafka.questions()
		w.kafka.set(func() { clear(w.kafka.ends) })
		b := w.ranger("g", "b")
		b.Reset = keyrange.ResetLatest
		b.take(b.join())
		synctest.Wait()
		require.Empty(t, w.kafka.questions())
	})
}

// TestStartOffsetsThatKafkaDoesNotTell: the sync waits a moment, is answered with nothing, and the member is told when they
// are known.
func TestStartOffsetsThatKafkaDoesNotTell(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		w.kafka.set(func() {
			for p := range int32(6) {
				w.kafka.fails[p] = true
			}
		})
		a := w.ranger("g", "a")
		sync := a.join()
		synctest.Wait()
		require.NotEmpty(t, w.kafka.questions())
		unanswered(t, sync)
		w.clock.advance(3 * time.Second)
		a.take(sync)
		require.Empty(t, a.starts())
		w.kafka.set(func() { clear(w.kafka.fails) })
		heartbeat := func() int16 {
			return get[*kmsg.HeartbeatResponse](t, w.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: a.ID, Generation: a.Generation}, 4)).ErrorCode
		}
		bubble.Await(t, "a rebalance", func() bool {
			w.clock.advance(500 * time.Millisecond) // it asks again, ever less often
			return heartbeat() == 27
		})
		a.take(a.join())
		require.Len(t, a.starts(), 6)
	})
}

// TestRangesAreJudgedByTheEndOfTheLog, and each alone.
func TestRangesAreJudgedByTheEndOfTheLog(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		a := w.ranger("g", "a")
		a.take(a.join())
		synctest.Wait()
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10, 1: 20} })
		code, refused := a.commit(0, 10)
		require.Zero(t, code)
		require.Empty(t, refused)
		code, refused = a.commit(0, 11)
		require.EqualValues(t, image.OffsetOutOfRange, code)
		require.Equal(t, []krframe.RefusedRange{{Index: 0, Code: int16(image.OffsetOutOfRange)}}, refused)
		w.kafka.set(func() { w.kafka.fails[1] = true })
		code, refused = a.commit(1, 20)
		require.EqualValues(t, image.CoordinatorLoadInProgress, code)
		require.Len(t, refused, 1)
		w.kafka.set(func() { w.kafka.fails[1] = false })
		w.clock.advance(resolver.LogEndBackoff)
		code, _ = a.commit(1, 20)
		require.Zero(t, code)

		held := a.Ranges(orders.Name, 2)[0]
		half := keyrange.Range{Lo: held.Range.Lo, Hi: held.Range.Lo + (held.Range.Hi-held.Range.Lo)/2}
		rest := keyrange.Range{Lo: half.Hi + 1, Hi: held.Range.Hi}
		w.kafka.set(func() { w.kafka.ends[2] = 30 })
		code, refused = a.commitFrame(2, krframe.AppendCommit(nil, &krframe.Commit{Ranges: []keyrange.CommitRange{
			{Range: half, Lease: held.Lease, Position: keyrange.Position{Offset: 25, LeaderEpoch: -1}},
			{Range: rest, Lease: held.Lease + 1, Position: keyrange.Position{Offset: 30, LeaderEpoch: -1}},
		}}))
		require.EqualValues(t, image.RebalanceInProgress, code)
		require.Len(t, refused, 1)
		require.EqualValues(t, 1, refused[0].Index)
		progress := w.progress("g", 2)
		require.Equal(t, []keyrange.Step{
			{Lo: 0, Position: keyrange.Position{Offset: 25, LeaderEpoch: -1}}, {Lo: rest.Lo, Position: progress.Steps[1].Position},
		}, progress.Steps)
		require.Zero(t, progress.Steps[1].Position.Offset)
		require.Equal(t, []krframe.WorkerProgress{{ID: "a", MemberID: a.ID, Offset: 0}}, progress.Workers)
		require.Len(t, progress.Ranges, 1)

		families, err := w.reg.Gather()
		require.NoError(t, err)
		counted := make(map[string]float64)
		for _, f := range families {
			if f.GetName() == "coordinatord_refused_ranges_total" {
				for _, m := range f.GetMetric() {
					counted[m.GetLabel()[0].GetValue()] = m.GetCounter().GetValue()
				}
			}
		}
		require.InDelta(t, 1, counted["1"], 0)
		require.InDelta(t, 1, counted["14"], 0)
		require.InDelta(t, 1, counted[fmt.Sprint(refused[0].Code)], 0)
	})
}

// progress asks how far a partition is.
func (w *world) progress(name string, partition int32) *krframe.Progress {
	w.t.Helper()
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: name, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", Partitions: []int32{partition}}}},
	}}
	req.Groups[0].UnknownTags.Set(krframe.Tag, krframe.AppendProgressRequest(nil, new(krframe.ProgressRequest)))
	p := get[*kmsg.OffsetFetchResponse](w.t, w.send(req, 8)).Groups[0].Topics[0].Partitions[0]
	var out *krframe.Progress
	p.UnknownTags.Each(func(_ uint32, b []byte) {
		var err error
		out, err = krframe.ParseProgress(b)
		require.NoError(w.t, err)
	})
	require.NotNil(w.t, out)
	return out
}

// TestBadFrames: each is refused where it stands, with one line that has the reason, and the rest goes through.
func TestBadFrames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		a := w.ranger("g", "a")
		a.take(a.join())
		synctest.Wait()
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10, 1: 10} })

		req := a.CommitRequest(orders.Name, 0, new(krframe.Commit))
		second := a.CommitRequest(orders.Name, 1, &krframe.Commit{Ranges: []keyrange.CommitRange{
			{Range: a.Ranges(orders.Name, 1)[0].Range, Lease: a.Ranges(orders.Name, 1)[0].Lease, Position: keyrange.Position{Offset: 9, LeaderEpoch: -1}},
		}})
		req.Topics[0].Partitions[0].UnknownTags.Set(krframe.Tag, []byte{0x4b, 0x52, 9})
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, second.Topics[0].Partitions...)
		resp := get[*kmsg.OffsetCommitResponse](t, w.send(req, 8))
		require.EqualValues(t, image.InvalidRequest, resp.Topics[0].Partitions[0].ErrorCode)
		require.Zero(t, resp.Topics[0].Partitions[1].ErrorCode)

		join := w.ranger("g", "b").JoinRequest()
		meta := kmsg.NewConsumerMemberMetadata()
		meta.Topics, meta.UserData = []string{"orders"}, []byte("no frame")
		join.Protocols[0].Metadata = meta.AppendTo(nil)
		require.EqualValues(t, image.InconsistentGroupProtocol, get[*kmsg.JoinGroupResponse](t, w.send(join, 3)).ErrorCode)

		fetch := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}, {Group: "other"}}}
		fetch.Groups[0].UnknownTags.Set(krframe.Tag, []byte{1})
		got := get[*kmsg.OffsetFetchResponse](t, w.send(fetch, 8))
		require.EqualValues(t, image.InvalidRequest, got.Groups[0].ErrorCode)
		require.Zero(t, got.Groups[1].ErrorCode)

		// A frame that comes to a classic group is refused as well, and one in a plain client's metadata is its own business.
		id, generation := w.member("plain")
		framed := a.CommitRequest(orders.Name, 0, new(krframe.Commit))
		framed.Group, framed.MemberID, framed.Generation = "plain", id, generation
		require.EqualValues(t, image.InvalidRequest, commitCode(t, w.send(framed, 8)))
		text := commitRequest("plain", id, generation, "orders", 0, 5)
		text.Topics[0].Partitions[0].Metadata = new("KR1:whatever")
		require.Zero(t, commitCode(t, w.send(text, 7)))
		synctest.Wait()

		lines := w.lines.FilterMessage(string(event.RequestRefused)).All()
		require.Len(t, lines, 4)
		for i, want := range []struct{ group, reason string }{
			{"g", "version"}, {"g", "magic"}, {"g", "ends within"}, {"plain", "not a range group"},
		} {
			require.Contains(t, lines[i].ContextMap()["reason"], want.reason)
			require.Equal(t, want.group, lines[i].ContextMap()["group"])
		}
	})
}

// TestRangeMembersOutliveALeader: another term finds them in the image, with their leases and a full session.
func TestRangeMembersOutliveALeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10} })
		a := w.ranger("g", "a")
		a.take(a.join())
		code, _ := a.commit(0, 7)
		require.Zero(t, code)
		w.loop.Resign(2)
		code, _ = a.commit(0, 8)
		require.EqualValues(t, image.CoordinatorLoadInProgress, code)
		w.loop.Lead(2)
		require.Zero(t, get[*kmsg.HeartbeatResponse](t, w.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: a.ID, Generation: a.Generation}, 4)).ErrorCode)
		code, _ = a.commit(0, 9)
		require.Zero(t, code)
		d, ok, err := w.loop.Group(t.Context(), "g")
		require.NoError(t, err)
		require.True(t, ok)
		require.EqualValues(t, 9, d.Shared.Partitions[0].Low.Offset)
		held := d.Members[0].Shared.Topics
		require.Len(t, held, 1)
		require.Equal(t, "orders", held[0].Topic)
		require.Len(t, held[0].Partitions, 6)
		for i, p := range held[0].Partitions {
			require.EqualValues(t, i, p.Partition)
		}
	})
}

// TestRangeMemberSubscribesToWhatIsCreatedLater: it is told as soon as the topic is there.
func TestRangeMemberSubscribesToWhatIsCreatedLater(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		a := w.ranger("g", "a")
		a.Topics = []string{"later"}
		a.take(a.join())
		require.Empty(t, a.starts())
		w.topics.set(func() { w.topics.kafka["later"] = Topic{Name: "later", ID: image.TopicID{8}, Partitions: 2} })
		w.round(5 * time.Second)
		bubble.Await(t, "a rebalance", func() bool { // the start offsets are requested first
			return get[*kmsg.HeartbeatResponse](t, w.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: a.ID, Generation: a.Generation}, 4)).ErrorCode == 27
		})
		a.take(a.join())
		require.Len(t, a.starts(), 2)
	})
}

// TestReplicasAgreeOnRangeGroups: a follower decodes what the leader applied without decoding.
func TestReplicasAgreeOnRangeGroups(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader := newWorld(t).lead()
		leader.kafka.set(func() { leader.kafka.ends = map[int32]int64{0: 100, 1: 100} })
		a := leader.ranger("g", "a")
		a.take(a.join())
		for i := range int64(10) {
			code, _ := a.commit(int32(i%2), 10*i)
			require.Zero(t, code)
		}
		b := leader.ranger("g", "b")
		b.take(b.join())
		a.take(a.join())
		synctest.Wait()
		follower := newWorld(t)
		for i := range leader.log.history {
			follower.loop.Apply(Batch{Index: uint64(i + 1), Commands: leader.log.history[i : i+1]})
		}
		want, got := copyOf{}, copyOf{}
		require.Equal(t, leader.log.index, want.collect(leader.loop))
		require.Equal(t, leader.log.index, got.collect(follower.loop))
		require.Equal(t, want, got)
		require.Equal(t, leader.loop.core.m.Hash(), follower.loop.core.m.Hash())

		loaded := newWorld(t)
		require.NoError(t, loaded.loop.Load(leader.log.index, want.next()))
		require.Equal(t, leader.loop.core.m.Hash(), loaded.loop.core.m.Hash())
	})
}
