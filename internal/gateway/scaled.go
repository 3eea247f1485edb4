package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/wire"
)

// concernsScaling reports whether a request must be read whole because of its client's application.
func (u *upstream) concernsScaling(h wire.Header) bool {
	if !apiOf(h.Key).scoped {
		return false
	}
	role, _ := scale.RoleOf(h.ClientID)
	switch {
	case role == scale.Outside:
		return false
	case role == scale.Consumer && h.Key == keyFetch:
		return u.noteConsumer(h.ClientID).Confined()
	case role == scale.Consumer && h.Key == int16(kmsg.OffsetForLeaderEpoch):
		return true // it may have a mark of which this daemon knows nothing
	}
	return u.srv.catalog.ScopeOf(h.ClientID).App != nil
}

// noteConsumer notes the sender of a fetch before it looks at its scope, so that either the fetch is held or ResetHeld finds it.
func (u *upstream) noteConsumer(clientID string) fence.Client {
	if noted := u.streamsConsumer.Load(); noted == nil || *noted != clientID {
		id := clientID // only this copy escapes
		u.streamsConsumer.Store(&id)
	}
	return u.srv.catalog.ScopeOf(clientID)
}

// ResetHeld resets the connections on which the consumers of a held application have fetched. A response from before the pause could
// otherwise arrive after it, and a new task at the same offset would take it for its own.
func (s *Server) ResetHeld(app string) {
	if s.catalog.Knowledge().Apps.Named(app).Paused() {
		s.fetch.Starts.Reset(app)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.conns {
		id := u.streamsConsumer.Load()
		if id == nil {
			continue
		}
		if scope := s.catalog.ScopeOf(*id); scope.Held && scope.App != nil && scope.App.Name == app {
			u.reset()
		}
	}
}

// TaskStarts returns where the levelling tasks of an input have begun to read at this daemon.
func (s *Server) TaskStarts(app, input string) scale.Starts { return s.fetch.Starts.Of(app, input) }

// StreamsVersions returns the versions that the members of a classic application have stated to this daemon.
func (s *Server) StreamsVersions(app string) []scale.Sighting { return s.clients.StreamsVersions(app) }
