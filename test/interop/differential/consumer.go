package differential

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	beatRequest  = kmsg.ConsumerGroupHeartbeatRequest
	beatResponse = kmsg.ConsumerGroupHeartbeatResponse
)

// A consumer is a member that speaks the consumer protocol (KIP-848). The fields are what it sends in a full heartbeat.
type consumer struct {
	g    *Group
	conn *Conn

	id                              string
	epoch                           int32
	instance, rack, regex, assignor *string
	rebalance                       int32 // milliseconds
	topics                          []string
	owned                           []kmsg.ConsumerGroupHeartbeatRequestTopic // the last assignment

	renewed time.Time // when its last successful heartbeat was sent
}

// consumer makes a dynamic member that subscribes to orders. It asks for the assignor range, whose result is specified.
func (g *Group) consumer(id string) *consumer {
	return &consumer{g: g, conn: g.s.Conn(id), id: id, assignor: new("range"), rebalance: 300000, topics: []string{"orders"}}
}

func (c *consumer) static(instance string) *consumer {
	c.instance = &instance
	return c
}

func (c *consumer) subscribe(topics ...string) *consumer {
	c.topics = append([]string{}, topics...)
	return c
}

// matching sets the regex, which only version 1 can carry.
func (c *consumer) matching(regex string) *consumer {
	c.regex = &regex
	return c
}

// at is a copy of the member that claims another epoch.
func (c *consumer) at(epoch int32) *consumer {
	other := *c
	other.epoch = epoch
	return &other
}

func (c *consumer) shortRequest() *beatRequest {
	return &beatRequest{
		Version: c.g.beatVersion(), Group: c.g.ID, MemberID: c.id, MemberEpoch: c.epoch, InstanceID: c.instance, RebalanceTimeoutMillis: -1,
	}
}

func (c *consumer) fullRequest() *beatRequest {
	r := c.shortRequest()
	r.RackID, r.RebalanceTimeoutMillis, r.ServerAssignor = c.rack, c.rebalance, c.assignor
	r.SubscribedTopicNames, r.SubscribedTopicRegex = c.topics, c.regex
	r.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, c.owned...)
	return r
}

// A beat is a ConsumerGroupHeartbeat in flight.
type beat struct {
	*Call
	from *consumer
}

func (c *consumer) send(r *beatRequest) beat { return beat{c.conn.Send(r), c} }

// short sends a heartbeat whose optional fields are null.
func (c *consumer) short() beat { return c.send(c.shortRequest()) }

// full sends all fields, and so acknowledges the last assignment.
func (c *consumer) full() beat { return c.send(c.fullRequest()) }

func (c *consumer) join() beat {
	c.epoch, c.owned = 0, nil
	return c.full()
}

func (c *consumer) leave() beat { return c.at(-1).short() }

// away is how a static member leaves.
func (c *consumer) away() beat { return c.at(-2).short() }

// owning sends a short heartbeat that reports these partitions of orders.
func (c *consumer) owning(partitions ...int32) beat {
	r := c.shortRequest()
	r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if len(partitions) > 0 {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: c.g.s.topicID("orders"), Partitions: partitions})
	}
	return c.send(r)
}

// poll sends a full heartbeat without recording it, and returns the summary of the answer.
func (c *consumer) poll() string { return beat{c.g.s.control().Send(c.fullRequest()), c}.summary() }

// await polls until the member is assigned these partitions, in any epoch.
func (c *consumer) await(assignment string) {
	c.g.s.patient(c.id+" to have "+assignment, noticed, func() bool {
		_, got, _ := strings.Cut(c.poll(), " ")
		return got == assignment
	})
}

// is records the answer, of which the sequence expects this summary.
func (b beat) is(want string) {
	b.Answer()
	got := b.summary()
	b.from.g.s.Check(got == want, "%q, the sequence expects %q", got, want)
}

// diverges records only the summary, which differs on purpose.
func (b beat) diverges(id, kafka, ours string) {
	b.from.g.s.DivergesAs(id, b.label, kafka, ours, b.summary())
}

// summary lets the member adopt the answer, and gives its epoch and assignment: "2 orders[0 1]", "2 none", "2 null" or "error 25".
func (b beat) summary() string {
	c, s := b.from, b.from.g.s
	r := b.unrecorded().(*beatResponse)
	if c.g.session > 0 && !c.renewed.IsZero() {
		s.OnTime(c.renewed, c.g.session)
	}
	if r.ErrorCode != 0 || r.MemberID == nil {
		return fmt.Sprint("error ", r.ErrorCode)
	}
	c.id, c.epoch, c.renewed = *r.MemberID, r.MemberEpoch, b.sentAt
	if r.Assignment == nil {
		return fmt.Sprint(c.epoch, " null")
	}
	c.owned = nil
	var assigned []tp
	for _, t := range r.Assignment.Topics {
		c.owned = append(c.owned, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
		assigned = append(assigned, tp{s.norm.topics[t.TopicID], t.Partitions})
	}
	return fmt.Sprint(c.epoch, " ", partitionList(assigned))
}

// interval is the heartbeat interval of the answer, in milliseconds.
func (b beat) interval() string {
	b.summary()
	return fmt.Sprint(b.unrecorded().(*beatResponse).HeartbeatIntervalMillis)
}

func partitionList(topics []tp) string {
	if len(topics) == 0 {
		return "none"
	}
	var out []string
	for _, t := range topics {
		out = append(out, fmt.Sprint(t.topic, slices.Sorted(slices.Values(t.partitions))))
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// commitRequest commits partitions of orders. Every step has its own offset, so that a fetch shows which commit counted.
func (c *consumer) commitRequest(partitions ...int32) *kmsg.OffsetCommitRequest {
	var commits []commit
	for _, p := range partitions {
		commits = append(commits, commit{topic: "orders", partition: p, offset: int64(len(c.g.s.steps))})
	}
	return c.g.CommitAll(c.epoch, c.id, c.instance, commits...)
}

func (c *consumer) commit(partitions ...int32) *Call {
	return c.conn.Send(c.commitRequest(partitions...))
}

func (c *consumer) fetchRequest() *kmsg.OffsetFetchRequest {
	r := c.g.FetchRequest(tp{"orders", []int32{0, 1, 2, 3}})
	r.Groups[0].MemberID, r.Groups[0].MemberEpoch = &c.id, c.epoch
	return r
}

func (c *consumer) fetch() *Call { return c.conn.Send(c.fetchRequest()) }
