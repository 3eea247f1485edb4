package raftstore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// ErrRefused is the error of a membership change that would be unsafe or is invalid; nothing has changed.
var ErrRefused = errors.New("raftstore: refused")

// maxBehind is how many entries a learner may lack when it becomes a voter: less than a second's worth under load.
const maxBehind = 250

// Member is one node of the cluster.
type Member struct {
	ID    uint64
	Addr  string // host:port, as the log has it
	Voter bool   // false: a learner

	// Of the other nodes, and known to the leader only:
	Alive     bool          // it has responded within the heartbeat timeout
	Silent    time.Duration // since its newest response; -1: it has not responded to this leader
	LastIndex uint64        // the last entry in its log then
}

// Members lists the nodes of the cluster as the newest configuration in the log has them.
func (s *Store) Members() []Member {
	var members []Member
	now := time.Now()
	for _, server := range s.configuration().Servers {
		m := Member{ID: nodeOf(server.ID), Addr: string(server.Address), Voter: server.Suffrage == raft.Voter, Silent: -1}
		if m.ID == s.cfg.NodeID {
			m.Alive, m.Silent, m.LastIndex = true, 0, s.raft.LastIndex()
		} else if s.clusterTransport != nil {
			if p, ok := s.clusterTransport.progressOf(m.ID); ok {
				m.Silent = max(now.Sub(p.contactAt), 0) // a response may have come since now
				m.LastIndex = p.lastIndex
				m.Alive = m.Silent < s.cfg.HeartbeatTimeout
			}
		}
		members = append(members, m)
	}
	return members
}

// LeaderTimeout bounds how long after its last contact with its leader a node may still name it. Raft looks at that contact only once in
// up to two heartbeat timeouts.
func (s *Store) LeaderTimeout() time.Duration { return 3 * s.cfg.HeartbeatTimeout }

// voters lists the other voters, and reports whether this node is a voter.
func (s *Store) voters() (self bool, others []uint64) {
	for _, server := range s.configuration().Servers {
		switch {
		case server.Suffrage != raft.Voter:
		case nodeOf(server.ID) == s.cfg.NodeID:
			self = true
		default:
			others = append(others, nodeOf(server.ID))
		}
	}
	return self, others
}

func find(members []Member, id uint64) (Member, bool) {
	for _, m := range members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// AddLearner adds a node without a vote; the leader begins to replicate to it at once. The caller must have checked that a daemon with
// this id responds at the address, and that it holds no state of another cluster.
func (s *Store) AddLearner(ctx context.Context, id uint64, addr string) error {
	return s.change(ctx, "added as a learner", id, func(members []Member) (raft.IndexFuture, error) {
		if id == 0 {
			return nil, fmt.Errorf("%w: a node id is at least 1", ErrRefused)
		}
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return nil, fmt.Errorf("%w: %q is not host:port", ErrRefused, addr)
		}
		for _, m := range members {
			if m.ID == id {
				return nil, fmt.Errorf("%w: node %d is a member already (%s); if it lost its data directory, remove it first", ErrRefused, id, m.Addr)
			}
			if m.Addr == addr {
				return nil, fmt.Errorf("%w: node %d has the address %s already", ErrRefused, m.ID, addr)
			}
		}
		return s.raft.AddNonvoter(serverID(id), raft.ServerAddress(addr), 0, s.cfg.ProposeTimeout), nil
	})
}

// Promote gives a learner that has caught up a vote. The caller has made sure that it is not voteless any more.
func (s *Store) Promote(ctx context.Context, id uint64) error {
	return s.change(ctx, "promoted to a voter", id, func(members []Member) (raft.IndexFuture, error) {
		m, ok := find(members, id)
		switch {
		case !ok:
			return nil, fmt.Errorf("%w: node %d is no member; add it as a learner first", ErrRefused, id)
		case m.Voter:
			return nil, fmt.Errorf("%w: node %d is a voter already", ErrRefused, id)
		case !m.Alive:
			return nil, fmt.Errorf("%w: node %d does not answer", ErrRefused, id)
		}
		if last := s.raft.LastIndex(); m.LastIndex+maxBehind < last {
			return nil, fmt.Errorf("%w: node %d has not caught up: %d of %d entries; ask again later", ErrRefused, id, m.LastIndex, last)
		}
		voters, alive := countVoters(members, id)
		if alive+1 <= (voters+1)/2 {
			return nil, fmt.Errorf("%w: with node %d the majority of %d voters would be %d, and %d of them answer", ErrRefused, id, voters+1, (voters+1)/2+1, alive+1)
		}
		return s.raft.AddVoter(serverID(id), raft.ServerAddress(m.Addr), 0, s.cfg.ProposeTimeout), nil
	})
}

// Remove removes a node. The leader does not remove itself: leadership is to be transferred before.
func (s *Store) Remove(ctx context.Context, id uint64) error {
	return s.change(ctx, "removed", id, func(members []Member) (raft.IndexFuture, error) {
		m, ok := find(members, id)
		switch {
		case !ok:
			return nil, fmt.Errorf("%w: node %d is no member", ErrRefused, id)
		case id == s.cfg.NodeID:
			return nil, fmt.Errorf("%w: node %d leads; transfer the leadership first", ErrRefused, id)
		}
		if voters, alive := countVoters(members, id); m.Voter && alive <= voters/2 {
			return nil, fmt.Errorf("%w: without node %d the majority of %d voters would be %d, and %d of them answer", ErrRefused, id, voters, voters/2+1, alive)
		}
		return s.raft.RemoveServer(serverID(id), 0, s.cfg.ProposeTimeout), nil
	})
}

