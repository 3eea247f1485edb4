package relay

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/wire"
)

// Coordinator serves group requests on the leader; coordinator.Loop is one.
type Coordinator interface {
	Serve(c coordinator.Call)
}

// RouterConfig configures a [Router]. All fields are required.
type RouterConfig struct {
	Coordinator Coordinator   // this node's coordinator, used while the node leads
	Timeout     time.Duration // how long a request waits for a leader at most: --relay-timeout
	Logger      *zap.Logger
	Metrics     *Metrics
}

// retryDelay is how long no request is sent to a leader that has declined one. A failed leadership transfer is not announced, so the
// router has to try again.
const retryDelay = 20 * time.Millisecond

// Router sends the requests of this node's clients to the leader.
type Router struct {
	cfg      RouterConfig
	current  atomic.Pointer[route] // where requests go now; nil: they wait
	yielding atomic.Bool           // this node is stopping: requests are refused instead of waiting
	isolated atomic.Bool           // requests are refused while there is no leader

	mu         sync.Mutex
	term       uint64               // the newest term with a known leader
	leader     *route               // the route to the current leader; nil: none is known
	lastLeader *route               // the last leader; it may have resigned
	streams    map[*stream]struct{} // the open ones
	waiting    map[*stream]struct{} // streams that wait for a leader
	count      uint64               // the number of streams so far
	found      chan struct{}        // closed when current is set
}

// route is the way to the leader of one term.
type route struct {
	term  uint64
	link  *followerEnd // nil: this node leads
	local Coordinator
}

// forward serves a request locally, or sends it to the leader. It may block while the local coordinator waits for Kafka.
func (to *route) forward(q *request) {
	if to.link != nil {
		to.link.forward(q)
		return
	}
	msg, err := q.message()
	if err != nil { // it was decoded before
		q.Reply(nil)
		return
	}
	to.local.Serve(coordinator.Call{
		Msg: msg, ClientID: q.client.ClientID, Host: q.client.Host, Broker: q.client.Broker, Term: to.term, To: q,
	})
}

// abandon drops the requests in flight of a client that has disconnected.
func (to *route) abandon(s *stream, inFlight []*request) {
	if to.link != nil {
		to.link.abandon(s, inFlight)
	}
}

// NewRouter returns a router that knows of no leader.
func NewRouter(cfg RouterConfig) *Router {
	r := &Router{cfg: cfg, streams: make(map[*stream]struct{}), waiting: make(map[*stream]struct{}), found: make(chan struct{})}
	cfg.Metrics.router.Store(r)
	return r
}

// Open begins a client's connection; ended is to be called at its end.
func (r *Router) Open() (local wire.Local, ended func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	s := &stream{router: r, id: r.count}
	r.streams[s] = struct{}{}
	return s, s.close
}

func (r *Router) forget(s *stream) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.streams, s)
	delete(r.waiting, s)
}

// route returns the current route. If there is none, the stream is resumed as soon as there is one.
func (r *Router) route(s *stream) *route {
	if to := r.current.Load(); to != nil {
		return to
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if to := r.current.Load(); to != nil {
		return to
	}
	r.waiting[s] = struct{}{}
	return nil
}

// Lead reports that this node leads in a term. Call it after the coordinator's Lead.
func (r *Router) Lead(term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replace(&route{term: term, local: r.cfg.Coordinator})
}

// Resign reports that this node no longer leads. Call it before the coordinator's Resign.
func (r *Router) Resign() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leader != nil && r.leader.link == nil {
		r.drop(r.leader)
	}
}

// replace installs the route of the newest term, and ends the link of the previous leader. The lock is held.
func (r *Router) replace(to *route) {
	before := r.lastLeader
	r.term, r.leader, r.lastLeader = to.term, to, to
	r.publish(to)
	if before != nil && before.link != nil {
		before.link.retire()
	}
}

// publish makes a route current, and resumes the waiting streams. The lock is held.
func (r *Router) publish(to *route) {
	r.current.Store(to)
	close(r.found)
	r.found = make(chan struct{})
	for s := range r.waiting {
		go s.resume()
	}
	clear(r.waiting)
}

