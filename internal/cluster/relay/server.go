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

// ServerConfig says what a [Server] works with. All fields are required.
type ServerConfig struct {
	NodeID      uint64
	Coordinator Coordinator
	// Members lists all members; this node may be among them.
	Members func() []Member
	// Dial connects to a node; peer.Port has it.
	Dial func(ctx context.Context, kind peer.Kind, addr string, id uint64) (*peer.Conn, error)
	// View answers a path with its query, which another node was asked for over HTTP: with HTTP's status, and JSON.
	View   func(ctx context.Context, target string) (status int, body []byte)
	Logger *zap.Logger
}

const (
	dialTimeout = 2 * time.Second        // of one address
	dialPause   = 100 * time.Millisecond // between tries to reach a member
)

// Server has the requests that other nodes pass on served while this node leads.
type Server struct {
	cfg ServerConfig
	ctx context.Context // ends with Close
	end context.CancelFunc

	mu    sync.Mutex
	reign *reign // nil: this node does not lead
	links sync.WaitGroup
}

// reign is one term in which this node leads.
type reign struct {
	term   uint64
	ctx    context.Context // ends with it
	end    context.CancelFunc
	linked map[uint64]struct{} // members whose link is kept up
}

// NewServer returns a server of a node that does not lead.
func NewServer(cfg ServerConfig) *Server {
	s := &Server{cfg: cfg}
	s.ctx, s.end = context.WithCancel(context.Background())
	return s
}

// Lead connects to all members. The coordinator has to know of the term before.
func (s *Server) Lead(term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resign()
	if s.ctx.Err() != nil {
		return
	}
	r := &reign{term: term, linked: make(map[uint64]struct{})}
	r.ctx, r.end = context.WithCancel(context.Background())
	s.reign = r
	s.reach()
}

// Resign tells that the term is over. What is under way is still answered, as far as the coordinator has an answer.
func (s *Server) Resign() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resign()
}

func (s *Server) resign() {
	if s.reign != nil {
		s.reign.end()
		s.reign = nil
	}
}

// MembersChanged tells that [ServerConfig].Members has another answer.
func (s *Server) MembersChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reign != nil {
		s.reach()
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

// reach starts a link to each member that has none. The lock is held.
func (s *Server) reach() {
	for _, m := range s.cfg.Members() {
		if _, ok := s.reign.linked[m.ID]; ok || m.ID == s.cfg.NodeID {
			continue
		}
		s.reign.linked[m.ID] = struct{}{}
		f := &follower{server: s, reign: s.reign, id: m.ID, streams: make(map[uint64]*queue)}
		s.links.Go(f.run)
	}
}

// leave reports whether a node has left the cluster, and if so forgets it, so that it can join again.
func (s *Server) leave(r *reign, id uint64) bool {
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
	for f.reign.ctx.Err() == nil && !f.server.leave(f.reign, f.id) {
		c, err := f.dial()
		if err == nil {
			logged = ""
			f.server.cfg.Logger.Info("another node passes group requests on", zap.Uint64("node", f.id), zap.Uint64("term", f.reign.term))
			err = f.serve(c)
			_ = c.Close()
			f.server.cfg.Logger.Info("the link to another node has ended", zap.Uint64("node", f.id), zap.Uint64("term", f.reign.term), zap.Error(err))
		} else if refused, ok := errors.AsType[*refusedError](err); ok && logged != refused.Error() && f.reign.ctx.Err() == nil {
			logged = refused.Error()
			f.server.cfg.Logger.Warn("another node does not take the link of its leader", zap.Uint64("node", f.id), zap.Error(err))
		}
		select {
		case <-f.reign.ctx.Done():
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
	return fmt.Sprintf("it speaks version %d of the relay protocol, and this node speaks %d", e.version, version)
}

// dial connects to the follower and greets it.
func (f *follower) dial() (c *peer.Conn, err error) {
	err = fmt.Errorf("no address is known of node %d", f.id)
	for _, addr := range f.server.addresses(f.id) {
		if c, err = f.dialAt(addr); err == nil {
			break
		}
	}
	return c, err
}

func (f *follower) dialAt(addr string) (*peer.Conn, error) {
	ctx, cancel := context.WithTimeout(f.reign.ctx, dialTimeout)
	defer cancel()
	c, err := f.server.cfg.Dial(ctx, peer.Relay, addr, f.id)
	if err != nil {
		return nil, err
	}
	if err := greet(ctx, c, f.reign.term); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}
