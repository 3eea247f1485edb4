package raftstore

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// elections counts elections and leader changes.
type elections struct {
	observed chan raft.Observation
	stood    atomic.Uint64
	spurious atomic.Uint64
	changes  atomic.Uint64
	leader   atomic.Uint64 // the newest leader that was seen, this node included; never 0 again once there was one

	// Owned by watchElections:
	reported  uint64    // the last leader reported to LeaderChanged
	previous  uint64    // the previous leader, while this node checks whether it was alive; 0: no check is running
	electedAt time.Time // when this node requested the votes that elected it
	deadline  time.Time // until when a response of the previous leader shows that it was alive
}

// watch begins to observe Raft. A dropped observation is made up for by the ticker of watchElections.
func (e *elections) watch(r *raft.Raft) {
	e.observed = make(chan raft.Observation, 64)
	r.RegisterObserver(raft.NewObserver(e.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	}))
}

// watchElections updates the counts, and reports leader changes.
func (s *Store) watchElections() {
	ticker := time.NewTicker(max(s.cfg.HeartbeatTimeout/2, 10*time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-s.stop:
			return
		case o := <-s.elections.observed:
			if o.Data == raft.Candidate {
				s.elections.stood.Add(1)
			}
		case <-ticker.C:
		}
		s.checkLeader(time.Now())
	}
}

func (s *Store) checkLeader(now time.Time) {
	e := &s.elections
	_, id := s.raft.LeaderWithID()
	leader := nodeOf(id)
	if leader != 0 && leader != e.leader.Load() {
		previous := e.leader.Swap(leader)
		e.changes.Add(1)
		e.previous = 0
		transferred := s.clusterTransport != nil && s.clusterTransport.transferTerm.Load() == s.raft.CurrentTerm()
		if leader == s.cfg.NodeID && previous != 0 && !transferred && s.clusterTransport != nil {
			if stood := s.clusterTransport.stood.Load(); stood != nil {
				e.previous, e.electedAt, e.deadline = previous, *stood, stood.Add(s.cfg.HeartbeatTimeout)
			}
		}
	}
	if e.previous != 0 {
		s.checkSpurious(now)
	}
	if leader != e.reported {
		e.reported = leader
		if s.cfg.LeaderChanged != nil {
			s.cfg.LeaderChanged(leader)
		}
	}
}

// checkSpurious counts an election as spurious if the previous leader responds to this node's first request: it was alive, and only slow
// or unreachable.
func (s *Store) checkSpurious(now time.Time) {
	e := &s.elections
	p, ok := s.clusterTransport.progressOf(e.previous)
	switch {
	case p.failedAt.After(e.electedAt) || now.After(e.deadline):
		e.previous = 0
	case ok && p.contactAt.After(e.electedAt):
		previous := e.previous
		e.previous = 0
		e.spurious.Add(1)
		s.log.Warn("this node was elected although the previous leader was alive", zap.Uint64("before", previous))
	}
}

// Leader returns the leader that this node knows, and its addresses, the best first; 0 if none is known.
func (s *Store) Leader() (id uint64, addrs []string) {
	_, leader := s.raft.LeaderWithID()
	id = nodeOf(leader)
	if id == 0 {
		return 0, nil
	}
	return id, s.Addresses(id)
}
