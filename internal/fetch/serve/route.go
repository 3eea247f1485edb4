package serve

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The first Fetch versions that have a feature.
const (
	versionFetchBatches  = 4 // record batches of the current format
	versionFetchSessions = 7
	versionFetchID       = 13 // topic ids instead of names
)

// Route decides on a Fetch request while there is no view and no lane table.
func (c *Conn) Route() wire.Route {
	if c.session != nil || c.filter != nil {
		return wire.Look
	}
	return wire.Peek
}

// Concerns reports whether a request for which [Conn.Route] has returned wire.Peek must go to [Conn.Fetch]: it may have a filter, or has a
// session id of the daemon's.
func Concerns(h wire.Header, body []byte) bool {
	if h.Version < versionFetchSessions {
		return false
	}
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

// Fetch serves a Fetch request that names a view, a lane or a paced partition, or has a filter, and passes any other to the broker. It may
// change body. An error closes the connection.
func (c *Conn) Fetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.FetchRequest)
	filter := c.filterOf(req.Rack)
	resolver := c.Resolver(h.ClientID)
	needsCache := filter != nil || resolver.Scope.Confined() || c.namesCached(resolver, req) || c.holdsWhole(resolver, h.ClientID)
	needsCache = c.namesLimited(h.ClientID, req) || c.findsBacklog(h.ClientID, req) || needsCache
	if session.Incremental(req) {
		return c.incrementalFetch(h, req, filter, needsCache)
	}
	c.closeSession()
	if !needsCache {
		clear(reservedSessionID(h.Version, body)) // the broker would close its own session of that id
		return wire.Verdict{Pass: true}, nil
	}
	s := c.service.sessions.Open(req)
	if s.ID != 0 {
		c.session = s
	}
	return c.serveFetch(h, req, s, filter)
}

// incrementalFetch handles a request that continues a session. A session cannot move between the broker and the daemon: the client is
// told that it is not found, and sends a full request.
func (c *Conn) incrementalFetch(h wire.Header, req *kmsg.FetchRequest, filter *rackFilter, needsCache bool) (wire.Verdict, error) {
	if !needsCache && !session.Reserved(req.SessionID) && !c.strayLane {
		return wire.Verdict{Pass: true}, nil
	}
	s := c.session
	code := s.Update(req)
	if code == 0 && !needsCache && len(s.Partitions) > 0 && !c.hasCached(c.Resolver(h.ClientID), s) {
		c.closeSession()
		code = codeNoFetchSession
	}
	if code != 0 {
		return wire.Verdict{Resp: &kmsg.FetchResponse{Version: req.Version, ErrorCode: code}}, nil
	}
	return c.serveFetch(h, req, s, filter)
}

func (c *Conn) closeSession() {
	c.session.Close()
	c.session = nil
}

// namesCached reports whether a request names a virtual partition, a lane or a blank.
func (c *Conn) namesCached(resolver Resolver, req *kmsg.FetchRequest) bool {
	if d := resolver.doubt; d != nil && !c.checkedIn.Equal(d.Since) {
		c.strayLane, c.checkedIn = true, d.Since
	}
	c.strayLane = c.strayLane && session.Incremental(req)
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := resolver.topic(session.Topic{Name: t.Topic, ID: t.TopicID})
		for j := range t.Partitions {
			number := t.Partitions[j].Partition
			if c.resolve(topic, number).Kind != Real {
				return true
			}
			c.strayLane = c.strayLane || topic.lanes != nil && number >= topic.lanes.First
		}
	}
	return false
}

// hasCached is namesCached for a session.
func (c *Conn) hasCached(resolver Resolver, s *session.Session) bool {
	var topic numbering
	for i, p := range s.Partitions {
		if i == 0 || p.Topic != s.Partitions[i-1].Topic {
			topic = resolver.topic(p.Topic.Value())
		}
		if c.resolve(topic, p.Request.Partition).Kind != Real {
			return true
		}
	}
	return false
}
