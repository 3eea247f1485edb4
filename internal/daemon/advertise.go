package daemon

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// advertiser tells the gateway which daemon's address to advertise for each broker id. It follows the committed placement, and
// anticipates the next one when a daemon has exited. Without a leader, this daemon advertises itself in place of unreachable ones.
type advertiser struct {
	directory *kafka.Directory // nil: this daemon is alone
	check     func()           // updates ended
	probes    probes
	self      uint64

	mu              sync.Mutex
	image           *nodes.Image
	ended           []uint64         // nodes whose port refuses connections, until the image marks them as gone
	leaderlessSince time.Time        // since when no leader is known; zero: there is one
	silent          map[uint64]bool  // nodes that have not responded since then; this daemon is advertised in their place
	isolation       *kafka.Isolation // nil: there is a leader, or there was one lately
	lost            []int32          // brokers that this daemon is cut off from
}

// follow applies the newest committed image.
func (a *advertiser) follow(im *nodes.Image) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = slices.DeleteFunc(a.ended, func(id uint64) bool {
		before, _ := a.image.Node(id)
		n, ok := im.Node(id)
		return !ok || n.Gone || n.Run != before.Run
	})
	a.image = im
	a.publish()
}

// setLeaderKnown records whether there is a leader.
func (a *advertiser) setLeaderKnown(known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case known:
		a.leaderlessSince = time.Time{}
		if a.silent != nil || a.isolation != nil {
			a.silent, a.isolation = nil, nil
			a.publish()
		}
	case a.leaderlessSince.IsZero():
		a.leaderlessSince = time.Now()
	}
}

// longLeaderless reports whether the cluster has had no leader for leaderTimeout.
func (a *advertiser) longLeaderless() bool { return a.leaderless() >= leaderTimeout }

// leaderless returns for how long no leader has been known; 0: there is one.
func (a *advertiser) leaderless() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leaderlessSince.IsZero() {
		return 0
	}
	return time.Since(a.leaderlessSince)
}

// isolate marks the daemon as isolated once there has been no leader for timeout, and reports whether it is isolated.
func (a *advertiser) isolate(timeout time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isolation == nil && !a.leaderlessSince.IsZero() && time.Since(a.leaderlessSince) >= timeout {
		a.isolation = kafka.NewIsolation(time.Now())
		a.publish()
	}
	return a.isolation != nil
}

// setLostBrokers records the brokers that this daemon is cut off from.
func (a *advertiser) setLostBrokers(brokers []int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lost = brokers
	a.publish()
}

// replaceSilent advertises this daemon in place of the unreachable nodes, unless there is a leader by now.
func (a *advertiser) replaceSilent(silent map[uint64]bool) (changed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leaderlessSince.IsZero() {
		return false
	}
	changed = len(silent) != len(a.silent)
	for id := range silent {
		changed = changed || !a.silent[id]
	}
	a.silent = silent
	a.publish()
	return changed
}

func (a *advertiser) publish() {
	if a.directory == nil || a.image == nil {
		return
	}
	im, silent := a.image, a.silent
	racks := brokerRacks(im, a.directory.Table())
	im = im.Anticipate(a.ended, a.directory.Table().IDs(), racks)
	next := kafka.Advertised{Stale: im.Stale, Serving: im.Serving, Check: a.check}
	if len(silent) > 0 {
		next.Serving = nil // an alias might lead to a silent daemon
	}
	// An isolated daemon must not advertise itself for a broker that it cannot reach either. It advertises the placement that a leader
	// elsewhere would have made without it.
	var lost []int32
	without := im
	if a.isolation != nil {
		next.Isolation, next.Serving = a.isolation, nil
		next.Others = func(id int32) iter.Seq2[string, int32] { return im.Others(a.self, id) }
		lost, without = a.lost, im.Anticipate([]uint64{a.self}, a.directory.Table().IDs(), racks)
	}
	next.Reachable = im.Reachable
	next.Address = func(id int32) (host string, port int32, ok bool) {
		n, ok := im.Advertiser(id)
		if slices.Contains(lost, id) {
			n, ok = without.Advertiser(id)
		} else if silent[n.ID] {
			ok = false
		}
		if !ok {
			return "", 0, false
		}
		return n.Address(id)
	}
	if anyRack(im) && len(silent) == 0 && a.isolation == nil { // otherwise clients are not given the placement
		next.Rack = func(id int32) string { n, _ := im.Advertiser(id); return n.Rack() }
	}
	a.directory.Advertise(next)
}

// Probes of the other daemons while there is no leader.
const (
	probePause   = time.Second // between two rounds of probes
	probeTimeout = time.Second // for one node's response
)

// watchSilent advertises this daemon in place of unreachable daemons while there is no leader. Without a majority clients can still
// produce and fetch, but only through a daemon that is running.
func (p *process) watchSilent() {
	ticker := time.NewTicker(probePause)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-p.ctx.Done():
			return
		}
		p.checkPeers() // keeps the connections open, and the result current while no client request triggers a check
		if !p.advertiser.longLeaderless() {
			continue
		}
		silent := p.silent()
		if p.advertiser.replaceSilent(silent) {
			ids := make([]uint64, 0, len(silent))
			for id := range silent {
				ids = append(ids, id)
			}
			p.log.Warn("no leader is known: advertising this daemon for the brokers of unreachable daemons", zap.Uint64s("nodes", ids))
		}
	}
}

// silent probes the peer ports of all other daemons, and returns the nodes that do not respond.
func (p *process) silent() map[uint64]bool {
	ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
	defer cancel()
	im, _ := p.nodes.Image()
	var mu sync.Mutex
	var wg sync.WaitGroup
	silent := map[uint64]bool{}
	for i := range im.Nodes {
		id := im.Nodes[i].ID
		if id == p.cfg.NodeID {
			continue
		}
		wg.Go(func() {
			if p.ClientOf(id).Reachable(ctx) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			silent[id] = true
		})
	}
	wg.Wait()
	return silent
}
