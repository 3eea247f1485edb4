package raftstore

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// A killed process closes its connections, and its port refuses new ones. A follower that sees both knows that the leader is dead. It
// stands for election as soon as the leader's lease is over, instead of after one to three heartbeat timeouts. Safety does not depend on
// this: the other nodes grant neither a vote nor a pre-vote while they hear from the leader themselves.

const (
	probeTimeout = 200 * time.Millisecond
	maxStagger   = 250 * time.Millisecond // Raft's shutdown may wait for one round of staggered elections
)

// watchedLayer reports the ids of nodes whose inbound connections close.
type watchedLayer struct {
	raft.StreamLayer
	gone chan uint64 // receives the node ids
}

func newWatchedLayer(l raft.StreamLayer) *watchedLayer {
	return &watchedLayer{StreamLayer: l, gone: make(chan uint64, 16)}
}

// Accept implements net.Listener.
func (l *watchedLayer) Accept() (net.Conn, error) {
	c, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	if conn, ok := c.(interface{ PeerID() uint64 }); ok {
		return &watchedConn{Conn: c, layer: l, peer: conn.PeerID()}, nil
	}
	return c, nil
}

// watchedConn is an accepted connection.
type watchedConn struct {
	net.Conn
	layer *watchedLayer
	peer  uint64
	once  sync.Once
}

// Close implements net.Conn.
func (c *watchedConn) Close() error {
	c.once.Do(func() {
		select {
		case c.layer.gone <- c.peer:
		default: // a connection of that node is being checked already, or many nodes disconnect at once
		}
	})
	return c.Conn.Close()
}

// watchPeers checks whether a closed connection means that the leader has died.
func (s *Store) watchPeers() {
	if s.layer == nil {
		return
	}
	for {
		select {
		case <-s.stop:
			return
		case id := <-s.layer.gone:
			if s.leaderDied(id) {
				s.electEarly(id)
			}
		}
	}
}

// leaderDied reports whether the node whose connection has closed is the leader, and its process has ended. A dying process may close its
// port a moment after its connections, so the check is repeated until the leader is heard again or its lease is over.
func (s *Store) leaderDied(id uint64) bool {
	lease := s.cfg.HeartbeatTimeout / 2
	interval := lease / 20
	for begun := time.Now(); time.Since(begun) < lease; {
		// Its last messages may still arrive on other connections just after one has closed.
		if leader, _ := s.Leader(); leader != id || s.raft.LastContact().After(begun.Add(interval)) {
			return false
		}
		if s.Refuses(id) {
			return true
		}
		if !s.pause(interval) {
			return false
		}
	}
	return false
}

// Refuses reports whether all addresses of a node refuse connections, which means that its process has ended. It takes 200 ms at most; a
// node that is silent for that time is not known to have ended.
func (s *Store) Refuses(id uint64) bool {
	if s.layer == nil {
		return false
	}
	target, err := addresses{s}.ServerAddr(serverID(id))
	if err != nil {
		return false
	}
	c, err := s.layer.Dial(target, probeTimeout)
	if err == nil {
		_ = c.Close()
		return false
	}
	for _, e := range unjoin(err) {
		if !errors.Is(e, syscall.ECONNREFUSED) {
			return false
		}
	}
	return true
}

// unjoin returns the parts of a joined error.
func unjoin(err error) []error {
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		return j.Unwrap()
	}
	return []error{err}
}

// stagger returns how long this node lets the other survivors go first, and the duration of a whole round. They stand for election in the
// order of their ids, since simultaneous candidates would split the vote.
func (s *Store) stagger(gone uint64) (wait, round time.Duration) {
	turn := min(s.cfg.HeartbeatTimeout/12, maxStagger)
	round = turn
	_, others := s.voters()
	for _, id := range others {
		if id == gone {
			continue
		}
		if round += turn; id < s.cfg.NodeID {
			wait += turn
		}
	}
	return wait, round
}

// electEarly shortens the timeouts until there is a new leader, for four heartbeat timeouts at most.
func (s *Store) electEarly(gone uint64) {
	lease := s.cfg.HeartbeatTimeout / 2
	wait, round := s.stagger(gone)
	// Counted from now, since the followers notice the death together but may have heard the leader at different times.
	if !s.pause(lease + wait) {
		return
	}
	if leader, _ := s.Leader(); leader != gone || time.Since(s.raft.LastContact()) < lease {
		return
	}
	s.log.Info("the leader's port refuses connections: this node stands for election", zap.Uint64("leader", gone))
	s.clusterTransport.preVoteRetry.Store(int64(round))
	defer s.clusterTransport.preVoteRetry.Store(0)
	s.reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = lease, lease })
	defer s.reload(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = s.cfg.HeartbeatTimeout, s.cfg.HeartbeatTimeout
	})
	for end := time.Now().Add(4 * s.cfg.HeartbeatTimeout); time.Now().Before(end); {
		if !s.pause(lease / 10) {
			return
		}
		if leader, _ := s.Leader(); leader != 0 && leader != gone {
			return
		}
	}
}

// pause waits for d, and returns false if the store is closed first.
func (s *Store) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-s.stop:
		return false
	case <-t.C:
		return true
	}
}

// reload changes Raft's reloadable configuration.
func (s *Store) reload(change func(c *raft.ReloadableConfig)) {
	s.reloadMu.Lock()
	defer s.reloadMu.Unlock()
	rc := s.raft.ReloadableConfig()
	change(&rc)
	if err := s.raft.ReloadConfig(rc); err != nil {
		s.log.Error("cannot reload Raft's configuration", zap.Error(err))
	}
}
