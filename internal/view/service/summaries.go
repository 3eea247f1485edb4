package service

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

const (
	// publishEvery is the least pause between two publications of a daemon's summaries. Each rewrites the whole image, so the pause
	// grows by a second for each publishRate bytes of it.
	publishEvery = 2 * time.Second
	publishRate  = 32 << 10
	// refreshEvery is how often the leader brings the summaries up to the present leader epochs and log starts.
	refreshEvery   = 5 * time.Second
	publishTimeout = 5 * time.Second
	flushTimeout   = 2 * time.Second // for the last publication
)

// NewSummaries returns this node's replica of the summaries. The fetch cache reads it, and so needs it before the service exists.
func NewSummaries(fatal func(error)) *replicated.Value[summary.Image] {
	return replicated.New(replicated.Kind[summary.Image]{
		Name: "the summaries", Key: summary.CopyKey, Is: summary.IsRecord, Append: summary.Append, Decode: summary.Decode,
		Follows: (*summary.Image).Follows,
	}, func(_, _ *summary.Image) {}, fatal)
}

// keepSummaries publishes this daemon's summaries until it stops.
func (svc *Service) keepSummaries(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-svc.cfg.Draining:
			cancel() // Flush takes over
		case <-ctx.Done():
		}
	}()
	for pause, refreshed := publishEvery, time.Now(); await.Sleep(ctx, pause); {
		if svc.node.Leads() && time.Since(refreshed) >= refreshEvery {
			svc.dropSummaries(ctx, svc.cfg.Cache.Refresh(ctx, svc.allViews().Divides()))
			refreshed = time.Now()
		}
		if err := svc.publishSummaries(ctx, publishTimeout); err != nil {
			svc.cfg.Logger.Debug("cannot replicate the summaries of views' logs; trying again", zap.Error(err))
		}
		pause = publishEvery + time.Duration(svc.cfg.Summaries.Now().Size())*time.Second/publishRate
	}
}

// dropSummaries removes the replicated summaries of some logs, on the node that leads.
func (svc *Service) dropSummaries(ctx context.Context, logs map[fetch.Log]bool) {
	if len(logs) == 0 {
		return
	}
	err := svc.cfg.Summaries.Change(ctx, func(now *summary.Image) (*summary.Image, error) {
		next, _ := now.With(nil, func(log fetch.Log, _ fetch.Rule) bool { return !logs[log] })
		return next, nil
	})
	if err != nil {
		svc.cfg.Logger.Warn("cannot drop the summaries of logs that have shrunk", zap.Error(err))
	}
}

// Flush publishes the remaining summaries when the daemon stops.
func (svc *Service) Flush(ctx context.Context) {
	if err := svc.publishSummaries(ctx, flushTimeout); err != nil {
		svc.cfg.Logger.Warn("cannot replicate the summaries of views' logs before the stop", zap.Error(err))
	}
}

func (svc *Service) publishSummaries(ctx context.Context, timeout time.Duration) error {
	if !svc.node.HasGateway() {
		return nil
	}
	svc.publishing.Lock()
	defer svc.publishing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	replicate := svc.mergeSummaries
	if svc.node.Clustered() {
		replicate = svc.mergeAtLeader
	}
	return svc.cfg.Cache.Publish(ctx, svc.allViews().Divides(), replicate)
}

// mergeSummaries commits updates, on the node that leads.
func (svc *Service) mergeSummaries(ctx context.Context, updates []*summary.Summary) error {
	return svc.cfg.Summaries.Change(ctx, func(now *summary.Image) (*summary.Image, error) {
		next, dropped := now.With(updates, svc.allViews().Divides())
		if dropped > 0 {
			svc.full.Do(func() {
				svc.cfg.Logger.Warn("the summaries of views' logs exceed their limit; after a restart some gaps below the log start cannot be proved empty",
					zap.Int("limit_bytes", summary.MaxBytes), zap.Int("dropped", dropped))
			})
		}
		return next, nil
	})
}
