package guardmember

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// A classic heartbeat needs the generation. Kafka tells it only in the response to a JoinGroup, and that of a group's leader begins a
// rebalance. But DescribeGroups returns each member's subscription, which has a field for the member's previous generation. So:
//
//  1. A guard member joins with the generation that precedes the one it will get. If it gets another one, as in a group that has been
//     used before, it joins once more.
//  2. The next leader of the daemons reads that subscription, and sends a heartbeat for the generation that follows.
//
// Kafka checks that heartbeat, so a wrong value costs only the rejoin that it was to save. The assignment would be the obvious place,
// but Kafka refuses newcomers with the consumer protocol while an assignment has user data.

// noGeneration in a subscription makes the next leader rejoin.
const noGeneration = -1

// subscription lists all partitions as owned. If a newcomer has made the group a consumer group, Kafka takes any other as released.
func (s *session) subscription() []byte {
	if s.dialect.otherType != "" {
		return workerMetadata(s.announced())
	}
	const withGeneration = 2
	subscription := kmsg.ConsumerMemberMetadata{Version: withGeneration, Topics: s.topicNames(), UserData: s.dialect.userData(), Generation: s.announced()}
	for _, t := range s.topics {
		if owned := s.owned(t); len(owned) > 0 {
			subscription.OwnedPartitions = append(subscription.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.name, Partitions: owned})
		}
	}
	return subscription.AppendTo(nil)
}

// announced returns the generation for the subscription. Kafka does not describe a session timeout, so the next leader would give a
// shortened session too long a lease.
func (s *session) announced() int32 {
	if s.timeout < s.spec.Load().session() {
		return noGeneration
	}
	return s.previous
}

// previousGeneration reads the result of [session.announced] from a subscription.
func (s *session) previousGeneration(subscription []byte) int32 {
	if s.dialect.otherType != "" {
		return workerGeneration(subscription)
	}
	m := kmsg.NewConsumerMemberMetadata()
	if m.ReadFrom(subscription) != nil {
		return noGeneration
	}
	return m.Generation
}

// resumeClassic prepares the first heartbeat. The guard member rejoins unless the group is stable, and it is alone or beside visitors that
// have their partitions: Kafka shows no subscription during a rebalance, and only a join tells whether a reader has become the leader.
func (s *session) resumeClassic(g *Group, own Member) {
	previous := s.previousGeneration(own.subscription)
	s.mustRejoin = g.State != "Stable" || previous < 0 || len(g.Members) > 1 && !s.resumeBeside(g, own)
	if !s.mustRejoin {
		s.previous, s.Generation = previous, previous+1
		s.outdated = !bytes.Equal(own.subscription, s.subscription())
	}
}

// checkAssignors finds out whether Kafka still has the guard member's assignors. A coordinator that has loaded the group knows only the one
// in use, and would refuse a newcomer that has another. Kafka compares the assignors of a join before it looks up the member, so the join
// of an unknown member tells that, and changes nothing. Without a subscription it cannot enter a group that has just been converted.
func (s *session) checkAssignors(ctx context.Context) error {
	// The standard ones are lost together, but another one may also be new to the spec.
	spare := s.assignors[min(1, len(s.assignors)):]
	asked := slices.DeleteFunc(slices.Clone(spare), consumerproto.IsStandard)
	if i := slices.IndexFunc(spare, consumerproto.IsStandard); i >= 0 {
		asked = append(asked, spare[i])
	}
	for _, name := range asked {
		req := s.joinRequest()
		req.MemberID += "-check"
		req.SessionTimeoutMillis = int32(s.pool.cfg.Directory.GroupSettings().NearestSession(s.timeout).Milliseconds())
		req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: name, Metadata: []byte{}}}
		addr, err := s.pool.describer.coordinator(ctx, s.group)
		if err != nil {
			return err
		}
		resp, err := req.RequestWith(ctx, s.pool.steps.To(addr)) // among the heartbeats, it would make some of them open connections too
		if err != nil {
			return err
		}
		s.outdated = s.outdated || resp.ErrorCode != kerr.UnknownMemberID.Code
	}
	s.mayBeReloaded = false
	return nil
}
