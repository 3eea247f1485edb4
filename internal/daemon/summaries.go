package daemon

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/replicated"
)

const (
	// publishEvery is the least pause between two publications of a daemon's summaries. Each rewrites the whole image, so the pause
	// grows by a second for each publishRate bytes of it.
	publishEvery = 2 * time.Second
	publishRate  = 32 << 10
	// refreshEvery is how often the leader brings the summaries up to the present leader epochs and log starts.
	refreshEvery   = 5 * time.Second
	publishTimeout = 5 * time.Second
	flushTimeout   = 2 * time.Second // for the last publication, within --stop-timeout
)

// summaries is this node's part in replicating the summaries of the logs behind views.
type summaries struct {
	value      *replicated.Value[summary.Image]
	publishing sync.Mutex
	full       sync.Once // warns of summary.MaxBytes
}

func newSummaries(fatal func(error)) *replicated.Value[summary.Image] {
	return replicated.New(replicated.Kind[summary.Image]{
		Name: "the summaries", Key: summary.CopyKey, Is: summary.IsRecord, Append: summary.Append, Decode: summary.Decode,
		Follows: (*summary.Image).Follows,
	}, func(_, _ *summary.Image) {}, fatal)
}

func (p *process) allKnowSummaries() bool {
	return p.allSupport(featureSummaries)
}

// keepSummaries publishes this daemon's summaries until it stops.
func (p *process) keepSummaries() {
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	go func() {
		select {
		case <-p.draining:
			cancel() // flushSummaries takes over
		case <-ctx.Done():
		}
	}()
	for pause, refreshed := publishEvery, time.Now(); await.Sleep(ctx, pause); {
		if p.leads.Load() && time.Since(refreshed) >= refreshEvery {
			p.dropSummaries(ctx, p.cache.Refresh(ctx, p.allViews().Divides()))
			refreshed = time.Now()
		}
		if err := p.publishSummaries(ctx, publishTimeout); err != nil {
			p.log.Debug("cannot replicate the summaries of views' logs; trying again", zap.Error(err))
		}
		pause = publishEvery + time.Duration(p.summaries.value.Now().Size())*time.Second/publishRate
	}
}

// dropSummaries removes the replicated summaries of some logs, on the node that leads.
func (p *process) dropSummaries(ctx context.Context, logs map[fetch.Log]bool) {
	if len(logs) == 0 {
		return
	}
	err := p.summaries.value.Change(ctx, func(now *summary.Image) (*summary.Image, error) {
		next, _ := now.With(nil, func(log fetch.Log, _ fetch.Rule) bool { return !logs[log] })
		return next, nil
	})
	if err != nil {
		p.log.Warn("cannot drop the summaries of logs that have shrunk", zap.Error(err))
	}
}

// flushSummaries publishes the rest when the daemon stops.
func (p *process) flushSummaries(ctx context.Context) {
	if err := p.publishSummaries(ctx, flushTimeout); err != nil {
		p.log.Warn("cannot replicate the summaries of views' logs before the stop", zap.Error(err))
	}
}

func (p *process) publishSummaries(ctx context.Context, timeout time.Duration) error {
	if p.server.Load() == nil || !p.allKnowSummaries() {
		return nil
	}
	p.summaries.publishing.Lock()
	defer p.summaries.publishing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	replicate := p.mergeSummaries
	if p.cfg.clustered() {
		replicate = p.admin.PublishSummaries
	}
	return p.cache.Publish(ctx, p.allViews().Divides(), replicate)
}

// mergeSummaries commits updates, on the node that leads.
func (p *process) mergeSummaries(ctx context.Context, updates []*summary.Summary) error {
	if !p.allKnowSummaries() { // the sender may know the members less well
		return errors.New("not every daemon of the cluster knows summaries")
	}
	return p.summaries.value.Change(ctx, func(now *summary.Image) (*summary.Image, error) {
		next, dropped := now.With(updates, p.allViews().Divides())
		if dropped > 0 {
			p.summaries.full.Do(func() {
				p.log.Warn("the summaries of views' logs exceed their limit; after a restart some readers below the log start count as unverified",
					zap.Int("limit_bytes", summary.MaxBytes), zap.Int("dropped", dropped))
			})
		}
		return next, nil
	})
}
