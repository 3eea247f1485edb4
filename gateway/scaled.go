package gateway

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/wire"
)

// Scaling is the source of the Kafka Streams applications that are scaled in place. Its methods are safe for concurrent use.
type Scaling interface {
	// Knowledge is called for most requests of Kafka Streams, and must not block.
	Knowledge() fence.Knowledge
	// Current reports whether the leader confirms that a record still has the application's factor and inputs.
	Current(ctx context.Context, app *scale.App) bool
	// Processed returns, for each real partition of an input, the lowest committed offset of its tasks; 0 if one has none.
	Processed(app *scale.App, input *scale.Input) []int64
}

func (s *Server) knowledge() fence.Knowledge {
	if s.cfg.Scaling == nil {
		return fence.Knowledge{}
	}
	return s.cfg.Scaling.Knowledge()
}

func (s *Server) scopeOf(clientID string) fence.Client { return s.knowledge().Client(clientID) }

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
	return u.srv.scopeOf(h.ClientID).App != nil
}

// noteConsumer notes the sender of a fetch before it looks at its scope, so that either the fetch is held or ResetHeld finds it.
func (u *upstream) noteConsumer(clientID string) fence.Client {
	if noted := u.streamsConsumer.Load(); noted == nil || *noted != clientID {
		id := clientID // only this copy escapes
		u.streamsConsumer.Store(&id)
	}
	return u.srv.scopeOf(clientID)
}

// ResetHeld resets the connections on which the consumers of a held application have fetched. A response from before the pause could
// otherwise arrive after it, and a new task at the same offset would take it for its own.
func (s *Server) ResetHeld(app string) {
	if s.knowledge().Apps.Named(app).Paused() {
		s.fetch.Starts.Reset(app)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.conns {
		id := u.streamsConsumer.Load()
		if id == nil {
			continue
		}
		if scope := s.scopeOf(*id); scope.Held && scope.App != nil && scope.App.Name == app {
			u.reset()
		}
	}
}

// TaskStarts returns where the levelling tasks of an input have begun to read at this daemon.
func (s *Server) TaskStarts(app, input string) scale.Starts { return s.fetch.Starts.Of(app, input) }

// joinsLost reports whether a request could give a task to a member of an application whose scaling the daemon lacks. Heartbeats pass:
// they tell the members from before a restore to give up their tasks. So do clients other than Kafka Streams, which have no tasks.
func (s *Server) joinsLost(group string, msg kmsg.Request) bool {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		return len(req.Protocols) > 0 && req.Protocols[0].Name == consumerproto.StreamsAssignor && s.knowledge().Lost(group)
	case *kmsg.SyncGroupRequest:
		return req.Protocol != nil && *req.Protocol == consumerproto.StreamsAssignor && s.knowledge().Lost(group)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return req.MemberEpoch == 0 && s.knowledge().Lost(group)
	}
	return false
}
