package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

const (
	// newcomerTime is what a client gets at least that connects to a departing server: enough to ask where the brokers are now.
	newcomerTime = time.Second
	// portTime staggers the ports. When a client's first connection ends, the client fetches Metadata over another, and so knows the
	// new addresses before the rest end.
	portTime = 250 * time.Millisecond
	allPorts = 2 * time.Second
	// memberTime is what a connection with group requests gets: members are told at their next heartbeat, which comes every 3 s, to
	// look for another coordinator, and go by themselves.
	memberTime = 4 * time.Second
	// busyTime is how long a client may ask all the time, so that its connection has no moment at which to end.
	busyTime = time.Second
	// departed is how long the server must be without clients before Depart returns. Clients with old addresses come back within
	// their reconnect backoff (Java 50 ms, librdkafka 100 ms, franz-go 250 ms).
	departed = 500 * time.Millisecond
)

// Depart has the clients go elsewhere, when they are told other addresses already. Each connection ends at a moment when nothing
// is asked on it, so that no request fails, if there is one within a second. That makes a client ask for the brokers (Java and
// librdkafka at once, franz-go up to 5 s after it last did). Members of groups are left the time to go by themselves. New
// connections are taken meanwhile, as the addresses that a client knows may be old ones. It returns when nobody comes any more,
// or ctx ends, and tells how many connections are left.
func (s *Server) Depart(ctx context.Context) (left int) {
	s.mu.Lock()
	s.departing, s.changed = time.Now(), make(chan struct{})
	ids := s.dir.known.Table().IDs()
	for c := range s.conns {
		after := time.Duration(0)
		if c.Broker() >= 0 {
			i, _ := slices.BinarySearch(ids, c.Broker())
			after = min(portTime, allPorts/time.Duration(len(ids)+1)) * time.Duration(i+1)
		}
		if c.Served() {
			after = max(after, memberTime)
		}
		leave(c, after)
	}
	s.mu.Unlock()
	quiet := time.NewTimer(departed)
	defer quiet.Stop()
	for {
		s.mu.Lock()
		changed := s.changed
		left = len(s.conns)
		s.mu.Unlock()
		var over <-chan time.Time
		if left == 0 {
			quiet.Reset(departed)
			over = quiet.C
		}
		select {
		case <-changed:
		case <-over:
			return 0
		case <-ctx.Done():
			return left
		}
	}
}

// leave ends a connection after a time.
func leave(c *wire.Conn, after time.Duration) {
	time.AfterFunc(after, c.Leave)
	time.AfterFunc(after+busyTime, c.Drain)
}

// dismissNewcomer lets a client that connects to a departing server ask, and then go. One that comes again and again is disturbed less
// and less often. The caller holds mu.
func (s *Server) dismissNewcomer(c *wire.Conn) {
	if !s.departing.IsZero() {
		leave(c, max(newcomerTime, time.Since(s.departing)))
	}
}

// signalChange wakes Depart when a connection has begun or ended. The caller holds mu.
func (s *Server) signalChange() {
	if !s.departing.IsZero() {
		close(s.changed)
		s.changed = make(chan struct{})
	}
}
