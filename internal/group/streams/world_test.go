package streams_test

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// world has the group g, without delays, and the topics t and its changelog c with two partitions each.
type world struct {
	*grouptest.World
	t       *testing.T
	replies map[event.ReqID]event.Result
	notices []event.Notice
	config  *event.StreamsConfig // sent with each heartbeat
	away    bool                 // Kafka confirms nothing
	layouts map[string]string
	counts  map[string]int32 // of Kafka's topics
}

func newWorld(t *testing.T, change ...func(*group.Config)) *world {
	t.Helper()
	w := &world{t: t, replies: make(map[event.ReqID]event.Result), config: new(event.UnsetStreamsConfig()), layouts: make(map[string]string)}
	w.counts = map[string]int32{"u": 0, "v": 0, "r": 0, "d": 0}
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay, cfg.Streams.InitialDelay, cfg.Streams.AssignmentInterval, cfg.Streams.Warmups = 0, 0, 0, 0
	cfg.Assign, cfg.Streams.Layout = assignment.Uniform, func(name string) string { return w.layouts[name] }
	for _, f := range change {
		f(&cfg)
	}
	w.World = grouptest.NewWorld(t, cfg)
	w.OnReply = func(r event.Reply) { w.replies[r.Req] = r.Result }
	w.OnNotices = func(list []event.Notice) { w.notices = append(w.notices, list...) }
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.topic("t", 1, 2)
	w.topic("c", 2, 2)
	t.Cleanup(func() {
		stored := make(grouptest.Copy)
		grouptest.Materialise(w.Replica, stored)
		require.Equal(t, w.Leader.Hash(), grouptest.Rebuilt(stored, cfg).Hash(), "a restart restores the image")
	})
	return w
}

func (w *world) topic(name string, id byte, partitions int32) {
	w.counts[name] = partitions
	w.Step(event.TopicSeen{Name: name, ID: image.TopicID{15: id}, Partitions: partitions})
}

func (w *world) noticed(kind event.NoticeKind) (reasons []string) {
	for _, n := range w.notices {
		if n.Kind == kind {
			reasons = append(reasons, n.Reason)
		}
	}
	return reasons
}

// ask sends a request and returns its response, which must not be delayed.
func ask[R event.Result](w *world, request func(event.ReqID) event.Event) R {
	w.t.Helper()
	req := w.Request("request")
	w.Step(request(req))
	require.Contains(w.t, w.replies, req)
	return w.replies[req].(R)
}

func (w *world) describe() event.DescribedGroup {
	w.t.Helper()
	return ask[event.DescribeResult](w, func(req event.ReqID) event.Event { return event.DescribeStreams{Req: req, Groups: []string{"g"}} }).Groups[0]
}

// shows demands the state, the group epoch and the assignment epoch, as in "Stable 2 2".
func (w *world) shows(want string) {
	w.t.Helper()
	d := w.describe()
	require.Equal(w.t, want, fmt.Sprint(d.State, " ", d.Generation, d.Streams.AssignmentEpoch))
	require.Equal(w.t, []event.ListedGroup{{Group: "g", ProtocolType: "streams", State: d.State, Type: "streams"}},
		ask[event.ListResult](w, func(req event.ReqID) event.Event {
			return event.List{Req: req, States: []string{d.State}, Types: []string{"Streams"}}
		}).Groups)
}

// reads returns a topology of one sub-topology with the changelog c.
func reads(sources ...string) *topology.Topology {
	return &topology.Topology{Subtopologies: []topology.Subtopology{{ID: "0", Sources: sources, Changelogs: []topology.InternalTopic{{Name: "c"}}}}}
}

// joins is reads with all sources co-partitioned.
func joins(sources ...string) *topology.Topology {
	t, all := reads(sources...), topology.Copartition{}
	for i := range sources {
		all.Sources = append(all.Sources, int16(i))
	}
	t.Subtopologies[0].Copartitions = []topology.Copartition{all}
	return t
}

// thread is a member. It uses the epochs of the last response.
type thread struct {
	w             *world
	id, process   string
	instance      *string
	epoch         int32
	endpointEpoch int32
	last          *event.StreamsHeartbeatResult
}

func (w *world) thread(id string) *thread {
	return &thread{w: w, id: id, process: "process-" + id, endpointEpoch: -1}
}

type field func(*event.StreamsHeartbeat)

func epoch(e int32) field             { return func(h *event.StreamsHeartbeat) { h.Epoch = e } }
func with(t *topology.Topology) field { return func(h *event.StreamsHeartbeat) { h.Topology = t } }

func rack(name string) field             { return func(h *event.StreamsHeartbeat) { h.Rack = &name } }
func shutdown(h *event.StreamsHeartbeat) { h.Shutdown = true }

func serves(host string) field {
	return func(h *event.StreamsHeartbeat) { h.Endpoint = &image.Endpoint{Host: host, Port: 80} }
}

// runs reports tasks of the sub-topology 0: "a0 s1 w2" is one active task, one standby and one warm-up.
func runs(text string) field {
	var roles tasks.Roles
	for word := range strings.FieldsSeq(text) {
		role := strings.IndexByte("asw", word[0])
		partition, _ := strconv.Atoi(word[1:])
		roles[role] = roles[role].Union(tasks.Set{{Subtopology: "0", Partition: int32(partition)}})
	}
	return func(h *event.StreamsHeartbeat) { h.Report(roles) }
}

