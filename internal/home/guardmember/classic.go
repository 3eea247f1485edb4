package guardmember

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/await"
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
	if len(remove) == 0 {
		return nil
	}
	if err := s.awaitListed(ctx); err != nil {
		return err
	}
	return s.pool.remove(ctx, s.group, remove)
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
	stop := s.keepLease(ctx)
	joined, err := s.sendJoin(ctx, conn)
	stop()
	s.mustRejoin = s.mustRejoin || err != nil || joined.ErrorCode == 0
	switch {
	case err != nil:
		return nil, err
	case joined.ErrorCode != 0:
		return nil, kerr.ErrorForCode(joined.ErrorCode)
	case joined.LeaderID != "" && joined.LeaderID != s.MemberID: // a consumer group has no leader
		return nil, errNotLeader
	}
	s.Generation, s.converted = joined.Generation, joined.LeaderID == ""
	return joined, nil
}

// rebalance joins, and as the leader assigns the partitions.
func (s *session) rebalance(ctx context.Context, conn kmsg.Requestor) error {
	joined, err := s.joinAsLeader(ctx, conn)
	s.releases = false
	if err == nil && len(joined.Members) == 1 && s.announced() != noGeneration && s.announced()+1 != s.Generation { // see resume.go
		joined, err = s.joinAsLeader(ctx, conn)
	}
	if err != nil {
		return err
	}
	if len(joined.Members) == 1 || s.dialect.assignsToOthers() {
		if err := s.sync(ctx, conn, joined); err != nil {
			return err
		}
	} else {
		s.Contested = true
	}
	s.mustRejoin, s.outdated = false, false
	s.mayBeReloaded = false
	return s.heartbeatClassic(ctx, s.Generation)
}

func (s *session) sync(ctx context.Context, conn kmsg.Requestor, joined *kmsg.JoinGroupResponse) error {
	req := kmsg.SyncGroupRequest{Group: s.group, MemberID: s.MemberID, Generation: s.Generation, ProtocolType: new(s.dialect.protocolType()), Protocol: joined.Protocol}
	if !s.converted {
		req.GroupAssignment = s.assignments(ctx, joined)
	}
	synced, err := req.RequestWith(ctx, conn)
	switch {
	case err != nil, synced.ErrorCode == kerr.RebalanceInProgress.Code:
		return err
	case synced.ErrorCode != 0:
		return kerr.ErrorForCode(synced.ErrorCode)
	}
	granted := inAssignment(synced.MemberAssignment)
	s.assigned = make(assigned)
	for _, t := range s.topics {
		s.assigned[t.id] = slices.Sorted(slices.Values(granted(t)))
	}
	if s.converted {
		err = s.followConverted(ctx)
	}
	s.hold(granted)
	return err
}

func (s *session) beatClassic(ctx context.Context) error {
	if !s.mustRejoin {
		if err := s.probeGenerations(ctx); err != nil {
			s.mayBeReloaded = true
			return err
		}
		if due, err := s.rejoinIsDue(ctx); err != nil || !due {
			return err
		}
	}
	return s.withConnection(ctx, prompt, func(conn *kafka.BareConn) error {
		err := s.rebalance(ctx, conn.As(ClientID))
		// A join between its own and its sync has erased its assignment, so a conversion of the group would free its partitions.
		if err == nil && s.rebalancing && !s.converted && !s.mayFollow && !s.holdsRebalance() {
			err = s.rebalance(ctx, conn.As(ClientID))
		}
		return err
	})
}

// rejoinIsDue follows a heartbeat.
func (s *session) rejoinIsDue(ctx context.Context) (due bool, err error) {
	if s.converted && (s.Contested || s.revoking || s.rebalancing || s.outdated) {
		if err := s.followConverted(ctx); err != nil {
			return false, err
		}
	}
	if s.mayFollow {
		if err := s.checkLeader(ctx); err != nil || s.mayFollow {
			return false, err
		}
	}
	switch {
	case s.holdsRebalance() && !s.rebalancing && !s.converted && s.admitsVisitors():
		return false, s.beginRebalance(ctx)
	case s.holdsRebalance():
		return false, nil
	case s.mayBeReloaded && !s.outdated && !s.rebalancing:
		// The check opens connections, which takes long at a slow broker. Neither this heartbeat's lease nor the next one waits longer for it.
		s.publish()
		if err = s.checkAssignors(ctx); err == nil {
			await.Signal(s.wake)
		}
	}
	return s.outdated || s.rebalancing, err
}

// probeGenerations sends a heartbeat, and further ones if the generation has risen, as it does when Kafka makes a consumer group classic
// again. A join would tell the generation, but a newcomer may lead by then.
func (s *session) probeGenerations(ctx context.Context) error {
	for ahead := range int32(maxProbes) {
		if err := s.heartbeatClassic(ctx, s.Generation+ahead); !errors.Is(err, kerr.IllegalGeneration) {
			s.mayFollow = s.mayFollow || err == nil && ahead > 0 && s.published.Load() != nil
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
	case resp.ErrorCode != 0 && resp.ErrorCode != kerr.RebalanceInProgress.Code:
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	s.rebalancing = resp.ErrorCode != 0
	s.Contested = s.Contested || s.rebalancing && !s.admitsVisitors()
	s.Generation = generation
	s.renew(sent)
	return nil
}
