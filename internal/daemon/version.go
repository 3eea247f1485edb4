package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/raftstore"
)

// ClusterVersion returns the version whose records may be written. It does not block.
func (p *process) ClusterVersion() version.Version {
	if !p.cfg.clustered() {
		return version.Current
	}
	return commonVersion(p.Membership())
}

// commonVersion returns the lowest version that the members have announced.
//
// A member without an announcement counts as the minimum, and so does one whose announcement is older than that. The latter is what the
// log remembers of a daemon that has not started since the whole cluster was stopped for an upgrade. It cannot return with that release.
func commonVersion(im *nodes.Image, members []raftstore.Member) version.Version {
	if len(members) == 0 { // the log is not open yet
		return version.Minimum
	}
	common := version.Current
	for _, m := range members {
		n, _ := im.Node(m.ID)
		common = min(common, n.Version())
	}
	return max(common, version.Minimum)
}

// screenPeer is [peer.Config.Screen]. It runs only once the port has a handler for Raft.
func (p *process) screenPeer(ctx context.Context, id uint64, addr string) error {
	if addr != "" {
		return p.admin.Screen(ctx, id, []string{addr})
	}
	return p.admin.Screen(ctx, id, p.peerAddresses(id))
}

// peerAddresses returns where another daemon may be reached. Raft's first connections arrive before the log is open.
func (p *process) peerAddresses(id uint64) []string {
	if store := p.store.Load(); store != nil {
		return store.Addresses(id)
	}
	for _, peer := range p.cfg.Cluster {
		if peer.ID == id {
			return []string{peer.Addr}
		}
	}
	return nil
}

// configuredPeers returns the addresses of the other daemons that the settings name.
func (c *Config) configuredPeers() (addrs []string) {
	for _, peer := range c.Cluster {
		if peer.ID != c.NodeID {
			addrs = append(addrs, peer.Addr)
		}
	}
	if c.Join != "" {
		addrs = append(addrs, c.Join)
	}
	return addrs
}
