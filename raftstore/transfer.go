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

// errStuck is the end of a leader that takes no command any more.
var errStuck = errors.New("raftstore: this node leads and Raft refuses every command, because it takes a transfer of the leadership that has failed " +
	"for unfinished; only a new start of the process helps")

// refusals are commands that Raft refused because a transfer of the leadership is under way, without having taken any since.
type refusals struct {
	mu    sync.Mutex
	begun time.Time
	term  uint64
	last  uint64 // index of the newest entry then: it grows as soon as Raft takes a command
}

// refused takes the outcome of a command. It ends a leader whose commands are all refused for longer than any transfer takes. Raft
// can forget to end one, and remembers it also when it is elected anew. A slow disk and a lost majority do not come here: Raft
// takes commands then.
func (s *Store) refused(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return
	}
	r, now, term, last := &s.refusals, time.Now(), s.raft.CurrentTerm(), s.raft.LastIndex()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != term || r.last != last {
		r.begun, r.term, r.last = now, term, last
	} else if now.Sub(r.begun) > 3*s.cfg.ProposeTimeout+handOverTries*s.cfg.HeartbeatTimeout {
		s.cfg.Fatal(errStuck)
	}
}

// refusing tells whether Raft has refused its newest command.
func (s *Store) refusing() bool {
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return s.refusals.term == s.raft.CurrentTerm() && s.refusals.last == s.raft.LastIndex()
}

// Transfer hands leadership to a voter, 0 to the one that has the most of the log. It returns when this node leads no more.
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
		return silent(to)
	}
	return s.transfer(ctx, m)
}

func silent(id uint64) error { return fmt.Errorf("%w: node %d does not answer", ErrRefused, id) }

// transfer asks a voter to lead. A transfer that has failed may go on for a moment after Raft said so, and refuses the next one.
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
		if pause(ctx, shortPause) != nil {
			return raft.ErrLeadershipTransferInProgress
		}
	}
}

// awaitMatch waits until a voter has every entry that this leader has now. While a transfer is under way Raft refuses all
// commands, and it stays under way for as long as the disk of that voter stands still.
func (s *Store) awaitMatch(ctx context.Context, id uint64) error {
	last := s.raft.LastIndex()
	for begun := time.Now(); ; {
		if s.matches(id, last) {
			return nil
		}
		if time.Since(begun) > s.cfg.HeartbeatTimeout {
			if m, _ := find(s.Members(), id); !m.Alive {
				return silent(id)
			}
			return fmt.Errorf("%w: node %d answers, but has not taken the newest entries for %v; its disk may stand still", ErrRefused, id, s.cfg.HeartbeatTimeout)
		}
		if err := pause(ctx, shortPause); err != nil {
			return err
		}
	}
}

// matches tells whether a node is known to have this leader's entries up to last.
func (s *Store) matches(id, last uint64) bool {
	p, _ := s.clusterTransport.of(id)
	return p.matched >= last
}

// heir chooses the voter to hand leadership to: the one with the most of the log among those that answer and are not in
// tried. Raft's own choice knows only what it has sent, and may fall on one that has died.
func (s *Store) heir(tried ...uint64) (best Member, ok bool) {
	for _, m := range s.Members() {
		if m.Voter && m.Alive && m.ID != s.cfg.NodeID && !slices.Contains(tried, m.ID) && (!ok || m.LastIndex > best.LastIndex) {
			best, ok = m, true
		}
	}
	return best, ok
}

// handOverTries is how often this node asks another one to lead: one may just have died, or be behind.
const handOverTries = 3

// HandOver asks Raft to let another voter lead, if this node does, before it stops. It returns when that is so, or cannot be
// had: nobody to take it, three tries that failed, or the end of ctx.
func (s *Store) HandOver(ctx context.Context) {
	if !s.cfg.lone() && s.raft.State() == raft.Leader {
		_ = s.handOver(ctx) // what failed is in the log
	}
}

// handOver asks one voter after another, the one with the most of the log first.
func (s *Store) handOver(ctx context.Context) error {
	var tried []uint64
	err := fmt.Errorf("%w: no other voter answers", ErrRefused)
	for range handOverTries {
		m, ok := s.heir(tried...)
		if !ok {
			tried = nil
			if m, ok = s.heir(); !ok {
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
		s.log.Warn("leadership was not handed over", zap.Uint64("to", m.ID), zap.Error(err))
	}
	return err
}
