package guardmember

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
)

// A classic guard member would do for any group only where the brokers' group.consumer.migration.policy allows upgrades.

// assigned has a member's partitions, ascending, by topic id.
type assigned map[[16]byte][]int32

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
			if s.besideVisitors { // the brokers' group.consumer.migration.policy may forbid the conversion
				return ErrBesideVisitors
			}
			return s.fallBack(ctx)
		case err != nil:
			return err
		case s.Contested || !slices.ContainsFunc(s.topics, func(t topic) bool { return len(s.assigned[t.id]) < int(t.partitions) }):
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
	has, err := s.heartbeatConsumer(ctx)
	if errors.Is(err, kerr.FencedMemberEpoch) { // a response was lost; a join, as clients send then, would release partitions
		if err := s.readGroup(ctx); err != nil {
			return err
		}
		s.releases = false
		has, err = s.heartbeatConsumer(ctx)
	}
	// A newcomer raises the epoch or takes partitions, but so does a change of the topics. During a revocation Kafka shows neither.
	if err != nil {
		return err
	}
	if !s.Contested && !s.revoking && s.Generation == s.checkedEpoch && has.equal(s.assigned) {
		s.hold(has.in) // the id of a new topic may have become known only after its assignment
		return nil
	}
	if err := s.readGroup(ctx); err != nil {
		return err
	}
	if s.Generation != s.checkedEpoch || !has.equal(s.assigned) {
		s.releases = false // it must follow a description at once
		if err := s.lookUpTopics(ctx, s.topicNames()); err != nil {
			return err
		}
	}
	s.assigned, s.checkedEpoch = has, s.Generation
	s.hold(has.in)
	if s.releases {
		_, err = s.heartbeatConsumer(ctx) // the next beat finds the new epoch
		s.releases = false
	}
	return err
}

var errClassic = errors.New("the group is no longer a consumer group")

// readGroup takes the member epoch and the other members from the description of a consumer group.
//
// After a reader has left, Kafka still waits for the revocation, and assigns nothing new. So the guard member then releases those
// partitions, and gets them back in the same request. A reader that has joined since the description would get them instead.
func (s *session) readGroup(ctx context.Context) error {
	s.releases = false
	g, err := s.pool.describe(ctx, s.group, expectConsumer)
	if errors.Is(err, errHiddenTopic) { // the guard member has no such topic
		s.Contested = true
		return nil
	}
	if err != nil {
		return err
	}
	m, ok := g.member(s.MemberID)
	switch {
	case !ok:
		return ErrLost
	case !g.Consumer:
		return errClassic
	}
	s.Generation = m.epoch
	s.noteOthers(g.others(s.MemberID))
	s.revoking = m.epoch < g.assignmentEpoch
	s.releases = s.revoking && !s.Contested && g.State != "Assigning" // the target may still have the reader
	return nil
}

// owned returns the partitions that the guard member reports in a topic: all, so that Kafka takes none as released.
func (s *session) owned(t topic) []int32 {
	has := s.assigned[t.id]
	switch {
	case s.releases:
		return has
	case len(has) > 0: // the broker may know more partitions than the cache
		return numbersBelow(max(t.partitions, has[len(has)-1]+1))
	}
	return numbersBelow(t.partitions)
}

// heartbeatConsumer sends all fields, for which Kafka returns the assignment.
func (s *session) heartbeatConsumer(ctx context.Context) (assigned, error) {
	req := kmsg.ConsumerGroupHeartbeatRequest{
		Group: s.group, MemberID: s.MemberID, MemberEpoch: s.Generation, RebalanceTimeoutMillis: rebalanceMillis,
		SubscribedTopicNames: s.topicNames(), ServerAssignor: s.serverAssignor, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for _, t := range s.topics {
		if owned := s.owned(t); len(owned) > 0 && s.Generation > 0 {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.id, Partitions: owned})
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
	has := make(assigned)
	for _, t := range resp.Assignment.Topics {
		has[t.TopicID] = slices.Sorted(slices.Values(t.Partitions))
	}
	return has, nil
}
