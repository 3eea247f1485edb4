package consumer_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

var (
	owns   = grouptest.Owns
	full   = grouptest.Full
	topics = grouptest.Topics
	epoch  = grouptest.Epoch
	leave  = epoch(event.EpochLeave)
	away   = epoch(event.EpochAway)
)

func assignor(name string) grouptest.Field {
	return func(h *event.ConsumerHeartbeat) { h.Assignor = &name }
}

func regex(expression string, matches ...string) grouptest.Field {
	return func(h *event.ConsumerHeartbeat) {
		h.Regex, h.Match = &expression, &event.RegexMatch{Regex: expression, Topics: matches}
	}
}

// world has the group g and a topic t of four partitions. Targets are computed without delay.
type world struct {
	*grouptest.World
	replies map[event.ReqID]event.Result
}

func newWorld(t testing.TB, settings ...func(*group.Config)) *world {
	t.Helper()
	cfg := group.DefaultConfig()
	cfg.Assign, cfg.InitialRebalanceDelay, cfg.Consumer.AssignmentInterval = assignment.KeyRange, 0, 0
	for _, set := range settings {
		set(&cfg)
	}
	w := &world{grouptest.NewWorld(t, cfg), make(map[event.ReqID]event.Result)}
	w.OnReply = func(r event.Reply) { w.replies[r.Req] = r.Result }
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.topic("t", 1, 4)
	return w
}

func (w *world) topic(name string, id byte, partitions int32) {
	w.Step(event.TopicSeen{Name: name, ID: image.TopicID{15: id}, Partitions: partitions})
}

func (w *world) consumer(id string) *grouptest.Consumer {
	return &grouptest.Consumer{World: w.World, Replies: w.replies, ID: id}
}

// static returns a client with the instance id i.
func (w *world) static(id string) *grouptest.Consumer {
	c := w.consumer(id)
	c.Instance = new("i")
	return c
}

// revoking returns a, which is in epoch 2 and has to give up partitions 2 and 3, and b, which waits for them in epoch 3.
func (w *world) revoking() (a, b *grouptest.Consumer) {
	a, b = w.consumer("a"), w.consumer("b")
	a.Join("e=2 t[0 1 2 3]")
	b.Join("e=3 none")
	a.Beat("e=2 t[0 1]")
	return a, b
}

// is demands the state, with group epoch and assignment epoch ("Stable 3/3") or with the generation ("classic Stable 3").
func (w *world) is(want string) {
	w.T.Helper()
	req := w.Request("describe")
	w.Step(event.Describe{Req: req, Groups: []string{"g"}})
	d := w.replies[req].(event.DescribeResult).Groups[0]
	got := fmt.Sprintf("classic %s %d", d.State, d.Generation)
	if d.Consumer != nil {
		got = fmt.Sprintf("%s %d/%d", d.State, d.Generation, d.Consumer.AssignmentEpoch)
	}
	require.Equal(w.T, want, got)
}

// restart lets a machine lead that was loaded from the materialised copy. It works once.
func (w *world) restart() {
	stored := make(grouptest.Copy)
	grouptest.Materialise(w.Leader, stored)
	w.Replica = grouptest.Rebuilt(stored, w.Config)
	w.Failover(false)
}

// classic is a client of the classic protocol.
type classic struct {
	w          *world
	id         string
	instance   *string
	topics     []string
	protocols  []string
	generation int32
	protocol   *string
}

func (w *world) classic(protocols ...string) *classic {
	return &classic{w: w, topics: []string{"t"}, protocols: protocols}
}

// lead makes a classic group of this one member, in generation 1 and with all of t.
func (c *classic) lead() *classic {
	c.join("generation 1")
	c.sync("[{t [0 1 2 3]}]", image.Assignment{MemberID: c.id, Bytes: assignmentOf(0, 1, 2, 3)})
	return c
}

func assignmentOf(partitions ...int32) []byte {
	return consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: partitions}})
}

func (c *classic) joinEvent(owned ...int32) event.Join {
	req, timeout := c.w.Request("join"), c.w.Config.Consumer.SessionTimeout
	j := event.Join{
		Req: req, Version: 3, Group: "g", MemberID: c.id, InstanceID: c.instance, FreshID: fmt.Sprint(req),
		SessionTimeout: timeout, RebalanceTimeout: timeout * 2 / 3, ProtocolType: consumerproto.Type,
		Subscription: &event.Subscription{Topics: c.topics, Owned: []image.PartitionSet{{Topic: "t", Partitions: owned}}},
	}
	list := assignmentOf(owned...) // between its version and its user data, the layout of owned partitions
	metadata := append(grouptest.Subscription(1, c.topics...), list[2:len(list)-4]...)
	for _, name := range c.protocols {
		j.Protocols = append(j.Protocols, image.Protocol{Name: name, Metadata: metadata})
	}
	return j
}

func (c *classic) sendJoin(owned ...int32) event.ReqID {
	j := c.joinEvent(owned...)
	c.w.Step(j)
	return j.Req
}

func (c *classic) hear(req event.ReqID, want string) {
	c.w.T.Helper()
	c.w.Advance(0)
	r, ok := c.w.replies[req].(event.JoinResult)
	require.True(c.w.T, ok, "the join is delayed")
	got := r.Code.String()
	if r.Code == image.None {
		c.id, c.generation, c.protocol, got = r.MemberID, r.Generation, r.ProtocolName, fmt.Sprint("generation ", r.Generation)
	}
	require.Equal(c.w.T, want, got)
}

func (c *classic) join(want string, owned ...int32) {
	c.w.T.Helper()
	c.hear(c.sendJoin(owned...), want)
}

func (c *classic) sync(want string, assignments ...image.Assignment) {
	c.w.T.Helper()
	req := c.w.Request("sync")
	c.w.Step(event.Sync{
		Req: req, Version: 5, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation,
		ProtocolType: new(consumerproto.Type), ProtocolName: c.protocol, Assignments: assignments,
	})
	r := c.w.replies[req].(event.SyncResult)
	got := r.Code.String()
	if r.Code == image.None {
		if assignments == nil {
			require.EqualValues(c.w.T, 1, binary.BigEndian.Uint16(r.Assignment), "the version of the subscription")
		}
		sets, _ := consumerproto.ReadAssignment(r.Assignment)
		got = fmt.Sprint(sets)
	}
	require.Equal(c.w.T, want, got)
}

func (c *classic) beat(want image.Code) {
	c.w.T.Helper()
	req := c.w.Request("heartbeat")
	c.w.Step(event.Heartbeat{Req: req, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation})
	require.Equal(c.w.T, want.String(), c.w.replies[req].(event.HeartbeatResult).Code.String())
}
