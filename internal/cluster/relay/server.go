package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
)

// Member is a node of the cluster and its addresses (host:port), the best first.
type Member struct {
	ID    uint64
	Addrs []string
}

// ServerConfig configures a [Server]. All fields are required.
type ServerConfig struct {
	NodeID      uint64
	Coordinator Coordinator
	// Members lists all members; this node may be among them.
	Members func() []Member
	// Dial connects to a node; peer.Port has it.
	Dial func(ctx context.Context, kind peer.Kind, addr string, id uint64) (*peer.Conn, error)
	// Query serves an HTTP request that another node has forwarded. target is the path and query string, and body is JSON.
	Query  func(ctx context.Context, target string) (status int, body []byte)
	Logger *zap.Logger
}

const (
	dialTimeout = 2 * time.Second        // for each address
	dialPause   = 100 * time.Millisecond // between tries to reach a member
)

// Server passes the requests that other nodes forward to the coordinator, while this node leads.
type Server struct {
	cfg ServerConfig
	ctx context.Context // ends with Close
	end context.CancelFunc

	mu         sync.Mutex
	leaderTerm *leaderTerm // nil: this node does not lead
	links      sync.WaitGroup
}

// leaderTerm is one term in which this node leads.
type leaderTerm struct {
	term   uint64
	ctx    context.Context // ends with the term
	end    context.CancelFunc
	linked map[uint64]struct{} // members whose link is kept up
}

// NewServer returns a server of a node that does not lead.
func NewServer(cfg ServerConfig) *Server {
	s := &Server{cfg: cfg}
	s.ctx, s.end = context.WithCancel(context.Background())
	return s
}

// Lead connects to all members. Call it after the coordinator's Lead.
func (s *Server) Lead(term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resign()
	if s.ctx.Err() != nil {
		return
	}
	r := &leaderTerm{term: term, linked: make(map[uint64]struct{})}
	r.ctx, r.end = context.WithCancel(context.Background())
	s.leaderTerm = r
	s.startLinks()
}

// Resign ends the term. Pending requests still get the responses that the coordinator gives.
func (s *Server) Resign() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resign()
}

func (s *Server) resign() {
	if s.leaderTerm != nil {
		s.leaderTerm.end()
		s.leaderTerm = nil
	}
}

// MembersChanged reports that the result of [ServerConfig].Members has changed.
func (s *Server) MembersChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leaderTerm != nil {
		s.startLinks()
	}
}

// Close ends all links and waits for them.
func (s *Server) Close() {
	s.mu.Lock()
	s.end()
	s.resign()
	s.mu.Unlock()
	s.links.Wait()
}

// startLinks starts a link to each member that has none. The lock is held.
func (s *Server) startLinks() {
	for _, m := range s.cfg.Members() {
		if _, ok := s.leaderTerm.linked[m.ID]; ok || m.ID == s.cfg.NodeID {
			continue
		}
		s.leaderTerm.linked[m.ID] = struct{}{}
		f := &follower{server: s, leaderTerm: s.leaderTerm, id: m.ID, streams: make(map[uint64]*queue)}
		s.links.Go(f.run)
	}
}

// leave reports whether a node has left the cluster, and if so forgets it, so that it can join again.
func (s *Server) leave(r *leaderTerm, id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.addresses(id)) > 0 {
		return false
	}
	delete(r.linked, id)
	return true
}

func (s *Server) addresses(id uint64) []string {
	for _, m := range s.cfg.Members() {
		if m.ID == id {
			return m.Addrs
		}
	}
	return nil
}

// run keeps up the link to a follower as long as the term lasts and it is a member.
func (f *follower) run() {
	var logged string // the last reason in the log
	for f.leaderTerm.ctx.Err() == nil && !f.server.leave(f.leaderTerm, f.id) {
		c, err := f.dial()
		if err == nil {
			logged = ""
			f.server.cfg.Logger.Info("another node forwards group requests to this leader", zap.Uint64("node", f.id), zap.Uint64("term", f.leaderTerm.term))
			err = f.serve(c)
			_ = c.Close()
			f.server.cfg.Logger.Info("the link to another node has ended", zap.Uint64("node", f.id), zap.Uint64("term", f.leaderTerm.term), zap.Error(err))
		} else if refused, ok := errors.AsType[*refusedError](err); ok && logged != refused.Error() && f.leaderTerm.ctx.Err() == nil {
			logged = refused.Error()
			f.server.cfg.Logger.Warn("another node refuses the link of this leader", zap.Uint64("node", f.id), zap.Error(err))
		}
		select {
		case <-f.leaderTerm.ctx.Done():
		case <-time.After(dialPause):
		}
	}
}

// refusedError is the refusal of a greeting.
type refusedError struct{ status, version byte }

func (e *refusedError) Error() string {
	if e.status == welcomeStale {
		return "it knows a newer leader"
	}
	return fmt.Sprintf("the peer uses version %d of the relay protocol, and this node uses %d", e.version, version)
}

// dial connects to the follower and greets it.
func (f *follower) dial() (c *peer.Conn, err error) {
	err = fmt.Errorf("no address is known for node %d", f.id)
	for _, addr := range f.server.addresses(f.id) {
		if c, err = f.dialAt(addr); err == nil {
			break
		}
	}
	return c, err
}

func (f *follower) dialAt(addr string) (*peer.Conn, error) {
	ctx, cancel := context.WithTimeout(f.leaderTerm.ctx, dialTimeout)
	defer cancel()
	c, err := f.server.cfg.Dial(ctx, peer.Relay, addr, f.id)
	if err != nil {
		return nil, err
	}
	if err := greet(ctx, c, f.leaderTerm.term); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}
