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

// A process that is killed closes its connections, and its port refuses new ones: that its node leads no more is known at
// once, and need not be found out by its silence. A follower that sees both stands for election as soon as the lease of the
// leader is over, instead of after one to three times that. Nothing is safe or unsafe by it: the others grant no vote, nor a
// pre-vote, as long as they hear from the leader themselves.

const (
	probeTimeout = 200 * time.Millisecond
	maxTurn      = 250 * time.Millisecond // Raft's shutdown waits for a round of turns
)

// watchedLayer tells when connections of other nodes end.
type watchedLayer struct {
	raft.StreamLayer
	gone chan uint64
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
	if of, ok := c.(interface{ PeerID() uint64 }); ok {
		return &watchedConn{Conn: c, layer: l, peer: of.PeerID()}, nil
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
		default: // another one of it is looked into already, or many nodes go at once
		}
	})
	return c.Conn.Close()
}

// watchPeers looks into connections that ended.
func (s *Store) watchPeers() {
	if s.layer == nil {
		return
	}
	for {
		select {
		case <-s.stop:
			return
		case id := <-s.layer.gone:
			if s.dead(id) {
				s.hurry(id)
			}
		}
	}
}

// dead tells whether the node whose connection has ended leads no more because its process has gone. The port of a process
// that dies may be closed a moment after its connections: the question is repeated until the leader is heard again or, by its
// silence, its lease is over.
func (s *Store) dead(id uint64) bool {
	lease := s.cfg.HeartbeatTimeout / 2
	for begun := time.Now(); time.Since(begun) < lease; {
		if leader, _ := s.Leader(); leader != id || s.raft.LastContact().After(begun) {
			return false
		}
		if s.Refuses(id) {
			return true
		}
		if !s.pause(lease / 20) {
			return false
		}
	}
	return false
}

// Refuses tells whether nobody listens at any of a node's addresses: its process has ended. It takes 200 ms at most; a node of
// which nothing is heard in that time is not known to have ended.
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
	for _, e := range leaves(err) {
		if !errors.Is(e, syscall.ECONNREFUSED) {
			return false
		}
	}
	return true
}

// leaves takes a joined error apart.
func leaves(err error) []error {
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		return j.Unwrap()
	}
	return []error{err}
}

// turns returns how long this node lets the other survivors go first, and how long it takes until all have had their turn. They
// stand for election in the order of their ids: at the same moment, each would vote for itself.
func (s *Store) turns(gone uint64) (wait, round time.Duration) {
	turn := min(s.cfg.HeartbeatTimeout/12, maxTurn)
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

// hurry shortens the time-outs until another node leads, or for a while.
func (s *Store) hurry(gone uint64) {
	lease := s.cfg.HeartbeatTimeout / 2
	wait, round := s.turns(gone)
	// Counted from now, since the followers notice the death together but may have heard the leader at different times.
	if !s.pause(lease + wait) {
		return
	}
	if leader, _ := s.Leader(); leader != gone || time.Since(s.raft.LastContact()) < lease {
		return
	}
	s.log.Info("the leader has gone, its port refuses connections: this node stands for election", zap.Uint64("leader", gone))
	s.clusterTransport.askAgain.Store(int64(round))
	defer s.clusterTransport.askAgain.Store(0)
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

// pause waits, and tells whether the store goes on.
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

// reload changes what of Raft's configuration can be changed while it runs.
func (s *Store) reload(change func(c *raft.ReloadableConfig)) {
	s.reloadMu.Lock()
	defer s.reloadMu.Unlock()
	rc := s.raft.ReloadableConfig()
	change(&rc)
	if err := s.raft.ReloadConfig(rc); err != nil {
		s.log.Error("Raft's configuration cannot be changed", zap.Error(err))
	}
}