func rolesText(roles tasks.Roles) string {
	var words []string
	for role, set := range roles {
		for _, id := range set {
			words = append(words, fmt.Sprint("asw"[role:role+1], id.Partition))
		}
	}
	return strings.Join(words, " ")
}

// restored reports the offsets of one task.
func restored(partition int32, offset, end int64) field {
	return func(h *event.StreamsHeartbeat) {
		id := tasks.ID{Subtopology: "0", Partition: partition}
		h.Offsets, h.EndOffsets = append(h.Offsets, tasks.Offset{Task: id, Sum: offset}), append(h.EndOffsets, tasks.Offset{Task: id, Sum: end})
	}
}

func (c *thread) send(fields ...field) event.ReqID {
	c.w.t.Helper()
	h := &event.StreamsHeartbeat{
		Req: c.w.Request(c.id), Version: 1, Group: "g", MemberID: c.id, InstanceID: c.instance, Epoch: c.epoch, EndpointEpoch: c.endpointEpoch,
		Client: inScope, RebalanceTimeout: -1, Lists: event.NoLists(), Config: c.w.config, Confirmed: !c.w.away, Partitions: maps.Clone(c.w.counts),
	}
	if c.w.away {
		h.Config = nil
	}
	for _, set := range fields {
		set(h)
	}
	c.w.Step(h)
	return h.Req
}

// hear shows a response: "delayed", an error with its message, or the epoch with any tasks and statuses, as in "e=2 {a0 s1} status 4".
func (c *thread) hear(req event.ReqID) string {
	r, ok := c.w.replies[req].(*event.StreamsHeartbeatResult)
	switch c.last = r; {
	case !ok:
		return "delayed"
	case r.Code != image.None:
		return strings.TrimSpace(fmt.Sprint(int(r.Code), " ", r.Message))
	}
	c.epoch, c.endpointEpoch = r.Epoch, r.EndpointEpoch
	text := fmt.Append(nil, "e=", r.Epoch)
	if r.Tasks != nil {
		text = fmt.Append(text, " {", rolesText(*r.Tasks), "}")
	}
	for _, s := range r.Statuses {
		text = fmt.Append(text, " status ", s.Code)
	}
	return string(text)
}

func (c *thread) beat(want string, fields ...field) {
	c.w.t.Helper()
	require.Equal(c.w.t, want, c.hear(c.send(fields...)), c.id)
}

// joining is a join with the topology reads("t") and a rebalance timeout of 30 s.
func (c *thread) joining(h *event.StreamsHeartbeat) {
	h.Epoch, h.Topology, h.Process, h.RebalanceTimeout = event.EpochJoin, reads("t"), new(c.process), int32(30*time.Second/time.Millisecond)
	h.Report(tasks.Roles{})
}

func (c *thread) join(want string, fields ...field) *thread {
	c.w.t.Helper()
	c.beat(want, append([]field{c.joining}, fields...)...)
	return c
}

func (c *thread) leave(fields ...field) {
	c.w.t.Helper()
	c.beat("e=-1", append(fields, epoch(event.EpochLeave))...)
}

// pair returns the members a and b, which run the tasks 0 and 1 in epoch 3.
func (w *world) pair(forA, forB []field) (a, b *thread) {
	w.t.Helper()
	a, b = w.thread("a").join("e=2 {a0 a1}", forA...), w.thread("b").join("e=3 {}", forB...)
	a.beat("e=2 {a0}")
	a.beat("e=3", runs("a0"))
	b.beat("e=3 {a1}")
	return a, b
}

func (w *world) commitOf(id string, version int16, epoch int32, partitions ...int32) event.Commit {
	t := image.OffsetTopic{Name: "t", ID: w.Leader.Image().Topic("t").ID}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, image.OffsetPartition{Partition: p, Offset: 7})
	}
	return event.Commit{Req: w.Request("commit"), Version: version, Group: "g", MemberID: id, Generation: epoch, Retention: -1, Topics: []image.OffsetTopic{t}}
}

// commit commits the offset 7 in partitions of t.
func (w *world) commit(id string, epoch int32, partitions ...int32) image.Code {
	c := w.commitOf(id, 9, epoch, partitions...)
	w.Step(&c)
	return w.replies[c.Req].(*event.CommitResult).Code
}

// stage is commit in a transaction.
func (w *world) stage(id string, epoch int32, partitions ...int32) image.Code {
	c := &event.TxnCommit{Commit: w.commitOf(id, 4, epoch, partitions...), Txn: image.Txn{TransactionalID: "txn"}}
	w.Step(c)
	return w.replies[c.Req].(*event.CommitResult).Code
}

func (w *world) fetch(id *string, epoch int32) event.FetchedGroup {
	return ask[event.FetchResult](w, func(req event.ReqID) event.Event {
		return event.Fetch{Req: req, Groups: []event.FetchGroup{{Group: "g", MemberID: id, MemberEpoch: epoch, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}}}}
	}).Groups[0]
}

// offset returns the committed offset of t-0.
func (w *world) offset() int64 { return w.fetch(nil, -1).Topics[0].Partitions[0].Offset }
