package load

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consumer is a member of the consumer protocol (KIP-848) that subscribes to one topic. It sends what Java's client sends: all fields
// to join, its partitions to acknowledge an assignment, and otherwise only its id and epoch.
type Consumer struct {
	Epoch      int32
	Partitions []int32
	Wait       time.Duration // until the next heartbeat is due: the interval of the last answer, or 0 to acknowledge an assignment

	group, topic, id string
	interval         time.Duration
	owned            []kmsg.ConsumerGroupHeartbeatRequestTopic
	acknowledge      []kmsg.ConsumerGroupHeartbeatRequestTopic // nil: nothing
}

// NewConsumer returns a member whose first heartbeat joins the group.
func NewConsumer(group, topic string) *Consumer {
	const idLength = 22 // as in Java and librdkafka
	return &Consumer{group: group, topic: topic, id: rand.Text()[:idLength]}
}

// HeartbeatRequest returns the member's next ConsumerGroupHeartbeat (v1).
func (m *Consumer) HeartbeatRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.SetVersion(1)
	req.Group, req.MemberID, req.MemberEpoch, req.Topics = m.group, m.id, m.Epoch, m.acknowledge
	if m.Epoch == 0 {
		req.RebalanceTimeoutMillis = int32(RebalanceTimeout.Milliseconds())
		req.SubscribedTopicNames = []string{m.topic}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return req
}

// FullHeartbeatRequest returns a heartbeat with all fields, as clients send it on a new connection.
func (m *Consumer) FullHeartbeatRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	req := m.HeartbeatRequest()
	req.RebalanceTimeoutMillis = int32(RebalanceTimeout.Milliseconds())
	req.SubscribedTopicNames = []string{m.topic}
	req.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, m.owned...) // nil would leave the field out
	return req
}

// Heartbeat sends the next heartbeat and applies its answer. Any error code is an error.
func (m *Consumer) Heartbeat(c *Conn) error { return m.send(c, m.HeartbeatRequest()) }

// FullHeartbeat is [Consumer.Heartbeat] with all fields. A gateway remembers those of only a few members for each connection.
func (m *Consumer) FullHeartbeat(c *Conn) error {
	epoch, owned := m.Epoch, slices.Sorted(slices.Values(m.Partitions))
	err := m.send(c, m.FullHeartbeatRequest())
	if m.Epoch == epoch && slices.Equal(owned, slices.Sorted(slices.Values(m.Partitions))) { // each answer repeats the assignment
		m.Wait, m.acknowledge = m.interval, nil
	}
	return err
}

func (m *Consumer) send(c *Conn, req *kmsg.ConsumerGroupHeartbeatRequest) error {
	resp, err := c.Request(req)
	if err == nil {
		err = CheckConsumerHeartbeat(resp)
	}
	if err != nil {
		return fmt.Errorf("heartbeat in group %s with epoch %d: %w", m.group, m.Epoch, err)
	}
	r := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
	m.interval = time.Duration(r.HeartbeatIntervalMillis) * time.Millisecond
	m.Epoch, m.Wait, m.acknowledge = r.MemberEpoch, m.interval, nil
	if r.Assignment == nil {
		return nil
	}
	m.Partitions, m.Wait, m.acknowledge = nil, 0, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range r.Assignment.Topics {
		m.Partitions = append(m.Partitions, t.Partitions...)
		m.acknowledge = append(m.acknowledge, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
	}
	m.owned = m.acknowledge
	return nil
}

// Leave leaves the group. The member cannot be used afterwards.
func (m *Consumer) Leave(c *Conn) error {
	m.Epoch, m.Partitions, m.acknowledge = -1, nil, nil
	return m.Heartbeat(c)
}

// CheckConsumerHeartbeat returns the error in an answer to a ConsumerGroupHeartbeat.
func CheckConsumerHeartbeat(resp kmsg.Response) error {
	return kerr.ErrorForCode(resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
}
