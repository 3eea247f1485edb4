package transit

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member of a consumer group (KIP-848) gets an empty assignment in the home's responses, and acknowledges it once it has revoked. Its
// heartbeats are never held, since librdkafka gives one up after an interval. Nor is it fenced before the route changes: a static member
// that joined the same home again would get the fatal UNRELEASED_INSTANCE_ID.

const (
	// waitingIntervalMillis is the longest heartbeat interval during a hand-over.
	waitingIntervalMillis = 1000
	// maxConsumers bounds the members of one connection. A client has one.
	maxConsumers = 16
)

// consumer is a connection's state of a member.
type consumer struct {
	// The latest value of each field that heartbeats omit while it is unchanged; -1 or nil: not stated on this connection.
	rebalanceTimeoutMillis int32
	topics                 []string
	regex                  *string
	owned                  []kmsg.ConsumerGroupHeartbeatRequestTopic

	emptied  uint64 // the Route.Epoch in which it got an empty assignment; 0: it has the home's
	deferred bool   // it got COORDINATOR_LOAD_IN_PROGRESS so that it states all fields
	prompted bool   // it got NOT_COORDINATOR for the same purpose
	settled  bool   // the daemon has accepted its last heartbeat, outside a hand-over
}

func (c *Conn) consumer(req *kmsg.ConsumerGroupHeartbeatRequest) *consumer {
	key := memberKey{req.Group, req.MemberID}
	m := c.consumers[key]
	if m == nil {
		if c.consumers == nil || len(c.consumers) >= maxConsumers {
			c.consumers = make(map[memberKey]*consumer)
		}
		m = &consumer{rebalanceTimeoutMillis: -1}
		if unnamed := (memberKey{req.Group, ""}); req.MemberEpoch > 0 && c.consumers[unnamed] != nil { // version 0 joins without an id
			m = c.consumers[unnamed]
			delete(c.consumers, unnamed)
		}
		c.consumers[key] = m
	}
	if req.RebalanceTimeoutMillis != -1 {
		m.rebalanceTimeoutMillis = req.RebalanceTimeoutMillis
	}
	if req.SubscribedTopicNames != nil {
		m.topics = req.SubscribedTopicNames
	}
	if req.SubscribedTopicRegex != nil {
		m.regex = req.SubscribedTopicRegex
	}
	if req.Topics != nil {
		m.owned = req.Topics
	}
	return m
}

func (m *consumer) statedAll() bool {
	return m.rebalanceTimeoutMillis != -1 && (m.topics != nil || m.regex != nil) && m.owned != nil
}

func (m *consumer) ownsNothing() bool {
	return m.owned != nil && !slices.ContainsFunc(m.owned, func(t kmsg.ConsumerGroupHeartbeatRequestTopic) bool { return len(t.Partitions) > 0 })
}

// full returns a heartbeat with all fields, to which a coordinator responds with the member's assignment.
func (m *consumer) full(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatRequest {
	full := *req
	full.RebalanceTimeoutMillis = m.rebalanceTimeoutMillis
	full.SubscribedTopicNames = m.topics
	full.SubscribedTopicRegex = m.regex
	full.Topics = m.owned
	return &full
}

func (c *Conn) consumerHeartbeat(homes Homes, route Route, req *kmsg.ConsumerGroupHeartbeatRequest) (kmsg.Response, error) {
	key := memberKey{req.Group, req.MemberID}
	m := c.consumer(req)
	isMember := req.MemberEpoch > 0
	// A member that has changed its connection unawares may have got an empty assignment on the last one.
	inDoubt := isMember && route.Epoch != 0 && !m.statedAll() && !m.prompted
	undisturbed := route.settled() && m.emptied == 0
	switch {
	case route.settled() && (m.settled || route.Epoch == 0 && m.emptied == 0):
		return nil, nil
	case route.Revoke && req.MemberEpoch == 0:
		return refuseHeartbeat(req, kerr.CoordinatorLoadInProgress), nil
	case inDoubt && !undisturbed:
		return c.prompt(m, req), nil
	case isMember && !route.Revoke && m.emptied != 0:
		req = m.full(req)
	}
	resp, err := send[*kmsg.ConsumerGroupHeartbeatResponse](homes, route, req)
	if err != nil || req.MemberEpoch < 0 {
		return resp, err
	}
	inDoubt = inDoubt && resp.ErrorCode == 0 && resp.Assignment == nil
	if inDoubt && resp.MemberEpoch == req.MemberEpoch { // a new epoch must reach the member first
		return c.prompt(m, req), nil
	}
	m.settled = route.settled() && resp.ErrorCode == 0 && !inDoubt
	var released uint64
	if route.Revoke && m.emptied == route.Epoch && m.ownsNothing() {
		released = route.Epoch
	}
	switch isRemoved := resp.ErrorCode == kerr.UnknownMemberID.Code || resp.ErrorCode == kerr.GroupIDNotFound.Code; {
	case isRemoved && released != 0: // as a member it polls at the interval; as a newcomer it would back off
		return &kmsg.ConsumerGroupHeartbeatResponse{
			Version: req.Version, MemberID: &req.MemberID, MemberEpoch: req.MemberEpoch, HeartbeatIntervalMillis: waitingIntervalMillis,
		}, nil
	case resp.ErrorCode == kerr.GroupIDNotFound.Code && isMember && route.Epoch != 0 && (!route.Native || !undisturbed):
		// That error is fatal, and the member may come from the other home.
		return refuseHeartbeat(req, kerr.UnknownMemberID), nil
	case resp.ErrorCode != 0:
		return resp, nil
	case route.Revoke:
		m.emptied = route.Epoch
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		resp.HeartbeatIntervalMillis = min(resp.HeartbeatIntervalMillis, waitingIntervalMillis)
	case resp.Assignment != nil:
		m.emptied = 0
	}
	if key.id == "" && resp.MemberID != nil { // in version 0 the coordinator chooses the id
		key.id = *resp.MemberID
	}
	if key.id != "" {
		c.Members.update(key, func(n *note) {
			n.released = released
			n.generation = resp.MemberEpoch
			if !isMember {
				n.joinedAt = n.seenAt
			}
		})
	}
	return resp, nil
}

// prompt returns an error after which a client states all fields, and so gets its assignment again. NOT_COORDINATOR comes last: a
// Java member that closes while it looks for its coordinator does not leave its group.
func (c *Conn) prompt(m *consumer, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	if c.RestatesAfterAnyError && !m.deferred {
		m.deferred = true
		return refuseHeartbeat(req, kerr.CoordinatorLoadInProgress)
	}
	m.prompted = true
	return refuseHeartbeat(req, kerr.NotCoordinator)
}

func refuseHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest, err *kerr.Error) kmsg.Response {
	return &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, ErrorCode: err.Code}
}
