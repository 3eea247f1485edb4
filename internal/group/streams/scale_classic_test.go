package streams_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// classicThread is a cooperative member of Kafka Streams under the classic protocol.
type classicThread struct {
	w                  *world
	name, id, assignor string
	instance           *string
	topics             []string
	owned              []int32 // of t
	generation         int32
	version, joins     byte
	errorCode          byte
	assignment         []byte
}

func (w *world) classic(name string) *classicThread {
	return &classicThread{w: w, name: name, assignor: "stream", topics: []string{"t"}, version: 11}
}

func (c *classicThread) join() event.ReqID {
	c.joins++
	data := [41]byte{3: c.version, 7: 11, 32: c.joins, 36: c.errorCode}
	m := kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: c.topics, UserData: data[:], OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: c.owned}},
	}
	j := event.Join{
		Req: c.w.Request(c.name), Version: 3, Group: "g", MemberID: c.id, InstanceID: c.instance, FreshID: c.name, Client: inScope,
		SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", Protocols: []image.Protocol{{Name: c.assignor, Metadata: m.AppendTo(nil)}},
	}
	c.w.Step(j)
	c.w.Advance(0)
	return j.Req
}

func (c *classicThread) joined(req event.ReqID) event.JoinResult {
	c.w.t.Helper()
	require.Contains(c.w.t, c.w.replies, req)
	r := c.w.replies[req].(event.JoinResult)
	if r.Code == image.None {
		c.id, c.generation = r.MemberID, r.Generation
	}
	return r
}

// sync assigns partitions of t to the member itself, if it leads.
func (c *classicThread) sync(partitions ...int32) image.Code {
	c.w.t.Helper()
	return c.syncWith(consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: partitions}}), partitions)
}

func (c *classicThread) syncWith(assignment []byte, partitions []int32) image.Code {
	c.w.t.Helper()
	own := image.Assignment{MemberID: c.id, Bytes: assignment}
	r := ask[event.SyncResult](c.w, func(req event.ReqID) event.Event {
		return event.Sync{Req: req, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation, Assignments: []image.Assignment{own}}
	})
	if r.Code == image.None {
		c.owned, c.assignment = partitions, r.Assignment
	}
	return r.Code
}

func (c *classicThread) beat(want image.Code) {
	c.w.t.Helper()
	require.Equal(c.w.t, want, ask[event.HeartbeatResult](c.w, func(req event.ReqID) event.Event {
		return event.Heartbeat{Req: req, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation}
	}).Code)
}

func (c *classicThread) lead(partitions ...int32) {
	c.w.t.Helper()
	require.NotEmpty(c.w.t, c.joined(c.join()).Members)
	require.Equal(c.w.t, image.None, c.sync(partitions...))
}

// paused demands that a join leads to a paused assignment.
func (c *classicThread) paused(join event.ReqID) {
	c.w.t.Helper()
	r := c.joined(join)
	require.NotEqual(c.w.t, r.MemberID, r.Leader)
	require.Equal(c.w.t, image.None, c.sync())
	require.True(c.w.t, consumerproto.IsPaused(c.assignment))
}

// drain pauses the only member.
func (c *classicThread) drain() {
	c.w.t.Helper()
	c.beat(image.RebalanceInProgress)
	c.paused(c.join())
	c.paused(c.join())
}

func TestAClassicScalingPausesAndResumes(t *testing.T) {
	w := newWorld(t)
	a, b := w.classic("a"), w.classic("b")
	a.lead(0, 1)
	require.NoError(t, w.Leader.CheckScale(w.record()))
	w.enter(scale.Draining)
	a.beat(image.RebalanceInProgress)
	waiting := b.join()
	a.paused(a.join())
	b.paused(waiting)
	w.Failover(false)
	require.Contains(t, w.status().Undrained, a.id)
	require.Equal(t, image.None, w.commit(a.id, a.generation, 0, 1), "while it revokes")
	a.paused(a.join())
	w.enter(scale.Cut)
	for range 20 {
		w.Advance(30 * time.Second)
		a.beat(image.None)
		b.beat(image.None)
	}
	w.finish()
	w.Failover(false)
	require.Equal(t, image.IllegalGeneration, w.commit(a.id, a.generation, 0), "from before the switch")
	b.beat(image.RebalanceInProgress)
	b.join()
	subscription, err := consumerproto.ReadSubscription(a.joined(a.join()).Members[0].Metadata, 0)
	require.NoError(t, err)
	require.Equal(t, []string{"t", "(member of) g"}, subscription.Topics, "the leader has to read Metadata")
	require.Equal(t, image.RebalanceInProgress, a.sync(0, 1), "the counts of before the scaling")
	b.join()
	a.lead(0, 1, 2, 3)
	require.Equal(t, image.None, w.commit(a.id, a.generation, 3))

	shown, _ := consumerproto.ReadAssignment(ask[event.DescribeResult](w, func(req event.ReqID) event.Event {
		return event.Describe{Req: req, Groups: []string{"g"}, Client: image.Client{ID: "tool"}}
	}).Groups[0].Members[0].Assignment)
	require.Equal(t, []int32{0, 1}, shown[0].Partitions)
	b.join()
	a.lead(0, 1) // the others are on their way to b
}

