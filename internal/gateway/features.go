package gateway

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/admin"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/groups"
	"github.com/coordinatord/coordinatord/internal/gateway/partitions"
	"github.com/coordinatord/coordinatord/internal/gateway/produce"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
)

// initFeatures gives each feature its part of the configuration.
func (s *Server) initFeatures() {
	cfg, metadata := &s.cfg, s.dir.metadata
	s.catalog = &catalog.Catalog{Context: s.ctx, Metadata: metadata, Lanes: cfg.Lanes, Scaling: cfg.Scaling}
	s.clients = clients.NewRegistry(s.catalog, s.wire.Log)
	s.partitions = &partitions.Config{Context: s.ctx, Metadata: metadata, Catalog: s.catalog, Clients: s.clients, Readers: cfg.Readers}
	s.produce = produce.New(produce.Config{
		Metadata: metadata, Catalog: s.catalog, Clients: s.clients, Rewrite: s.dir.Rewrite, MaxHeldBytes: s.wire.MaxHeldBytes,
	})
	s.admin = &admin.Config{
		Context: s.ctx, Metadata: metadata, Catalog: s.catalog, Log: s.log, GroupACLs: cfg.Rights.Mode != RightsOff,
		Views: cfg.Views, LaneSwitch: cfg.LaneSwitch, ScaleAdmin: cfg.ScaleAdmin,
	}
	s.groups = groups.New(groups.Config{
		Metadata: metadata, Catalog: s.catalog, Homes: cfg.Homes, Readers: cfg.Readers, JoinedGroups: s.dir.cfg.JoinedGroups,
		ACLs: s.acls, GroupACLs: cfg.Rights.Mode != RightsOff, Clock: s.clock, Log: s.wire.Log,
	})
}

// stateless adapts a refusal that needs nothing of the connection to the table of APIs.
func stateless(refuse func(kmsg.Request) (wire.Verdict, error)) func(*upstream, kmsg.Request) (wire.Verdict, error) {
	return func(_ *upstream, msg kmsg.Request) (wire.Verdict, error) { return refuse(msg) }
}

// The following functions adapt a feature's method to the table of APIs, as its inspect or its edit.

func inPartitions[A, R any](method func(*partitions.Conn, A, []byte) (R, error)) func(*upstream, A, []byte) (R, error) {
	return func(u *upstream, a A, body []byte) (R, error) { return method(u.partitions, a, body) }
}

func inProduce[A, R any](method func(*produce.Conn, A, []byte) (R, error)) func(*upstream, A, []byte) (R, error) {
	return func(u *upstream, a A, body []byte) (R, error) { return method(u.produce, a, body) }
}

func inAdmin[A, R any](method func(*admin.Conn, A, []byte) (R, error)) func(*upstream, A, []byte) (R, error) {
	return func(u *upstream, a A, body []byte) (R, error) { return method(u.admin, a, body) }
}

func inGroups[A, R any](method func(*groups.Conn, A, []byte) (R, error)) func(*upstream, A, []byte) (R, error) {
	return func(u *upstream, a A, body []byte) (R, error) { return method(u.groups, a, body) }
}

// Follow makes the slow members of a group revoke before a hand-over.
func (s *Server) Follow(o transit.Order) { s.groups.Follow(o) }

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
