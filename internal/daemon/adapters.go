package daemon

import (
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/wire"
)

// The types in this file adapt packages that do not import one another.

// local passes the requests of client connections to the loop.
type local struct{ loop *coordinator.Loop }

func (l local) Serve(r *wire.Request) {
	l.loop.Serve(coordinator.Call{Msg: r.Msg, ClientID: r.ClientID, Host: r.Host, Broker: r.Broker, To: r})
}

// handler wraps the loop, and also notifies the relay and the daemon when leadership begins and ends.
type handler struct {
	*coordinator.Loop
	relay   *relays // nil: a single node
	leading func(bool)
}

func (h handler) Lead(term uint64) {
	h.Loop.Lead(term)
	h.relay.lead(term)
	h.leading(true)
}

func (h handler) Resign(leader uint64) {
	h.leading(false)
	h.relay.resign()
	h.Loop.Resign(leader)
}
