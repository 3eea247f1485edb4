package gateway

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/quota"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The first Fetch versions that have a feature.
const (
	versionFetchBatches  = 4 // record batches of the current format
	versionFetchSessions = 7
	versionFetchZstd     = 10
	versionFetchID       = 13 // topic ids instead of names
)

// sessionBytes bounds the memory of all fetch sessions: about 250,000 partitions.
const sessionBytes = 64 << 20

// fetchShared is the state of the fetch path that all connections of a server share.
type fetchShared struct {
	sessions *session.Pool
	quotas   *quota.Enforcer
	readers  atomic.Uint64 // the last number given to a connection

	filteredBytes, malformedFilters, unfiltered atomic.Uint64 // see FetchStats
	deniedLogged                                atomic.Int64  // by the server's clock; see logDaemonDenied
}

func (s *Server) initFetch() {
	s.fetch.sessions, s.fetch.quotas = session.NewPool(sessionBytes), quota.New(s.dir.metadata.Client(), s.log)
}

// FetchStats describes the fetches that the server answers from its cache. Counters are totals since the start.
type FetchStats struct {
	Sessions         int64  // open fetch sessions
	SessionsDenied   uint64 // sessions refused or closed for lack of memory
	FilteredBytes    uint64 // bytes of records served under a filter
	MalformedFilters uint64 // requests whose filter could not be parsed
	Unfiltered       uint64 // partitions of requests that went to the broker although their filter named them
	Throttled        int64  // responses throttled by a quota
	ThrottleTime     time.Duration
}

// FetchStats returns the current figures.
func (s *Server) FetchStats() FetchStats {
	sessions, quotas := s.fetch.sessions.Stats(), s.fetch.quotas.Stats()
	return FetchStats{
		Sessions: sessions.Open, SessionsDenied: sessions.Denied, Throttled: quotas.Throttled, ThrottleTime: quotas.ThrottleTime,
		FilteredBytes: s.fetch.filteredBytes.Load(), MalformedFilters: s.fetch.malformedFilters.Load(), Unfiltered: s.fetch.unfiltered.Load(),
	}
}

// fetchConn is the state of the fetch path on one connection. It belongs to the goroutine that reads from the client.
type fetchConn struct {
	reader  uint64           // see cache.Request.Reader; 0: not assigned yet
	session *session.Session // a client has one session for each broker; may be nil
	filter  *rackFilter      // nil: the client has sent none

	redirects replicaRedirects

	lanes         laneReader
	refreshFailed time.Time // see resolveNumber
	// strayLane says that the broker's session may have a lane that this daemon did not know yet. Later requests would not name it.
	strayLane bool

	mutedUntil time.Time       // see awaitUnmuted; zero: not muted
	stop       context.Context // ends when the server stops accepting
}

// routeFetch decides on a Fetch request while there is no view and no lane table.
func (u *upstream) routeFetch(h wire.Header) wire.Route {
	switch {
	case u.fetch.session != nil || u.fetch.filter != nil:
		return wire.Look
	case h.Version >= versionFetchSessions:
		return wire.Peek
	}
	return wire.Forward
}

// Inspects implements wire.Peeker. A Fetch request is inspected if it may have a filter, or has a session id of the daemon's.
func (u *upstream) Inspects(h wire.Header, body []byte) bool {
	return bytes.Contains(body, []byte(krframe.MetadataPrefix)) || reservedSessionID(h.Version, body) != nil
}

// reservedSessionID returns the bytes of the session id in a Fetch request if it is one of the daemon's, and otherwise nil.
func reservedSessionID(version int16, body []byte) []byte {
	at := 4 + 4 + 4 + 1 // max_wait_ms, min_bytes, max_bytes, isolation_level
	if version < 15 {
		at += 4 // replica_id
	}
	if version < versionFetchSessions || len(body) < at+4 || !session.Reserved(int32(binary.BigEndian.Uint32(body[at:]))) {
		return nil
	}
	return body[at : at+4]
}

// inspectFetch serves a Fetch request that names a view or a lane or has a filter, and passes any other to the broker.
func (u *upstream) inspectFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.FetchRequest)
	filter := u.filterOf(req.Rack)
	needsCache := filter != nil || u.namesCached(req)
	if session.Incremental(req) {
		return u.incrementalFetch(h, req, filter, needsCache)
	}
	u.closeFetchSession()
	if !needsCache {
		clear(reservedSessionID(h.Version, body)) // the broker would close its own session of that id
		return wire.Verdict{Pass: true}, nil
	}
	s := u.srv.fetch.sessions.Open(req)
	if s.ID != 0 {
		u.fetch.session = s
	}
	return u.serveFetch(h, req, s, filter)
}

// incrementalFetch handles a request that continues a session. A session cannot move between the broker and the daemon: the client is
// told that it is not found, and sends a full request.
func (u *upstream) incrementalFetch(h wire.Header, req *kmsg.FetchRequest, filter *rackFilter, needsCache bool) (wire.Verdict, error) {
	if !needsCache && !session.Reserved(req.SessionID) && !u.fetch.strayLane {
		return wire.Verdict{Pass: true}, nil
	}
	s := u.fetch.session
	code := s.Update(req)
	if code == 0 && !needsCache && len(s.Partitions) > 0 && !u.hasCached(s) {
		u.closeFetchSession()
		code = codeNoFetchSession
	}
	if code != 0 {
		return wire.Verdict{Resp: &kmsg.FetchResponse{Version: req.Version, ErrorCode: code}}, nil
	}
	return u.serveFetch(h, req, s, filter)
}

func (u *upstream) closeFetchSession() {
	u.fetch.session.Close()
	u.fetch.session = nil
}

// namesCached reports whether a request names a virtual partition, a lane or a blank.
func (u *upstream) namesCached(req *kmsg.FetchRequest) bool {
	views, tables := u.srv.dir.metadata.Views(), u.srv.laneTables()
	u.fetch.strayLane = u.fetch.strayLane && session.Incremental(req)
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.Partitions) > 0 && viewOf(views, session.Topic{Name: t.Topic, ID: t.TopicID}) != nil {
			return true
		}
		table := tableOf(tables, t.Topic, t.TopicID)
		for j := 0; table != nil && j < len(t.Partitions); j++ {
			if _, ok := u.resolveNumber(table, t.Partitions[j].Partition); ok {
				return true
			}
			u.fetch.strayLane = u.fetch.strayLane || t.Partitions[j].Partition >= table.First
		}
	}
	return false
}

// hasCached is namesCached for a session.
func (u *upstream) hasCached(s *session.Session) bool {
	views, tables := u.srv.dir.metadata.Views(), u.srv.laneTables()
	var table *lane.Table
	for i, p := range s.Partitions {
		if i == 0 || p.Topic != s.Partitions[i-1].Topic {
			topic := p.Topic.Value()
			if viewOf(views, topic) != nil {
				return true
			}
			table = tableOf(tables, topic.Name, topic.ID)
		}
		if _, ok := u.resolveNumber(table, p.Request.Partition); ok {
			return true
		}
	}
	return false
}

// untilClosed returns a context that ends with the connection, or when the daemon stops.
func (u *upstream) untilClosed() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(u.srv.ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cancel = cancel
	if u.closed {
		cancel()
	}
	return ctx, cancel
}
