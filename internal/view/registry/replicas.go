package registry

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/raftstore"
)

// Waiting for the other daemons after a change.
const (
	replicaTimeout      = 3 * time.Second
	unreachableTimeout  = 500 * time.Millisecond // for a daemon that the leader has not reached lately: it may be back by now
	replicaPollInterval = 10 * time.Millisecond  // between requests to one daemon
)

// awaitReplicas waits until every other reachable daemon has the current image, or a later one.
func (r *Registry) awaitReplicas(ctx context.Context) {
	if r.cfg.Has == nil {
		return
	}
	sequence := r.Image().Sequence
	var wg sync.WaitGroup
	for _, m := range r.log.Members() {
		if m.ID != r.cfg.NodeID {
			wg.Go(func() { r.await(ctx, m, sequence) })
		}
	}
	wg.Wait()
}

func (r *Registry) await(ctx context.Context, m raftstore.Member, sequence uint64) {
	timeout := replicaTimeout
	if !m.Alive {
		timeout = unreachableTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		has, err := r.cfg.Has(ctx, m)
		if err == nil && has >= sequence || err != nil && !m.Alive {
			return
		}
		select {
		case <-time.After(replicaPollInterval):
		case <-ctx.Done():
			r.cfg.Logger.Warn("cannot confirm that another daemon has applied a change of the views; a Metadata request for the view there could make Kafka create a topic",
				zap.Uint64("node", m.ID), zap.Uint64("sequence", sequence), zap.Error(err))
			return
		}
	}
}
