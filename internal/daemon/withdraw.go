package daemon

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// Timeouts of the steps of a graceful shutdown in a cluster, all within --stop-timeout.
const (
	withdrawTimeout    = 2 * time.Second       // for announcing the shutdown; the cluster detects a crash in about that time
	propagationTimeout = time.Second           // for the other daemons to advertise the new addresses
	propagationPause   = 10 * time.Millisecond // between two checks of that
)

// withdraw lets the other daemons take over while this one still serves: other addresses are advertised, leadership is transferred,
// and then the clients reconnect.
func (p *process) withdraw(ctx context.Context) {
	self := p.self()
	self.Draining = true
	bounded, cancel := context.WithTimeout(ctx, withdrawTimeout)
	err := p.admin.Announce(bounded, self)
	cancel()
	if err != nil {
		p.log.Warn("cannot announce the shutdown to the cluster, which will detect it by timeout", zap.Error(err))
	} else {
		p.awaitPropagated(ctx, &self)
	}
	p.store.Load().HandOver(ctx)
	if err != nil || !p.replaced() {
		return
	}
	// A fifth of the remaining time is reserved for the requests that are still in flight afterwards.
	deadline, _ := ctx.Deadline()
	ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*4/5)
	defer cancel()
	go func() { // the others may be stopping as well
		for p.replaced() {
			_, changed := p.nodes.Image()
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
		cancel()
	}()
	unpark := time.AfterFunc(parkedGrace, p.unpark)
	defer unpark.Stop()
	if left := p.server.Load().Depart(ctx); left > 0 {
		p.log.Info("some clients did not reconnect to other daemons before the shutdown", zap.Int("connections", left))
	}
}

// replaced reports whether another daemon is advertised for every broker, so that clients can reconnect elsewhere.
func (p *process) replaced() bool {
	self := p.self()
	im, _ := p.nodes.Image()
	ids := p.directory.Table().IDs()
	for _, id := range ids {
		if n, ok := im.Advertiser(id); !ok || n.ID == self.ID || n.SameAddresses(&self) {
			return false
		}
	}
	return len(ids) > 0
}

// awaitPropagated waits until all reachable daemons, including this one, have applied this daemon's announcement, because any of them
// may serve Metadata.
func (p *process) awaitPropagated(ctx context.Context, self *nodes.Node) {
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	im, changed := p.nodes.Image()
	for !im.HasAnnouncement(self) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		im, changed = p.nodes.Image()
	}
	var wg sync.WaitGroup
	for _, m := range p.store.Load().Members() {
		if n, ok := im.Node(m.ID); !ok || n.Gone || m.ID == p.cfg.NodeID {
			continue
		}
		client := p.ClientOf(m.ID)
		wg.Go(func() {
			for {
				if report, err := client.Node(ctx); err != nil || report.Sequence >= im.Sequence {
					return
				}
				select {
				case <-time.After(propagationPause):
				case <-ctx.Done():
					return
				}
			}
		})
	}
	wg.Wait()
}

// report returns this daemon's status for other daemons.
func (p *process) report() nodes.Report {
	im, _ := p.nodes.Image()
	return nodes.Report{Node: p.self(), Sequence: im.Sequence, Views: p.views.Registry.Image().Sequence, Answered: p.reach.responsive()}
}