// drop forgets a route if it is the one to the leader. The lock is held.
func (r *Router) drop(to *route) {
	if r.leader == to {
		r.leader = nil
		r.current.Store(nil)
	}
}

// refusedBy records that a leader has declined a request. If it is still the leader after retryDelay, requests go to it again.
func (r *Router) refusedBy(to *route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current.Load() != to {
		return
	}
	r.current.Store(nil)
	time.AfterFunc(retryDelay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.leader == to {
			r.publish(to)
		}
	})
}

// Yield refuses all requests that wait for a leader or for other members, now and later. This node is about to stop, and their clients
// should move to another daemon.
func (r *Router) Yield() {
	r.yielding.Store(true)
	r.refuseWaiting()
}

// Isolate sets whether requests are refused at once while there is no leader: this node has had none for so long that its clients are
// to try other daemons.
func (r *Router) Isolate(isolated bool) {
	r.isolated.Store(isolated)
	if r.refuses() {
		r.refuseWaiting()
	}
}

// refuses reports whether a request would wait for a leader, and must not.
func (r *Router) refuses() bool {
	if !r.isolated.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader == nil
}

// refuseWaiting refuses the requests that wait for a leader or for other members.
func (r *Router) refuseWaiting() {
	r.mu.Lock()
	streams := make([]*stream, 0, len(r.streams))
	for s := range r.streams {
		streams = append(streams, s)
	}
	r.mu.Unlock()
	for _, s := range streams {
		s.yield()
	}
}

// stalled counts the requests that wait for a leader.
func (r *Router) stalled() (n int) {
	r.mu.Lock()
	streams := make([]*stream, 0, len(r.waiting))
	for s := range r.waiting {
		streams = append(streams, s)
	}
	r.mu.Unlock()
	for _, s := range streams {
		s.mu.Lock()
		for q := s.next; q != nil; q = q.after {
			if q.waiting {
				n++
			}
		}
		s.mu.Unlock()
	}
	return n
}

// Statuses of a welcome.
const (
	welcomeAccepted = 0
	welcomeVersion  = 1
	welcomeStale    = 2
)

const (
	greetingLen     = 1 + 8
	welcomeLen      = 1 + 1
	greetingTimeout = 2 * time.Second
)

// Serve accepts the link of a node that claims to be the leader; it is a handler of peer.Port.
func (r *Router) Serve(c *peer.Conn) {
	defer func() { _ = c.Close() }()
	log := r.cfg.Logger.With(zap.Uint64("leader", c.PeerID()))
	term, err := readGreeting(c)
	if err != nil {
		log.Warn("the link of a leader was refused", zap.Error(err))
		return
	}
	l := newFollowerEnd(c)
	to := &route{term: term, link: l}
	r.mu.Lock()
	if term < r.term || term == r.term && r.leader != nil && r.leader.link == nil {
		r.mu.Unlock()
		_, _ = c.Write([]byte{version, welcomeStale}) // Raft will depose it, too
		return
	}
	// Requests from here on are written after the welcome.
	r.replace(to)
	r.mu.Unlock()
	log.Info("group requests go to the leader", zap.Uint64("term", term), zap.Stringer("from", c.RemoteAddr()))
	err = l.serve(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.drop(to)
	})
	log.Info("the link to the leader has ended", zap.Uint64("term", term), zap.Error(err))
}

// readGreeting reads a leader's greeting, and refuses an unknown version.
func readGreeting(c *peer.Conn) (term uint64, err error) {
	_ = c.SetDeadline(time.Now().Add(greetingTimeout))
	var b [greetingLen]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, fmt.Errorf("cannot read the greeting: %w", err)
	}
	if b[0] != version {
		_, _ = c.Write([]byte{version, welcomeVersion}) // the leader logs the refusal
		return 0, fmt.Errorf("the peer uses version %d of the relay protocol, and this node uses %d", b[0], version)
	}
	return parseTerm(b[1:]), c.SetDeadline(time.Time{})
}