// Error codes in an assignment of Kafka Streams.
const missingSources, otherError = 1, 3

// report joins, and assigns an error.
func (c *classicThread) report(code byte) image.Code {
	c.w.t.Helper()
	c.joined(c.join())
	data := [40]byte{3: 11, 7: 11, 31: code}
	return c.syncWith((&kmsg.ConsumerMemberAssignment{Version: 3, UserData: data[:]}).AppendTo(nil), nil)
}

func TestAScaledLeaderWithoutMetadataAssignsAgain(t *testing.T) {
	w := newWorld(t)
	a := w.classic("a")
	require.Equal(t, image.None, a.report(missingSources), "before the scaling")
	a.lead(0, 1)
	w.enter(scale.Draining)
	a.drain()
	w.enter(scale.Cut)
	w.finish()
	a.beat(image.RebalanceInProgress)
	require.Equal(t, image.RebalanceInProgress, a.report(missingSources))
	a.lead(0, 1, 2, 3)

	w.Advance(20 * time.Second)
	require.Equal(t, image.RebalanceInProgress, a.report(missingSources), "in a later rebalance")
	w.Advance(1200 * time.Millisecond)
	require.Equal(t, image.RebalanceInProgress, a.report(missingSources), "within the client's backoff")
	w.Advance(10800 * time.Millisecond)
	require.Equal(t, image.RebalanceInProgress, a.report(missingSources), "within a backoff of 10 s and a fifth")
	w.Advance(3 * time.Second)
	require.Equal(t, image.None, a.report(missingSources), "the topic is missing indeed")
	require.Equal(t, image.None, a.report(otherError))
}

func TestAnInterruptedGraceForMissingSourcesBeginsAgain(t *testing.T) {
	for name, interrupt := range map[string]func(*world, *classicThread){
		"empty group": func(w *world, a *classicThread) {
			require.Equal(w.t, image.None, w.leaveClassic(a.id))
			a.id = ""
		},
		"paused group": func(w *world, a *classicThread) {
			w.enter(scale.Draining)
			a.drain()
			w.enter(scale.Open)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := scaledWorld(t)
			a := w.classic("a")
			require.Equal(t, image.RebalanceInProgress, a.report(missingSources))
			interrupt(w, a)
			w.Advance(20 * time.Second)
			require.Equal(t, image.RebalanceInProgress, a.report(missingSources), "after the interruption")
		})
	}
}

func TestAClassicScalingStopsAnAssignmentUnderWayAndCanBeAbandoned(t *testing.T) {
	w := newWorld(t)
	a := w.classic("a")
	a.joined(a.join())
	w.enter(scale.Draining)
	require.NotEmpty(t, w.status().Undrained)
	require.Equal(t, image.RebalanceInProgress, a.sync(0, 1))
	a.paused(a.join())
	w.enter(scale.Open, scale.None)
	w.Failover(false)
	a.beat(image.RebalanceInProgress)
	a.lead(0, 1)
}

func TestAnEagerMemberIsDrainedOnlyAfterItsPausedAssignment(t *testing.T) {
	w := newWorld(t)
	a := w.classic("a")
	a.lead(0, 1)
	w.enter(scale.Draining)
	a.beat(image.RebalanceInProgress)
	a.owned = nil
	a.joined(a.join())
	a.beat(image.None)
	require.Equal(t, image.None, a.sync())
	require.Contains(t, w.status().Undrained, a.id, "the response may be lost")
	a.beat(image.None)
	require.Empty(t, w.status().Undrained)
}

func TestAStaticMemberRestartsDuringAClassicScaling(t *testing.T) {
	w := newWorld(t)
	restart := func(name string) *classicThread {
		c := w.classic(name)
		c.instance = new("i")
		return c
	}
	restart("a").lead(0, 1)
	w.enter(scale.Draining)
	for _, c := range []*classicThread{restart("b"), restart("c")} {
		c.paused(c.join())
		c.beat(image.None) // its join looks like that of an eager member
	}
	old := restart("old")
	old.version = 10
	require.Equal(t, image.CoordinatorLoadInProgress, old.joined(old.join()).Code)
	w.finish()
	old.lead(0, 1, 2, 3)
}

