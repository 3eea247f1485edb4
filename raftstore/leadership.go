package raftstore

import (
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// watchLeadership follows Raft's notifications, which must always be drained.
func (s *Store) watchLeadership() {
	for {
		select {
		case <-s.stop:
			return
		case leads := <-s.notify:
			if leads {
				s.proposeBarrier()
			} else {
				s.resign(0)
			}
		}
	}
}

// proposeBarrier proposes an empty batch. When it is applied, all earlier entries have been passed to the handler. Unlike Raft's own
// barrier it reaches the FSM, so that Handler.Lead comes in log order.
func (s *Store) proposeBarrier() {
	b := make([]byte, envelopeHead)
	now := time.Now()
	putEnvelopeHead(b, s.proposer.origin, 0, now.UnixMilli())
	s.barrierSent.Store(&now)
	// Apply blocks while Raft's main loop waits for a stalled disk, so it runs in the background. The FSM sees a success. A failure is
	// either a lost leadership, which is notified, or is repaired by retryBarrier.
	s.wg.Go(func() {
		future := s.raft.Apply(b, s.cfg.ProposeTimeout)
		go func() { s.refused(future.Error()) }() // not waited for: Raft leaves some futures unresolved at shutdown
	})
}

// led is called when a barrier of this node was applied.
func (s *Store) led(term uint64) {
	s.leadMu.Lock()
	defer s.leadMu.Unlock()
	if s.leading == term || s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
		return // leadership was lost meanwhile, or is announced already
	}
	s.leading = term
	s.proposer.lead(term)
	s.log.Info("this node leads", zap.Uint64("term", term))
	s.handler.Lead(term)
}

// resign fails the commands that were never sent, and then reports the end of the term (0: any term) to the handler. In this order the
// handler learns which commands had no effect while it still tracks them.
func (s *Store) resign(term uint64) {
	s.leadMu.Lock()
	defer s.leadMu.Unlock()
	if s.leading == 0 || (term != 0 && s.leading != term) {
		return
	}
	unsent := s.proposer.resign()
	_, id := s.raft.LeaderWithID()
	leader := nodeOf(id)
	if leader == s.cfg.NodeID {
		leader = 0
	}
	s.log.Info("this node leads no more", zap.Uint64("term", s.leading), zap.Uint64("leader", leader))
	s.leading = 0
	if len(unsent) > 0 {
		s.handler.Failed(unsent, ErrNotLeader, false)
	}
	s.handler.Resign(leader)
}

// retryBarrier repeats a barrier that Raft refused, for example during a leadership transfer that failed. That also shows whether Raft
// accepts commands again.
func (s *Store) retryBarrier(now time.Time) {
	if s.raft.State() != raft.Leader {
		return
	}
	s.leadMu.Lock()
	leading := s.leading
	s.leadMu.Unlock()
	if barrierSent := s.barrierSent.Load(); (leading == 0 || s.refusing()) && (barrierSent == nil || now.Sub(*barrierSent) > s.cfg.ProposeTimeout) {
		s.proposeBarrier()
	}
}

// watchStall handles a stalled disk. Heartbeats do not need the disk, so the followers would never elect another leader.
func (s *Store) watchStall(now time.Time) {
	stalled := s.files.log.stalled(now)
	sent, ok := s.proposer.oldest()
	late := ok && now.Sub(sent) > s.cfg.StallTimeout
	if stalled <= s.cfg.StallTimeout && !late {
		s.stallLogged = false
		return
	}
	if !s.stallLogged {
		s.stallLogged = true
		s.log.Error("commits are stalled", zap.Duration("disk_silent", stalled), zap.Bool("lone_voter", s.cfg.singleVoter()))
		if !s.cfg.singleVoter() && s.raft.State() == raft.Leader {
			// Raft starts the transfer as soon as its main loop is free; the result is not needed.
			if m, ok := s.transferTarget(); ok && s.matches(m.ID, s.raft.LastIndex()) {
				s.raft.LeadershipTransferToServer(serverID(m.ID), raft.ServerAddress(m.Addr))
			}
		}
	}
	if !s.cfg.singleVoter() && stalled > 2*s.cfg.StallTimeout && (s.raft.State() == raft.Leader || s.overlapped.unsynced.Load() != 0) {
		// Raft's main loop is blocked on the disk, in its next write or during the transfer. Only ending the process helps.
		s.cfg.Fatal(errStalled)
	}
}
