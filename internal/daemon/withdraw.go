package daemon

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// Bounds of the parts of an orderly stop in a cluster, each within --stop-timeout.
const (
	withdrawTimeout = 2 * time.Second       // of telling the cluster: after a death it finds out in that time by itself
	toldTimeout     = time.Second           // for the other daemons to tell clients the new addresses
	toldPause       = 10 * time.Millisecond // between questions whether they do
)

// withdraw has the others take over while this daemon still serves: clients are told other addresses, another node leads, and
// then the clients go.
func (p *process) withdraw(ctx context.Context) {
	self := p.self()
	self.Draining = true
	tell, cancel := context.WithTimeout(ctx, withdrawTimeout)
	err := p.admin.Announce(tell, self)
	cancel()
	if err != nil {
		p.log.Warn("the cluster could not be told that this daemon stops; it will find out", zap.Error(err))
	} else {
		p.awaitTold(ctx, &self)
	}
	p.store.Load().HandOver(ctx)
	if err != nil || !p.replaced() {
		return
	}
	// What is left of the time then is for what is still asked.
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
		p.log.Info("some clients did not go to other daemons by themselves", zap.Int("connections", left))
	}
}

// replaced tells whether clients are told another daemon's address for each broker, so that it is of use if they go.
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

// awaitTold waits until what this daemon has said of itself is known to all daemons that answer, itself included: clients are told
// by any of them.
func (p *process) awaitTold(ctx context.Context, self *nodes.Node) {
	ctx, cancel := context.WithTimeout(ctx, toldTimeout)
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
		client := p.clientOf(m.ID)
		wg.Go(func() {
			for {
				if report, err := client.Node(ctx); err != nil || report.Sequence >= im.Sequence {
					return
				}
				select {
				case <-time.After(toldPause):
				case <-ctx.Done():
					return
				}
			}
		})
	}
	wg.Wait()
}

// report is this daemon's answer about itself.
func (p *process) report() nodes.Report {
	im, _ := p.nodes.Image()
	return nodes.Report{Node: p.self(), Sequence: im.Sequence, Views: p.views.Image().Sequence, Answered: p.reach.answered()}
}
