package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
)

// pingTimeout bounds how long a client's request waits for the pings of the other daemons.
const pingTimeout = 200 * time.Millisecond

// probes holds a probe of each other daemon, made at its first use.
type probes struct {
	mu sync.Mutex
	of map[uint64]*peer.Probe
}

func (p *process) probe(id uint64) *peer.Probe {
	probes := &p.advertiser.probes
	probes.mu.Lock()
	defer probes.mu.Unlock()
	if probes.of == nil {
		probes.of = map[uint64]*peer.Probe{}
	}
	if probes.of[id] == nil {
		probe := p.peers.Load().Probe(id, func() []string { return p.store.Load().Addresses(id) })
		probes.of[id] = probe
		p.workers.Go(func() { probe.Run(p.ctx) })
	}
	return probes.of[id]
}

// checkPeers pings the other daemons, and stops advertising those whose process has ended.
func (p *process) checkPeers() {
	if p.store.Load() == nil {
		return
	}
	im, _ := p.nodes.Image()
	ctx, cancel := context.WithTimeout(p.ctx, pingTimeout)
	defer cancel()
	// If the leader still advertises the daemon after this time, the leader can reach it, and a firewall rejects only this daemon's
	// connections.
	overruled := max(leaderTimeout, 10*p.cfg.Raft.HeartbeatTimeout)
	var pings sync.WaitGroup
	for i := range im.Nodes {
		n := &im.Nodes[i]
		if n.ID == p.cfg.NodeID || n.Gone {
			continue
		}
		pings.Go(func() {
			since := p.probe(n.ID).Refused(ctx)
			p.advertiser.noteEnded(n.ID, !since.IsZero() && (time.Since(since) < overruled || p.advertiser.longLeaderless()))
		})
	}
	pings.Wait()
}

// noteEnded records whether a node's process has ended.
func (a *advertiser) noteEnded(id uint64, ended bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.image == nil {
		return
	}
	switch i := slices.Index(a.ended, id); {
	case ended && i < 0:
		a.ended = append(a.ended, id)
	case !ended && i >= 0:
		a.ended = slices.Delete(a.ended, i, i+1)
	default:
		return
	}
	a.publish()
}
