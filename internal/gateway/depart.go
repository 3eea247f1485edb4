package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

const (
	// newConnGrace is the least lifetime of a new connection to a departing server: enough to fetch Metadata.
	newConnGrace = time.Second
	// portStagger delays the close of each port's connections after the previous port's, up to maxStagger in all. When a client's first
	// connection closes, the client fetches Metadata over another, and so knows the new addresses before the rest close.
	portStagger = 250 * time.Millisecond
	maxStagger  = 2 * time.Second
	// memberGrace is the delay for a connection with group requests: members get NOT_COORDINATOR at their next heartbeat, which comes
	// every 3 s, and disconnect by themselves.
	memberGrace = 4 * time.Second
	// busyGrace is how long to wait for a moment without a request in flight, before a connection is drained.
	busyGrace = time.Second
	// quietPeriod is how long the server must be without clients before Depart returns. Clients with old addresses come back within
	// their reconnect backoff (Java 50 ms, librdkafka 100 ms, franz-go 250 ms).
	quietPeriod = 500 * time.Millisecond
)

// Depart moves the clients to other daemons, whose addresses must be advertised already. It closes each connection at a moment without a
// request in flight, if there is one within a second, so that no request fails. The client then refreshes its metadata (Java and
// librdkafka at once, franz-go up to 5 s after its last refresh). Group members get time to disconnect by themselves. New connections
// are still accepted, as a client may know only old addresses. Depart returns when clients have stopped connecting or ctx ends, with the
// number of connections left.
func (s *Server) Depart(ctx context.Context) (left int) {
	s.mu.Lock()
	s.departingSince, s.changed = time.Now(), make(chan struct{})
	ids := s.dir.metadata.Table().IDs()
	for c := range s.conns {
		after := time.Duration(0)
		if c.Broker() >= 0 {
			i, _ := slices.BinarySearch(ids, c.Broker())
			after = min(portStagger, maxStagger/time.Duration(len(ids)+1)) * time.Duration(i+1)
		}
		if c.Served() {
			after = max(after, memberGrace)
		}
		closeAfter(c, after)
	}
	s.mu.Unlock()
	quiet := time.NewTimer(quietPeriod)
	defer quiet.Stop()
	for {
		s.mu.Lock()
		changed := s.changed
		left = len(s.conns)
		s.mu.Unlock()
		var over <-chan time.Time
		if left == 0 {
			quiet.Reset(quietPeriod)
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

// closeAfter closes a connection gracefully after a delay.
func closeAfter(c *wire.Conn, after time.Duration) {
	time.AfterFunc(after, c.Leave)
	time.AfterFunc(after+busyGrace, c.Drain)
}

// limitNewConn schedules the close of a new connection if the server is departing. The delay grows, so a client that keeps reconnecting
// is disturbed less and less often. The caller holds mu.
func (s *Server) limitNewConn(c *wire.Conn) {
	if !s.departingSince.IsZero() {
		closeAfter(c, max(newConnGrace, time.Since(s.departingSince)))
	}
}

// signalChange wakes Depart when a connection has begun or ended. The caller holds mu.
func (s *Server) signalChange() {
	if !s.departingSince.IsZero() {
		close(s.changed)
		s.changed = make(chan struct{})
	}
}
