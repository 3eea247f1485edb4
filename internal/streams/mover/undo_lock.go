package mover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
)

// The daemons' record keeps the application from starting on the daemon during an undo. Kafka knows nothing of it, and Kafka Streams would
// create a missing changelog and run without its state. So the command joins the group at Kafka, with an assignor that no instance has. The
// member is static: it outlasts a killed command by its session, and a later command replaces it, which fences the earlier one.

const (
	lockName = "coordinatord-undo" // the member's instance id, and its assignor
	// lockSession is Kafka's default of group.max.session.timeout.ms.
	lockSession = 30 * time.Minute
)

// A groupLock is the command's member in the application's group at Kafka.
type groupLock struct {
	kafka  *kgo.Client
	group  string
	member guardmember.Identity
}

// take joins the group. The daemon's guard member leaves it a moment after the last instance's session has ended, so a refusal is retried.
func (l *groupLock) take(ctx context.Context) error {
	session := lockSession
	err := retry(ctx, func() error {
		err := l.join(ctx, session)
		for ; errors.Is(err, kerr.InvalidSessionTimeout) && session > time.Second; err = l.join(ctx, session) {
			session /= 2
		}
		if errors.Is(err, kerr.InconsistentGroupProtocol) || errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.RebalanceInProgress) {
			return errors.New("it has members there: stop all instances, and wait until their sessions have ended")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot hold its group at Kafka: %w", err)
	}
	return nil
}

func (l *groupLock) join(ctx context.Context, session time.Duration) error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.InstanceID, join.ProtocolType = l.group, new(lockName), "consumer"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = int32(session.Milliseconds()), int32(time.Minute.Milliseconds())
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: lockName, Metadata: consumerproto.EncodeSubscription(nil)}}
	joined, err := join.RequestWith(ctx, l.kafka)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	l.member = guardmember.Identity{MemberID: joined.MemberID, Generation: joined.Generation}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.InstanceID, sync.MemberID, sync.Generation = l.group, join.InstanceID, joined.MemberID, joined.Generation
	sync.ProtocolType, sync.Protocol = &join.ProtocolType, new(lockName)
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: consumerproto.EncodeAssignment(nil)}}
	synced, err := sync.RequestWith(ctx, l.kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

// confirm renews the session, and fails if another command has taken the lock.
func (l *groupLock) confirm(ctx context.Context) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.InstanceID, req.MemberID, req.Generation = l.group, new(lockName), l.member.MemberID, l.member.Generation
	err := retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, l.kafka)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return fmt.Errorf("this command no longer holds its group at Kafka: %w", err)
	}
	return nil
}

// commit stores offsets at Kafka, which takes them only from a member. details has their topics.
func (l *groupLock) commit(ctx context.Context, offsets kadm.Offsets, details kadm.TopicDetails) error {
	size := func(o kadm.Offset) int { return commitsize.Of(l.group, o.Topic, o.Metadata) }
	send := func(part []kadm.Offset) error {
		some := migrate.Offsets{}
		for _, o := range part {
			some[migrate.Partition{Topic: o.Topic, Number: o.Partition}] = migrate.Offset{At: o.At, LeaderEpoch: -1, Metadata: o.Metadata, TopicID: [16]byte(details[o.Topic].ID)}
		}
		return migrate.Client{Client: l.kafka}.CommitAs(ctx, l.group, l.member, some)
	}
	return retry(ctx, func() error { return commitsize.Commit(new(commitsize.Limit), offsets.Sorted(), size, send) })
}

// release removes the member. A lock that was never taken removes that of any earlier command.
func (l *groupLock) release(ctx context.Context) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.Members = l.group, []kmsg.LeaveGroupRequestMember{{MemberID: l.member.MemberID, InstanceID: new(lockName)}}
	err := retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, l.kafka)
		if err != nil {
			return err
		}
		if len(resp.Members) == 1 && resp.ErrorCode == 0 {
			return kerr.ErrorForCode(resp.Members[0].ErrorCode)
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil && !errors.Is(err, kerr.UnknownMemberID) && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot leave its group at Kafka: %w", err)
	}
	return nil
}
