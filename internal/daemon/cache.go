package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/ops/report"
)

// The values of --view-compression.
const (
	compressionProducer = "producer"
	compressionLZ4      = "lz4"
	compressionNone     = "none"
)

// openCache makes the cache of the fetch path. It reads nothing before the first fetch.
func (p *process) openCache(reg prometheus.Registerer, summaries func() *summary.Image) (err error) {
	if dir := p.cfg.ViewSpillDir; dir != "" {
		p.spill, err = cache.OpenSpill(dir, p.cfg.ViewSpillBytes)
		if err != nil {
			return fmt.Errorf("cannot use --view-spill-dir: %w", err)
		}
	}
	known := func(ctx context.Context, s fetch.Search) []fetch.NextRecord {
		searches := []fetch.Search{s}
		return slices.Concat(append(fetches.Search(ctx, p.Peers(), searches), p.cursors.Known(searches))...)
	}
	p.cache = cache.New(cache.Config{
		Source: p.source, Watch: p.watch, Replicated: summaries, CacheBytes: p.cfg.ViewCacheBytes, Log: p.log.Named("gateway"),
		Known: known, GroupInLog: p.groupInLog, Spill: p.spill,
		SaveCPU: p.cfg.ViewCompression == compressionNone, LZ4: p.cfg.ViewCompression == compressionLZ4,
	})
	served := func(ctx context.Context, log fetch.Log, epoch int32) int64 {
		return p.lanes.ServedAnywhere(ctx, log, epoch)
	}
	vouches := func(ctx context.Context, c *truncation.Claim) bool { return p.lanes.Vouches(ctx, c) }
	p.truncations = truncation.New(truncation.Config{Watch: p.watch, ServedAnywhere: served, Vouches: vouches, Log: p.log.Named("gateway")})
	p.openCursors()
	report.RegisterCache(reg, p.cache)
	report.RegisterSource(reg, p.source)
	return nil
}

// groupInLog is the GroupInLog of a [cache.Config].
func (p *process) groupInLog(ctx context.Context, d *cache.Deletion) (bool, error) {
	if d.OfLane() {
		return p.lanes.GroupInLog(ctx, d)
	}
	if p.views.GroupInLog(d) {
		return true, nil
	}
	if !p.lanes.CatchUp(ctx) {
		return false, errors.New("this daemon may lack the newest members and commits")
	}
	return p.views.GroupInLog(d), nil
}

// closeCache ends the reads of the cache, if there is one, and empties its spill file.
func (p *process) closeCache() {
	if p.cache != nil {
		p.cursors.Close()
		p.truncations.Close()
		p.cache.Close()
	}
	if p.spill == nil {
		return
	}
	if err := p.spill.Close(); err != nil {
		p.log.Warn("cannot empty the spill file", zap.Error(err))
	}
}

// openCursors makes the loop over the groups' progress, after the cache.
func (p *process) openCursors() {
	cfg := cursor.Config{Watch: p.watch, Next: p.cache.Next, List: p.cache.List, MayCompact: p.source.MayCompact}
	if p.cfg.clustered() {
		cfg.Peers = func(ctx context.Context, searches []fetch.Search) [][]fetch.NextRecord {
			return fetches.Search(ctx, p.Peers(), searches)
		}
	}
	p.cursors = cursor.New(cfg)
}
