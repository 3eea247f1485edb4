package guardmember

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// This file has the part of a classic guard member in a rebalance that it shares with other members.

// assignments returns those of a rebalance that the guard member leads, and notes its other members.
func (s *session) assignments(ctx context.Context, joined *kmsg.JoinGroupResponse) (list []kmsg.SyncGroupRequestGroupAssignment) {
	others, d := joinedMembers(joined, s.MemberID), s.pool.cfg.Directory
	s.noteOthers(others)
	if len(s.visited) > 0 {
		limited, cancel := s.bounded(ctx)
		defer cancel()
		_, _ = d.RefreshAllowed(limited, s.visited) // after an error the cache serves, and followSpec finds the difference
		for i := range others {
			if slices.ContainsFunc(others[i].Topics, d.Denied) {
				others[i].Topics = nil
			}
		}
		s.noteOthers(others)
	}
	s.served = s.cachedTopics(s.visited)
	r := round{own: s.topics, held: s.held, visited: s.served, last: s.given}
	if joined.Protocol != nil {
		r.protocol = *joined.Protocol
	}
	for _, m := range others {
		if s.admitsVisitors() && m.Visits(s.own) {
			r.visitors = append(r.visitors, m)
		} else {
			r.readers = append(r.readers, m)
		}
	}
	own, visitors := r.assign()
	list = append(list, kmsg.SyncGroupRequestGroupAssignment{MemberID: s.MemberID, MemberAssignment: consumerproto.EncodeAssignment(own)})
	for _, m := range r.readers {
		list = append(list, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.ID, MemberAssignment: s.dialect.emptyAssignment(m.subscription)})
	}
	s.given = nil
	for _, m := range r.visitors {
		s.noteGiven(m.ID, visitors[m.ID])
		list = append(list, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.ID, MemberAssignment: consumerproto.EncodeAssignmentFor(m.subscription, visitors[m.ID])})
	}
	return list
}

func (s *session) noteGiven(member string, sets []consumerproto.PartitionSet) {
	if s.given == nil {
		s.given = make(map[partition]string)
	}
	for _, set := range sets {
		for _, n := range set.Partitions {
			s.given[partition{set.Topic, n}] = member
		}
	}
}

// resumeBeside takes the last assignment from the description of a stable group. It reports whether that is complete.
func (s *session) resumeBeside(g *Group, own Member) bool {
	others := g.others(own.ID)
	for _, m := range others {
		sets, _ := consumerproto.ReadAssignment(m.assignment)
		s.noteGiven(m.ID, sets)
	}
	s.served = s.cachedTopics(s.visited)
	granted := inAssignment(own.assignment)
	lacksOwn := func(t topic) bool { return len(granted(t)) != int(t.partitions) }
	lacksOwner := func(t topic) bool {
		return slices.ContainsFunc(numbersBelow(t.partitions), func(n int32) bool { return s.given[partition{t.name, n}] == "" })
	}
	return !s.Contested && !slices.ContainsFunc(s.topics, lacksOwn) && !slices.ContainsFunc(s.served, lacksOwner)
}

// keepLease renews the lease while a join waits for other members, until stop is called. Nothing else may publish meanwhile.
func (s *session) keepLease(ctx context.Context) (stop func()) {
	started, sender, timeout := s.published.Load(), s.Identity, s.timeout
	if started == nil {
		return func() {}
	}
	waiting, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for await.Sleep(waiting, heartbeatInterval) {
			sent := time.Now()
			// A cancelled request would close the connection that all heartbeats share.
			resp, err := (&kmsg.HeartbeatRequest{Group: s.group, MemberID: sender.MemberID, Generation: sender.Generation}).RequestWith(ctx, s)
			if err == nil && (resp.ErrorCode == 0 || resp.ErrorCode == kerr.RebalanceInProgress.Code) {
				renewed := *started
				renewed.Until = sent.Add(timeout)
				s.published.Store(&renewed)
			}
		}
	}()
	return func() {
		cancel()
		<-done
		if until := s.published.Load().Until; until.After(s.Until) {
			s.Until = until
		}
	}
}

// holdsRebalance reports whether the guard member stays out of a rebalance, so that the other members wait in their joins. Shortly before
// it leaves, that lets them start at once: in a stable group they would learn of it only with their next heartbeats.
func (s *session) holdsRebalance() bool {
	leaves := s.pool.cfg.Leaves != nil && s.pool.cfg.Leaves(s.group)
	return s.Contested && (!s.admitsVisitors() || leaves && len(s.visited) == 0)
}

// beginRebalance makes the members of a stable group join again. The guard member's own join would also complete the rebalance, so a
// second one joins and leaves.
func (s *session) beginRebalance(ctx context.Context) error {
	second := &session{pool: s.pool, group: s.group, timeout: s.timeout, assignors: s.assignors}
	second.spec.Store(s.spec.Load())
	return s.withConnection(ctx, prompt, func(conn *kafka.BareConn) error {
		ctx, cancel := s.bounded(ctx)
		defer cancel()
		resp, err := second.requestID(ctx, conn.As(s.pool.owner(s.group).idPrefix()))
		if err != nil || resp.ErrorCode != kerr.MemberIDRequired.Code {
			return err // the group may be full
		}
		second.MemberID = resp.MemberID
		join, ended := second.joinRequest(), make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = join.RequestWith(ctx, conn.As(ClientID)) // it ends with the removal
		}()
		err = second.awaitListed(ctx)
		second.abandon(ctx)
		<-ended
		return err
	})
}

// awaitListed waits until Kafka's group has the member.
func (s *session) awaitListed(ctx context.Context) error {
	for await.Sleep(ctx, pollInterval) {
		g, err := s.pool.Describe(ctx, s.group)
		if _, listed := g.member(s.MemberID); listed || err != nil {
			return err
		}
	}
	return ctx.Err()
}

// followConverted is for a classic guard member whose group a newcomer has made a consumer group, where the broker assigns.
func (s *session) followConverted(ctx context.Context) error {
	err := s.readGroup(ctx)
	if errors.Is(err, errClassic) { // the last member with the consumer protocol has left
		s.converted, s.mayFollow = false, true
		return nil
	}
	s.outdated = s.outdated || s.releases
	return err
}

// checkLeader follows the conversion of a consumer group into a classic one, for which Kafka picks any member as the leader. That one would
// assign the guard member's partitions. So the guard member stays out of the rebalance until only known visitors are left beside it.
func (s *session) checkLeader(ctx context.Context) error {
	g, err := s.pool.Describe(ctx, s.group)
	if err != nil {
		return err
	}
	s.mayFollow = !g.Consumer && slices.ContainsFunc(g.others(s.MemberID), func(m Member) bool { return !slices.Contains(s.visitors, m.ID) })
	s.Contested = s.Contested || s.mayFollow
	s.outdated = true
	return nil
}
