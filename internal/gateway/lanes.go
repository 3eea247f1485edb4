package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

// LaneDoubter knows whether the daemon has kept up with its cluster.
type LaneDoubter interface {
	// Doubt returns nil while the lane tables are current. Any goroutine may call it; it must not block.
	Doubt() *lane.Doubt
}

func (s *Server) laneDoubt() *lane.Doubt {
	if s.cfg.LaneDoubt == nil {
		return nil
	}
	return s.cfg.LaneDoubt.Doubt()
}

// doubtsNumbers reports whether a request could give a member records or a position under a lane's number that this daemon does not know.
func (s *Server) doubtsNumbers(key int16) bool {
	return (key == keyFetch || key == kmsg.ListOffsets.Int16()) && s.laneDoubt() != nil
}

// maxNotedMetadata bounds the Metadata requests that are read whole only to note them. It has room for thousands of topics.
const maxNotedMetadata = 256 << 10

// notesCopy reports whether a request may give a producer a copy of metadata that lanes will have to wait for, although there are none yet.
func (s *Server) notesCopy(h wire.Header) bool {
	return h.Key == keyMetadata && s.cfg.Lanes != nil && h.Size <= min(maxNotedMetadata, s.wire.MaxHeldBytes)
}

// StaleProducers returns the producers whose copies of a dead-letter topic's metadata lack some of its numbers. It first closes the
// connections of those in reconnect, each at a moment without a request in flight, which makes them read Metadata.
func (s *Server) StaleProducers(id [16]byte, reconnect []lane.Client) []lane.StaleProducer {
	t := s.catalog.LaneTables().ByID(id)
	if t == nil {
		return nil
	}
	s.mu.Lock()
	for c, up := range s.conns {
		if up.client.RefreshesAtClose(reconnect) {
			closeAfter(c, 0)
		}
	}
	s.mu.Unlock()
	return s.clients.StaleProducers(t, reconnect)
}

// Produces reports whether a client has sent a Produce request for a topic to this server within the last five minutes, and is still
// connected or was a few seconds ago. An empty host stands for any.
func (s *Server) Produces(c lane.Client, topic string, id [16]byte) bool {
	return s.clients.Produces(c, topic, id)
}

// ProducesInScope is [Server.Produces] for the producers that would notice a change of the client's count. narrow says that the client will
// be [lane.Narrow] if it is not in the scope yet.
func (s *Server) ProducesInScope(c lane.Client, topic string, id [16]byte, narrow bool) bool {
	return s.clients.ProducesInScope(c, topic, id, narrow)
}

// Activity returns this server's observations of a client. An empty host stands for any.
func (s *Server) Activity(c lane.Client, topic string, id [16]byte) lane.Activity {
	return s.clients.Activity(c, topic, id)
}

// RefreshOf returns how the slowest member refreshes its Metadata that has lately used this daemon as a client.
func (s *Server) RefreshOf(c lane.Client) lane.Refresh {
	return s.clients.RefreshOf(c)
}
