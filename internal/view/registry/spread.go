package registry

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Waiting for the other daemons after a change.
const (
	spreadTimeout = 3 * time.Second
	silentTimeout = 500 * time.Millisecond // for one that has not answered the leader lately: it may be back by now
	spreadPause   = 10 * time.Millisecond  // between questions to one daemon
)

// spread waits until every other daemon that answers has the present image, or a later one.
func (r *Registry) spread(ctx context.Context) {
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
	timeout := spreadTimeout
	if !m.Alive {
		timeout = silentTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		has, err := r.cfg.Has(ctx, m)
		if err == nil && has >= sequence || err != nil && !m.Alive {
			return
		}
		select {
		case <-time.After(spreadPause):
		case <-ctx.Done():
			r.cfg.Logger.Warn("another daemon may not have heard of a change of the views yet: a client that asks it for the name could make Kafka create a topic",
				zap.Uint64("node", m.ID), zap.Uint64("sequence", sequence), zap.Error(err))
			return
		}
	}
}

func behindError(behind []string) error {
	return fmt.Errorf("%w: %s must first run a release that does", view.ErrBehind, strings.Join(behind, " and "))
}

// growthBehindError names daemons that know views, but no growth or settings.
type growthBehindError []string

func (e growthBehindError) Error() string {
	return "a view can grow or have settings only once every daemon knows how: " + strings.Join(e, " and ") + " must be upgraded first"
}

func (growthBehindError) Unwrap() error { return view.ErrBehind }
