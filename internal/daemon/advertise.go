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

// advertiser gives the gateway the daemon's address for each broker id. It follows the committed placement, and anticipates the
// next one when a daemon has ended. Without a leader, this daemon stands in for silent ones.
type advertiser struct {
	directory *kafka.Directory // nil: this daemon is alone
	check     func()           // brings ended up to date
	probes    probes
	self      uint64

	mu         sync.Mutex
	image      *nodes.Image
	ended      []uint64         // nodes whose port refuses connections, until the image says so
	leaderless time.Time        // since when no leader is known; zero: there is one
	silent     map[uint64]bool  // nodes that did not answer since: this daemon stands in for them
	isolation  *kafka.Isolation // nil: there is a leader, or there was one lately
	lost       []int32          // brokers that this daemon is cut off from
}

// follow takes the newest committed image.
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

// lead is told whether there is a leader.
func (a *advertiser) lead(known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case known:
		a.leaderless = time.Time{}
		if a.silent != nil || a.isolation != nil {
			a.silent, a.isolation = nil, nil
			a.publish()
		}
	case a.leaderless.IsZero():
		a.leaderless = time.Now()
	}
}

// abandoned tells whether the cluster has had no leader for leaderPatience.
func (a *advertiser) abandoned() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.leaderless.IsZero() && time.Since(a.leaderless) >= leaderPatience
}

// isolate begins the isolation once there has been no leader for patience, and tells whether the daemon is isolated.
func (a *advertiser) isolate(patience time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isolation == nil && !a.leaderless.IsZero() && time.Since(a.leaderless) >= patience {
		a.isolation = kafka.NewIsolation(time.Now())
		a.publish()
	}
	return a.isolation != nil
}

// lose is told the brokers that this daemon is cut off from.
func (a *advertiser) lose(brokers []int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lost = brokers
	a.publish()
}

// standIn advertises this daemon in place of the silent nodes, unless there is a leader by now.
func (a *advertiser) standIn(silent map[uint64]bool) (changed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.leaderless.IsZero() {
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
	var next kafka.Advertised
	if featureFailover.announcedByAll(im) {
		im = im.Anticipate(a.ended, a.directory.Table().IDs())
		next.Stale, next.Serving, next.Check = im.Stale, im.Serving, a.check
		if len(silent) > 0 {
			next.Serving = nil // an alias might lead to a silent daemon
		}
	}
	// An isolated daemon cannot stand in for a broker that it does not reach either. It advertises the placement that a leader
	// elsewhere has made without it.
	var lost []int32
	without := im
	if a.isolation != nil {
		next.Isolation, next.Serving = a.isolation, nil
		next.Others = func(id int32) iter.Seq2[string, int32] { return im.Others(a.self, id) }
		lost, without = a.lost, im.Anticipate([]uint64{a.self}, a.directory.Table().IDs())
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
		at, ok := n.Port(id)
		return n.Host, int32(at), ok
	}
	a.directory.Advertise(next)
}

// What a daemon does while nobody leads.
const (
	probePause   = time.Second // between looks at who answers
	probeTimeout = time.Second // of one node's answer
)

// watchSilent stands in for the daemons that do not answer while nobody leads. Without a majority clients can go on to
// produce and fetch, but only through a daemon that is there.
func (p *process) watchSilent() {
	ticker := time.NewTicker(probePause)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-p.ctx.Done():
			return
		}
		p.checkPeers() // keeps the connections open, and the result current while no client asks
		if !p.advertiser.abandoned() {
			continue
		}
		silent := p.silent()
		if p.advertiser.standIn(silent) {
			ids := make([]uint64, 0, len(silent))
			for id := range silent {
				ids = append(ids, id)
			}
			p.log.Warn("no leader is known: clients are told this daemon for the brokers of those that do not answer", zap.Uint64s("nodes", ids))
		}
	}
}

// silent asks all other daemons at their ports for daemons whether they are there.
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
			if p.clientOf(id).Reachable(ctx) {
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
