package raftstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// errStuck ends a leader that accepts no more commands.
var errStuck = errors.New("raftstore: this leader refuses every command, because Raft still considers a failed leadership transfer " +
	"to be in progress; restart the process")

// refusals tracks a run of commands that Raft refused because of a leadership transfer.
type refusals struct {
	mu      sync.Mutex
	begunAt time.Time
	term    uint64
	last    uint64 // the last log index then; it grows as soon as Raft accepts a command
}

// refused is called with the error of a command. It ends a leader whose commands are all refused for longer than any transfer takes. Raft
// can fail to clear its transfer flag, which then survives even a re-election. A slow disk or a lost majority does not cause this: Raft
// accepts commands then.
func (s *Store) refused(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return
	}
	r, now, term, last := &s.refusals, time.Now(), s.raft.CurrentTerm(), s.raft.LastIndex()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != term || r.last != last {
		r.begunAt, r.term, r.last = now, term, last
	} else if now.Sub(r.begunAt) > 3*s.cfg.ProposeTimeout+transferAttempts*s.cfg.HeartbeatTimeout {
		s.cfg.Fatal(errStuck)
	}
}

// refusing reports whether Raft has refused its newest command.
func (s *Store) refusing() bool {
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return s.refusals.term == s.raft.CurrentTerm() && s.refusals.last == s.raft.LastIndex()
}

// Transfer transfers leadership to a voter; 0 selects the one with the longest log. It returns when this node has stepped down.
func (s *Store) Transfer(ctx context.Context, to uint64) error {
	members, err := s.awaitMembers(ctx)
	if err != nil {
		return err
	}
	if to == 0 {
		return s.handOver(ctx)
	}
	m, ok := find(members, to)
	switch {
	case !ok || !m.Voter:
		return fmt.Errorf("%w: node %d is no voter", ErrRefused, to)
	case to == s.cfg.NodeID:
		return nil
	case !m.Alive:
		return notResponding(to)
	}
	return s.transfer(ctx, m)
}

func notResponding(id uint64) error { return fmt.Errorf("%w: node %d does not answer", ErrRefused, id) }

// transfer transfers leadership to one voter. Raft ends a failed transfer a moment after it has reported the error, and refuses the next
// one until then.
func (s *Store) transfer(ctx context.Context, to Member) error {
	if err := s.awaitMatch(ctx, to.ID); err != nil {
		return err
	}
	for {
		done := make(chan error, 1)
		go func() {
			done <- s.raft.LeadershipTransferToServer(serverID(to.ID), raft.ServerAddress(to.Addr)).Error()
		}()
		select {
		case err := <-done:
			if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if pause(ctx, pollInterval) != nil {
			return raft.ErrLeadershipTransferInProgress
		}
	}
}

// awaitMatch waits until a voter has every entry that this leader has now. Raft refuses all commands during a transfer, and the transfer
// lasts for as long as that voter's disk is stalled.
func (s *Store) awaitMatch(ctx context.Context, id uint64) error {
	last := s.raft.LastIndex()
	for begun := time.Now(); ; {
		if s.matches(id, last) {
			return nil
		}
		if time.Since(begun) > s.cfg.HeartbeatTimeout {
			if m, _ := find(s.Members(), id); !m.Alive {
				return notResponding(id)
			}
			return fmt.Errorf("%w: node %d responds, but has not stored the newest entries for %v; its disk may be stalled", ErrRefused, id, s.cfg.HeartbeatTimeout)
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// matches reports whether a node is known to have this leader's entries up to last.
func (s *Store) matches(id, last uint64) bool {
	p, _ := s.clusterTransport.progressOf(id)
	return p.matched >= last
}

// transferTarget chooses the live voter with the longest log that is not in tried. Raft's own choice considers only the entries that it
// has sent, and may select a dead node.
func (s *Store) transferTarget(tried ...uint64) (best Member, ok bool) {
	for _, m := range s.Members() {
		if m.Voter && m.Alive && m.ID != s.cfg.NodeID && !slices.Contains(tried, m.ID) && (!ok || m.LastIndex > best.LastIndex) {
			best, ok = m, true
		}
	}
	return best, ok
}

// transferAttempts is how often this node tries to transfer leadership: a target may just have died, or be behind.
const transferAttempts = 3

// HandOver transfers leadership before this node stops, if it is the leader. It gives up if no other voter is alive, after three failed
// attempts, or when ctx ends.
func (s *Store) HandOver(ctx context.Context) {
	if !s.cfg.singleVoter() && s.raft.State() == raft.Leader {
		_ = s.handOver(ctx) // failures are logged
	}
}

// handOver tries one voter after another, the one with the longest log first.
func (s *Store) handOver(ctx context.Context) error {
	var tried []uint64
	err := fmt.Errorf("%w: no other voter answers", ErrRefused)
	for range transferAttempts {
		m, ok := s.transferTarget(tried...)
		if !ok {
			tried = nil
			if m, ok = s.transferTarget(); !ok {
				return err
			}
		}
		tried = append(tried, m.ID)
		if err = s.transfer(ctx, m); err == nil || s.raft.State() != raft.Leader {
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		s.log.Warn("cannot transfer leadership", zap.Uint64("to", m.ID), zap.Error(err))
	}
	return err
}