func TestAShutdownRequestReachesAllMembersDuringAClassicScaling(t *testing.T) {
	w := newWorld(t)
	w.enter(scale.Draining)
	a, b := w.classic("a"), w.classic("b")
	a.paused(a.join())
	b.errorCode = 4
	b.join()
	a.paused(a.join())
	require.Equal(t, consumerproto.StreamsSubscription{Shutdown: true}.PausedAssignment(consumerproto.StreamsHosts{}), a.assignment)
}

func TestANewSourceOfAScaledClassicApplicationGetsItsFactorFirst(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	a := w.classic("a")
	a.topics = []string{"t", "u", "g-new-repartition"}
	a.paused(a.join())
	require.Equal(t, []scale.Input{{Topic: "u", ID: image.TopicID{15: 3}, Partitions: 2}}, w.status().Unlisted)
	w.listInputs()
	a.beat(image.RebalanceInProgress)
	a.lead(0, 1, 2, 3)

	next := w.record()
	next.Inputs = append([]scale.Input{{Topic: "g-new-repartition", Partitions: 4}}, next.Inputs...)
	require.ErrorContains(t, w.Leader.CheckScale(next), "a partition for each task")
	next.Inputs[0].Base = 2
	require.NoError(t, w.Leader.CheckScale(next))
}

func TestAClassicScalingNoticesMembersThatAreStillJoining(t *testing.T) {
	w := newWorld(t)
	a, old := w.classic("a"), w.classic("old")
	a.lead(0, 1)
	old.version = 10
	waiting := old.join()
	require.ErrorContains(t, w.Leader.CheckScale(w.record()), "version 11")
	w.enter(scale.Draining)
	a.drain()
	require.Equal(t, image.UnknownMemberID, old.joined(waiting).Code, "it could not read a paused assignment")
}

// leadWithKept assigns four tasks of t in sub-topology 0, and two of another topic in the given one.
func (c *classicThread) leadWithKept(topic string, id int32) image.Code {
	c.w.t.Helper()
	require.NotEmpty(c.w.t, c.joined(c.join()).Members)
	tasks := [][]int32{{0, 0, 0, 0, 1, 0, 0, 2, 0, 0, 3, 0}, {id, 0, 0, id, 1, 0}}
	if topic < "t" {
		slices.Reverse(tasks)
	}
	data, err := binary.Append(nil, binary.BigEndian, slices.Concat([]int32{11, 11, 6}, tasks[0], tasks[1]))
	require.NoError(c.w.t, err)
	all := kmsg.ConsumerMemberAssignment{UserData: data, Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: topic, Partitions: []int32{0, 1}}, {Topic: "t", Partitions: []int32{0, 1, 2, 3}},
	}}
	own := []image.Assignment{{MemberID: c.id, Bytes: all.AppendTo(nil)}}
	return ask[event.SyncResult](c.w, func(req event.ReqID) event.Event {
		return event.Sync{Req: req, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation, Assignments: own}
	}).Code
}

func TestAClassicReleaseThatMergesKeptAndScaledInputsWaitsForItsRollback(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	app := w.record()
	app.Inputs = append(app.Inputs, scale.Input{Topic: "u", ID: image.TopicID{15: 3}, Partitions: 2, Kept: 1})
	require.True(t, w.store(app, scale.Open))
	merging, former := w.classic("a"), w.classic("b")
	merging.instance, former.instance = new("i"), new("i")
	refused := func() {
		require.Equal(t, image.RebalanceInProgress, merging.leadWithKept("u", 0))
		merging.paused(merging.join())
		merging.beat(image.None)
		require.Contains(t, w.status().Withheld, "reads t with 4 tasks and u with 2 in one sub-topology")
	}
	refused()
	w.Failover(false)
	merging.beat(image.RebalanceInProgress)
	refused()
	former.joined(former.join())
	former.beat(image.RebalanceInProgress)
	require.Equal(t, image.None, former.leadWithKept("u", 1))
	require.Empty(t, w.status().Withheld)
}

func TestAClassicReleaseMayNotMergeARepartitionedKeptInputWithAScaledOne(t *testing.T) {
	for subtopology, want := range []image.Code{image.RebalanceInProgress, image.None} {
		w := scaledWorld(t)
		w.topic("u", 3, 2)
		app := w.record()
		app.Inputs = append(app.Inputs, scale.Input{Topic: "u", ID: image.TopicID{15: 3}, Partitions: 2, Kept: 1})
		require.True(t, w.store(app, scale.Open))
		require.Equal(t, want, w.classic("a").leadWithKept("g-new-repartition", int32(subtopology)))
		if want != image.None {
			require.Contains(t, w.status().Withheld, "reads g-new-repartition with 2 tasks and t with 4 in one sub-topology")
		}
	}
}
