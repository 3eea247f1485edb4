package guardmember

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// maxProbes bounds the search for a generation.
const maxProbes = 64

var errNotLeader = errors.New("another member assigns the partitions")

// joinClassic joins before it removes the members. So the group is never empty, which would admit a reset and cost Kafka's initial
// rebalance delay.
func (s *session) joinClassic(ctx context.Context, remove []Member) error {
	kind := prompt
	if len(remove) == 0 {
		kind = delayed
	}
	return s.withConnection(ctx, kind, func(conn *kafka.BareConn) error {
		resp, err := s.firstJoin(ctx, conn.As(s.pool.owner(s.group).idPrefix()), remove)
		if err != nil {
			return err
		}
		s.MemberID = resp.MemberID
		if resp.ErrorCode != 0 && resp.ErrorCode != kerr.MemberIDRequired.Code {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		both, ctx := errgroup.WithContext(ctx)
		both.Go(func() error { return s.rebalance(ctx, conn.As(ClientID)) })
		both.Go(func() error { return s.removeOnceJoined(ctx, remove) })
		return both.Wait()
	})
}

func (s *session) removeOnceJoined(ctx context.Context, remove []Member) error {
	for len(remove) > 0 && await.Sleep(ctx, pollInterval) {
		g, err := s.pool.Describe(ctx, s.group)
		if err != nil {
			return err
		}
		if _, joined := g.member(s.MemberID); joined {
			return s.pool.remove(ctx, s.group, remove)
		}
	}
	return ctx.Err()
}

// withConnection calls f with a connection of its own to the coordinator.
func (s *session) withConnection(ctx context.Context, kind joinKind, f func(*kafka.BareConn) error) error {
	addr, err := s.pool.describer.coordinator(ctx, s.group)
	if err != nil {
		return err
	}
	return s.pool.joins.with(ctx, addr, kind, f)
}

// idTimeout is the time between the two JoinGroups of a guard member at fast brokers. If the daemon dies in between, Kafka holds the
// group's next rebalance for so long, and no description shows the id that would have to be removed.
const idTimeout = 10 * time.Second

// requestID sends the first JoinGroup, whose client id begins the member id.
func (s *session) requestID(ctx context.Context, conn kmsg.Requestor) (*kmsg.JoinGroupResponse, error) {
	d, req := s.pool.cfg.Directory, s.joinRequest()
	req.SessionTimeoutMillis = int32(d.GroupSettings().NearestSession(min(s.timeout, d.Patience(idTimeout))).Milliseconds())
	resp, err := req.RequestWith(ctx, conn)
	if err == nil && resp.ErrorCode == kerr.InvalidSessionTimeout.Code {
		return s.sendJoin(ctx, conn)
	}
	return resp, err
}

func (s *session) allPartitions() (sets []consumerproto.PartitionSet) {
	for _, t := range s.topics {
		if t.partitions > 0 {
			sets = append(sets, consumerproto.PartitionSet{Topic: t.name, Partitions: numbersBelow(t.partitions)})
		}
	}
	return sets
}

func (s *session) joinRequest() *kmsg.JoinGroupRequest {
	req := &kmsg.JoinGroupRequest{
		Group: s.group, MemberID: s.MemberID, ProtocolType: s.dialect.protocolType(),
		SessionTimeoutMillis: int32(s.timeout.Milliseconds()), RebalanceTimeoutMillis: rebalanceMillis,
	}
	metadata := s.subscription()
	for _, name := range s.assignors {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: metadata})
	}
	return req
}

// joinAsLeader begins the next generation.
func (s *session) joinAsLeader(ctx context.Context, conn kmsg.Requestor) (*kmsg.JoinGroupResponse, error) {
	s.previous = s.Generation
	joined, err := s.sendJoin(ctx, conn)
	s.mustRejoin = s.mustRejoin || err != nil || joined.ErrorCode == 0
	switch {
	case err != nil:
		return nil, err
	case joined.ErrorCode != 0:
		return nil, kerr.ErrorForCode(joined.ErrorCode)
	case joined.LeaderID != "" && joined.LeaderID != s.MemberID: // a consumer group has no leader
		return nil, errNotLeader
	}
	s.Generation = joined.Generation
	s.Contested = s.Contested || len(joined.Members) != 1
	return joined, nil
}

// rebalance joins, and as the leader assigns all partitions to itself.
func (s *session) rebalance(ctx context.Context, conn kmsg.Requestor) error {
	joined, err := s.joinAsLeader(ctx, conn)
	if err == nil && !s.Contested && s.announced() != noGeneration && s.announced()+1 != s.Generation { // see resume.go
		joined, err = s.joinAsLeader(ctx, conn)
	}
	if err != nil {
		return err
	}
	if len(joined.Members) == 1 || s.dialect.assignsToOthers() {
		if err := s.sync(ctx, conn, joined); err != nil {
			return err
		}
	}
	s.mustRejoin, s.outdated = false, false
	s.mayBeReloaded = false
	return s.heartbeatClassic(ctx, s.Generation)
}

func (s *session) sync(ctx context.Context, conn kmsg.Requestor, joined *kmsg.JoinGroupResponse) error {
	req := kmsg.SyncGroupRequest{Group: s.group, MemberID: s.MemberID, Generation: s.Generation, ProtocolType: new(s.dialect.protocolType()), Protocol: joined.Protocol}
	for _, m := range joined.Members {
		assignment := s.dialect.emptyAssignment(m.ProtocolMetadata)
		if m.MemberID == s.MemberID {
			assignment = consumerproto.EncodeAssignment(s.allPartitions())
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: assignment})
	}
	synced, err := req.RequestWith(ctx, conn)
	if err != nil || synced.ErrorCode == kerr.RebalanceInProgress.Code {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

func (s *session) beatClassic(ctx context.Context) error {
	if !s.mustRejoin {
		if err := s.probeGenerations(ctx); err != nil {
			s.mayBeReloaded = true
			return err
		}
		if s.mayBeReloaded && !s.outdated && !s.Contested {
			if err := s.checkAssignors(ctx); err != nil {
				return err
			}
		}
		if !s.outdated || s.Contested {
			return nil
		}
	}
	return s.withConnection(ctx, prompt, func(conn *kafka.BareConn) error { return s.rebalance(ctx, conn.As(ClientID)) })
}

// probeGenerations sends a heartbeat, and further ones if the generation has risen, as it does when Kafka makes a consumer group classic
// again. A join would tell the generation, but a newcomer may lead by then.
func (s *session) probeGenerations(ctx context.Context) error {
	for ahead := range int32(maxProbes) {
		if err := s.heartbeatClassic(ctx, s.Generation+ahead); !errors.Is(err, kerr.IllegalGeneration) {
			return err
		}
	}
	s.mustRejoin = true
	return kerr.IllegalGeneration
}

func (s *session) heartbeatClassic(ctx context.Context, generation int32) error {
	sent := time.Now()
	resp, err := (&kmsg.HeartbeatRequest{Group: s.group, MemberID: s.MemberID, Generation: generation}).RequestWith(ctx, s)
	switch {
	case err != nil:
		return err
	case resp.ErrorCode == kerr.RebalanceInProgress.Code:
		s.Contested = true
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	s.Generation = generation
	s.renew(sent)
	return nil
}