// countVoters counts the voters and the live voters, leaving one node out.
func countVoters(members []Member, without uint64) (voters, alive int) {
	for _, m := range members {
		if m.Voter && m.ID != without {
			voters++
			if m.Alive {
				alive++
			}
		}
	}
	return voters, alive
}

// change runs one membership change at a time. If ctx ends before the outcome is known, the change may still take effect.
func (s *Store) change(ctx context.Context, what string, id uint64, begin func([]Member) (raft.IndexFuture, error)) error {
	if !s.changing.CompareAndSwap(false, true) {
		return fmt.Errorf("%w: another change of the members is under way", ErrRefused)
	}
	members, err := s.awaitMembers(ctx)
	if err != nil {
		s.changing.Store(false)
		return err
	}
	future, err := begin(members)
	if err != nil {
		s.changing.Store(false)
		return err
	}
	done := make(chan error, 1)
	go func() {
		err := future.Error()
		s.changing.Store(false)
		if err == nil {
			s.log.Info("the members have changed: a node was "+what, zap.Uint64("node", id), zap.String("members", describe(s.configuration())))
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			_, err = classify(err)
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("raftstore: it is unknown whether node %d was %s: no majority has responded: %w", id, what, ctx.Err())
	}
}

// awaitMembers returns the members once each has responded to this leader or timed out. A new leader has heard only from a majority.
func (s *Store) awaitMembers(ctx context.Context) ([]Member, error) {
	for {
		if !s.leads() {
			return nil, ErrNotLeader
		}
		members := s.Members()
		silent := slices.ContainsFunc(members, func(m Member) bool { return m.Silent < 0 })
		if !silent || time.Since(*s.barrierSent.Load()) >= s.cfg.HeartbeatTimeout {
			return members, nil
		}
		if err := pause(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// pollInterval is between checks of the followers' progress, and between attempts to start a transfer while the last one ends.
const pollInterval = 10 * time.Millisecond

// pause waits, and returns the error of ctx if that ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// leads reports whether Handler.Lead was called for the current term.
func (s *Store) leads() bool {
	s.leadMu.Lock()
	defer s.leadMu.Unlock()
	return s.leading != 0
}

// TakeSnapshot takes a snapshot now, and lets Raft shorten the log behind it.
func (s *Store) TakeSnapshot(ctx context.Context) error {
	done := make(chan error, 1)
	for {
		go func() { done <- s.raft.Snapshot().Error() }()
		select {
		case err := <-done:
			if errors.Is(err, raft.ErrNothingNewToSnapshot) {
				return nil
			}
			// A membership change that has just been committed must be applied first.
			if err == nil || !strings.Contains(err.Error(), "cannot take snapshot now") {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := pause(ctx, snapshotPause); err != nil {
			return err
		}
	}
}

// snapshotPause is between tries to take a snapshot.
const snapshotPause = 50 * time.Millisecond

// configured is called with each configuration, in log order. A voteless node regains its vote when a configuration lists it as a
// learner: that entry was committed without the node, and any candidate that gets its vote has the entry.
func (s *Store) configured(c raft.Configuration) {
	if s.cfg.MembersChanged != nil {
		defer s.cfg.MembersChanged()
	}
	t := s.clusterTransport
	if t == nil || !t.voteless.Load() && !plant.WipedVotes {
		return
	}
	for _, server := range c.Servers {
		if nodeOf(server.ID) != s.cfg.NodeID || server.Suffrage == raft.Voter {
			continue
		}
		s.dirMu.Lock()
		err := s.dir.change(func(id *Identity) { id.Voteless = false })
		s.dirMu.Unlock()
		if err != nil {
			_ = s.poison.fail(fmt.Errorf("raftstore: cannot record that this node is a learner: %w", err))
			return
		}
		t.voteless.Store(false)
		s.log.Info("this node is a learner of the cluster now", zap.String("members", describe(c)))
	}
}

// correctAddress lets a leader update its own address in the Raft configuration, after it has moved or was a single voter.
func (s *Store) correctAddress() {
	if s.cfg.singleVoter() || s.correcting.Load() || !s.leads() {
		return
	}
	own := s.cfg.advertised()
	m, ok := find(s.Members(), s.cfg.NodeID)
	if !ok || m.Addr == own || !m.Voter {
		return
	}
	s.correcting.Store(true)
	s.wg.Go(func() {
		defer s.correcting.Store(false)
		if !s.changing.CompareAndSwap(false, true) {
			return
		}
		defer s.changing.Store(false)
		s.log.Info("updating this node's address in the Raft configuration", zap.String("from", m.Addr), zap.String("to", own))
		if err := awaitFuture(s.raft.AddVoter(serverID(m.ID), raft.ServerAddress(own), 0, s.cfg.ProposeTimeout), s.stop); err != nil {
			s.log.Warn("cannot update this node's address in the Raft configuration", zap.Error(err))
		}
	})
}
