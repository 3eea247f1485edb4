package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/raftstore"
)

// The services see the daemon only through these methods and those of features.go. Each declares the ones that it needs.

// ID returns the node id.
func (p *process) ID() uint64 { return p.cfg.NodeID }

// Clustered is false for a single node, which has no peer port.
func (p *process) Clustered() bool { return p.cfg.clustered() }

// Leads reports whether this node is the leader, as far as it knows.
func (p *process) Leads() bool { return p.leads.Load() }

// Loop returns nil early in the start, when HTTP and the peer port already serve.
func (p *process) Loop() *coordinator.Loop { return p.loop.Load() }

// Store returns nil until the log is open, which is after the loop exists.
func (p *process) Store() *raftstore.Store { return p.store.Load() }

// HasGateway reports whether the client ports are bound.
func (p *process) HasGateway() bool { return p.server.Load() != nil }

// Context ends when the daemon has stopped serving.
func (p *process) Context() context.Context { return p.ctx }

// Announcements returns what the daemons have announced, from this node's replica.
func (p *process) Announcements() *nodes.Image {
	im, _ := p.nodes.Image()
	return im
}

// Membership returns the announcements and the members of the Raft configuration; no members until the log is open.
func (p *process) Membership() (im *nodes.Image, members []raftstore.Member) {
	im, _ = p.nodes.Image()
	if store := p.store.Load(); store != nil {
		members = store.Members()
	}
	return im, members
}

// Refusal returns why this daemon has lately refused another one; empty if it has not.
func (p *process) Refusal(id uint64) string { return p.admin.Refusal(id) }

// HasLeader reports whether a leader is known. The log must be open.
func (p *process) HasLeader() bool {
	id, _ := p.store.Load().Leader()
	return id != 0
}

// CaughtUp reports whether the replica has all that was committed before the daemon's start. The channel is closed when that may change.
func (p *process) CaughtUp() (bool, <-chan struct{}) {
	im, changed := p.nodes.Image()
	self, announced := im.Node(p.cfg.NodeID)
	return !p.cfg.clustered() || announced && self.Run == p.run, changed
}

// ClientOf returns a client of another daemon. The log must be open.
func (p *process) ClientOf(id uint64) *admin.Client {
	return admin.ClientOf(p.peers.Load(), p.store.Load(), id)
}

// Peers returns a client of each of the [livePeers]; a single node has none.
func (p *process) Peers() (clients []*admin.Client) {
	if !p.cfg.clustered() {
		return nil
	}
	im, members := p.Membership()
	for _, id := range livePeers(p.cfg.NodeID, im, members) {
		clients = append(clients, p.ClientOf(id))
	}
	return clients
}

// livePeers returns the other members, except those that are known to be down: each would delay every query.
func livePeers(self uint64, im *nodes.Image, members []raftstore.Member) (ids []uint64) {
	for _, m := range members {
		if n, announced := im.Node(m.ID); m.ID != self && (m.Alive || announced && !n.Gone) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
