package daemon

import (
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// newAdvancer returns the advancer of the offsets of views. It is used only once p.loop is set.
func (p *process) newAdvancer() *coordinator.Advancer {
	return &coordinator.Advancer{
		Views:          p.directory.Views,
		Read:           func(read func(*image.State)) { p.loop.Load().ReadImage(read) },
		Ready:          func() bool { return p.leads.Load() && p.allSupport(featureOrigins) },
		Propose:        func(records []*image.OffsetRest) { p.loop.Load().Advance(records) },
		ReadsCommitted: p.readsCommitted,
		MayCompact:     p.source.MayCompact,
		LeaderEpoch: func(log fetch.Log) int32 {
			_, epoch := p.source.Leader(log)
			return epoch
		},
		Apps: func() scale.Apps {
			apps, _ := p.loop.Load().Apps()
			return apps
		},
		Now:    time.Now,
		LookUp: p.cursors.LookUp,
	}
}
