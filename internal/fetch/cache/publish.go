package cache

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// publishBytes bounds the summaries of one call of a [Replicate], but for the first.
	publishBytes = 256 << 10
	// reconcileTimeout is how long one partition without a leader may hold up the summaries of the others.
	reconcileTimeout = time.Second
)

// Replicate has summaries merged into the replicated image ([summary.Image.With]), and returns when that is committed.
type Replicate func(ctx context.Context, updates []*summary.Summary) error

// Publish replicates the summaries that have changed since they were last published, and forgets those of logs that are not shown. It may
// be called after Close, and by one goroutine at a time. After an error the next call repeats the rest.
func (c *Cache) Publish(ctx context.Context, shown func(fetch.Log, fetch.Rule) bool, replicate Replicate) error {
	s := &c.summaries
	keys := s.unpublished(shown)
	reconciling, cancel := context.WithTimeout(ctx, reconcileTimeout) // the watch keeps a slow broker's response for the next call
	defer cancel()
	s.each(reconciling, keys, func(ctx context.Context, k summary.Key) {
		s.reconcile(ctx, k, s.source.LeaderEpoch(k.Log)) // after a failure the key waits for the next call
	})
	for len(keys) > 0 {
		var updates []*summary.Summary
		var versions []uint64
		for size := 0; len(keys) > 0 && size < publishBytes; keys = keys[1:] {
			if sum, version := s.newest(keys[0]); sum != nil {
				updates = append(updates, sum)
				versions = append(versions, version)
				size += sum.Size()
			}
		}
		if updates == nil {
			break
		}
		if err := replicate(ctx, updates); err != nil {
			return err
		}
		s.mu.Lock()
		for i, sum := range updates {
			s.logs[sum.Key].published = versions[i]
		}
		s.mu.Unlock()
	}
	return nil
}

// unpublished returns the keys with changes. It forgets the others once this daemon's copy of the image is sure to have them.
func (s *summaries) unpublished(shown func(fetch.Log, fetch.Rule) bool) (keys []summary.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, l := range s.logs {
		switch b, _ := s.watch.Known(k.Log); {
		case !shown(k.Log, k.Rule), l.shrunken(&b), l.published == l.version && time.Since(l.changed) > idleAfter:
			delete(s.logs, k)
		case l.published != l.version:
			keys = append(keys, k)
		}
	}
	return keys
}

// newest returns a copy of this daemon's summary of the latest leader epoch; nil if it would replace one that it does not include.
func (s *summaries) newest(k summary.Key) (sum *summary.Summary, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.logs[k]
	sum = slices.MaxFunc(l.byEpoch, func(a, b *summary.Summary) int { return int(a.Epoch) - int(b.Epoch) })
	r := s.replicated().Of(k)
	if _, earlier := s.of(k, sum.Epoch); earlier != nil || r != nil && r.Epoch > sum.Epoch {
		return nil, 0
	}
	return sum.Clone(), l.version
}

// Refresh brings the replicated summaries up to the present leader epochs and log starts, for the next Publish. One daemon calls it every
// few seconds, also without readers: once retention has passed the first offset of a leader epoch, Kafka cannot tell any more whether
// the log was truncated before it.
//
// It returns the logs that have shrunk without an election. The caller removes their summaries, which no update can correct.
func (c *Cache) Refresh(ctx context.Context, shown func(fetch.Log, fetch.Rule) bool) (shrunken map[fetch.Log]bool) {
	s := &c.summaries
	im, began := s.replicated(), time.Now()
	var keys []summary.Key
	for _, sum := range im.Summaries {
		if shown(sum.Log, sum.Rule) && (sum.LogStart < sum.End() || sum.Epoch < s.source.LeaderEpoch(sum.Log)) {
			keys = append(keys, sum.Key)
		}
	}
	shrunken = make(map[fetch.Log]bool)
	s.mu.Lock()
	maps.DeleteFunc(s.held, func(k summary.Key, _ time.Time) bool { return !shown(k.Log, k.Rule) })
	held := maps.Clone(s.held)
	s.mu.Unlock()
	s.each(ctx, keys, func(ctx context.Context, k summary.Key) {
		b, sum := s.watch.Bounds(ctx, k.Log, watch.Need{Since: began, Start: true}), im.Of(k)
		if b.Code != 0 {
			return
		}
		var v watch.Verdict
		if b.Epoch <= sum.Epoch {
			v = s.watch.Judge(ctx, k.Log, keyrange.Position{Offset: sum.End(), LeaderEpoch: sum.Epoch}, held[k])
		}
		if v.Code != 0 {
			return
		}
		if !v.Truncated && s.reconcile(ctx, k, b.Epoch) == 0 {
			s.trim(k, b.Epoch, b.Start)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.held[k] = b.Requested
		if v.Truncated && v.Epoch <= sum.Epoch {
			shrunken[k.Log] = true
		}
	})
	return shrunken
}

// each calls do for all keys at once, so that the watch can batch their requests.
func (s *summaries) each(ctx context.Context, keys []summary.Key, do func(context.Context, summary.Key)) {
	var running sync.WaitGroup
	for _, k := range keys {
		running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, s.watch.Patience(k.Log, reconcileTimeout))
			defer cancel()
			do(ctx, k)
		})
	}
	running.Wait()
}
