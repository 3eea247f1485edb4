package gateway

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
)

// Transit returns the members of a group that pass through to Kafka, or are being handed over.
func (s *Server) Transit(group string) []transit.Member { return s.groups.Transit(group) }

// Permit implements wire.AuthorizingUpstream.
func (u *upstream) Permit(req *wire.Request) (wire.Permission, error) { return u.groups.Permit(req) }

// ServeLocal implements groups.Upstream.
func (u *upstream) ServeLocal(req *wire.Request) { u.local.Serve(req) }

// Accepting implements groups.Upstream.
func (u *upstream) Accepting() context.Context { return u.accepting }

// NeedOtherDaemon implements groups.Upstream.
func (u *upstream) NeedOtherDaemon() { u.needsOtherDaemon.Store(true) }
