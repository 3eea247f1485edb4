package guardmember

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
)

// A classic guard member would do for any group only where the brokers' group.consumer.migration.policy allows upgrades.

// assignment is the number of a member's partitions, by topic id.
type assignment map[[16]byte]int

// joinConsumer removes the members first, because Kafka computes the first target of an empty group without delay.
func (s *session) joinConsumer(ctx context.Context, remove []Member) error {
	if s.pool.classicOnly() {
		return s.fallBack(ctx)
	}
	s.readTimeout(ctx, consumerTimeout)
	if err := s.pool.remove(ctx, s.group, remove); err != nil {
		return err
	}
	s.MemberID = s.pool.owner(s.group).idPrefix() + "-" + rand.Text()
	for {
		switch err := s.beatConsumer(ctx); {
		case errors.Is(err, kerr.UnsupportedVersion), errors.Is(err, kerr.GroupIDNotFound) && s.Generation == 0:
			return s.fallBack(ctx)
		case err != nil:
			return err
		case s.Contested || !slices.ContainsFunc(s.topics, func(t topic) bool { return s.assigned[t.id] < int(t.partitions) }):
			return nil
		case !await.Sleep(ctx, pollInterval):
			return ctx.Err()
		}
	}
}

// fallBack joins an empty group as a classic member. The brokers lack the members' protocol, or the group is an empty streams group, which
// only a classic member can convert.
func (s *session) fallBack(ctx context.Context) error {
	s.consumer, s.streams = false, false
	s.MemberID = ""
	return s.joinClassic(ctx, nil)
}

// The group configs that set a session timeout.
const (
	consumerTimeout = "consumer.session.timeout.ms"
	streamsTimeout  = "streams.session.timeout.ms"
)

// readTimeout caps the timeout by the group's config, or by Kafka's default if that cannot be read.
func (s *session) readTimeout(ctx context.Context, name string) {
	req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.group, ConfigNames: []string{name}},
	}}
	timeout := DefaultSession
	var resp *kmsg.DescribeConfigsResponse
	err := s.pool.describer.atCoordinator(ctx, s.group, func(addr string) (err error) {
		resp, err = req.RequestWith(ctx, s.pool.heartbeats.To(addr)) // the first heartbeat then finds its connection open
		return err
	})
	if err == nil && len(resp.Resources) == 1 {
		for _, c := range resp.Resources[0].Configs {
			if c.Name != name || c.Value == nil {
				continue
			}
			if ms, err := strconv.ParseInt(*c.Value, 10, 32); err == nil && ms > 0 {
				timeout = time.Duration(ms) * time.Millisecond
			}
		}
	}
	s.timeout = min(s.timeout, timeout)
}

func (s *session) beatConsumer(ctx context.Context) error {
	assigned, err := s.heartbeatConsumer(ctx)
	if errors.Is(err, kerr.FencedMemberEpoch) { // a response was lost; a join, as clients send then, would release partitions
		if err := s.readGroup(ctx); err != nil {
			return err
		}
		assigned, err = s.heartbeatConsumer(ctx)
	}
	if err != nil || s.Contested || s.Generation == s.checkedEpoch && maps.Equal(assigned, s.assigned) {
		return err
	}
	// A newcomer raises the epoch or takes partitions, but so does a change of the topics.
	if err := s.readGroup(ctx); err != nil {
		return err
	}
	if err := s.lookUpTopics(ctx, s.topicNames()); err != nil {
		return err
	}
	// After a newcomer has left, Kafka still waits for the revocation, and would not show the next one.
	if slices.ContainsFunc(s.topics, func(t topic) bool { return assigned[t.id] < s.assigned[t.id] }) {
		s.Contested = true
	}
	s.assigned, s.checkedEpoch = assigned, s.Generation
	return nil
}

// readGroup takes the member epoch and any newcomer from Kafka's description.
func (s *session) readGroup(ctx context.Context) error {
	g, err := s.pool.describe(ctx, s.group, expectConsumer)
	if errors.Is(err, errHiddenTopic) { // the guard member has no such topic
		s.Contested = true
		return nil
	}
	if err != nil {
		return err
	}
	m, ok := g.member(s.MemberID)
	if !ok {
		return ErrLost
	}
	s.Generation = m.epoch
	s.Contested = s.Contested || len(g.Members) > 1
	return nil
}

// heartbeatConsumer reports all partitions as owned, so that Kafka takes none as released. It sends all fields, for which Kafka returns
// the assignment.
func (s *session) heartbeatConsumer(ctx context.Context) (assignment, error) {
	req := kmsg.ConsumerGroupHeartbeatRequest{
		Group: s.group, MemberID: s.MemberID, MemberEpoch: s.Generation, RebalanceTimeoutMillis: rebalanceMillis,
		SubscribedTopicNames: s.topicNames(), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for _, t := range s.topics {
		if n := max(t.partitions, int32(s.assigned[t.id])); n > 0 && s.Generation > 0 {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.id, Partitions: numbersBelow(n)})
		}
	}
	sent := time.Now()
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	s.Generation = resp.MemberEpoch
	s.renew(sent)
	if resp.Assignment == nil {
		return s.assigned, nil
	}
	assigned := make(assignment)
	for _, t := range resp.Assignment.Topics {
		assigned[t.TopicID] = len(t.Partitions)
	}
	return assigned, nil
}
