package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/rates"
	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/group"
	homeservice "github.com/coordinatord/coordinatord/internal/home/service"
	"github.com/coordinatord/coordinatord/internal/lane/fencing"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
	"github.com/coordinatord/coordinatord/internal/ops/report"
	streamsservice "github.com/coordinatord/coordinatord/internal/streams/service"
	"github.com/coordinatord/coordinatord/internal/view"
	viewservice "github.com/coordinatord/coordinatord/internal/view/service"
)

func (p *process) newReporter() *report.Reporter {
	return report.New(p, report.Config{
		Bootstrap: p.bootstrap, Commands: p.commands, Reasons: p.Reasons, Directory: p.sharedDirectory.Load, LaneGroups: p.laneGroups.match,
		Adopts: p.migration.Adopts, RaftListen: p.cfg.RaftListen, Rack: p.cfg.Rack, LagInterval: p.cfg.LagInterval, LagMaxGauges: p.cfg.LagMaxGauges,
	})
}

// openServices makes the service of each feature. They register their peer operations, so it precedes the peer port.
func (p *process) openServices(registry *registry, summaries *replicated.Value[summary.Image]) {
	server := func() (*gateway.Server, bool) {
		s := p.server.Load()
		return s, s != nil
	}
	p.fetches = fetches.New(p, fetches.Config{Admin: p.admin, Directory: p.directory, Cursors: p.cursors, WorkersReadCommitted: p.cfg.Group.ReadCommitted})
	meter := lag.NewMeter(lag.Config{Directory: p.directory, Source: p.source, Watch: p.watch, Known: p.cursors.Known, Readers: p.fetches.Tracker.Poll})
	p.homes = homeservice.New(p, homeservice.Config{
		Admin: p.admin, Directory: p.directory, Watch: p.watch, Fetches: p.fetches, Logger: p.log,
		Settings: &p.migration, Selected: p.selected, Named: p.migration.groups.names,
		Leaderless: p.advertiser.leaderless, MirrorInterval: p.cfg.Migration.Interval,
		Gateway:     func() (homeservice.Gateway, bool) { return server() },
		GroupConfig: func() *group.Config { return p.cfg.groupBeside(p.directory.GroupSettings()) },
		MayBeStale:  func() bool { return p.lanes.Doubt() != nil },
	})
	p.scaling = streamsservice.New(p, streamsservice.Config{
		Admin: p.admin, Directory: p.directory, Watch: p.watch, Mirror: p.homes.Mirror, Adopts: p.migration.Adopts, Fail: p.fail, Logger: p.log,
		Gateway: func() (streamsservice.Gateway, bool) { return server() },
	})
	p.views = viewservice.New(p, viewservice.Config{
		Admin: p.admin, Directory: p.directory, Source: p.source, Cache: p.cache, Cursors: p.cursors, Fetches: p.fetches,
		Summaries: summaries, Draining: p.draining, Fatal: p.die, Logger: p.log,
		ScaledViews: func() []view.View { return p.scaling.Knowledge().Views() }, SeparateOffsets: p.cfg.ViewSeparateOffsets,
	})
	p.lanes = laneservice.New(p, laneservice.Config{
		Admin: p.admin, Directory: p.directory, Source: p.source, Watch: p.watch, Cache: p.cache, Cursors: p.cursors,
		Truncations: p.truncations, Meter: meter, Fetches: p.fetches, Homes: p.homes, Reports: p.reporter, ForwardHTTP: p.forwardHTTP,
		Group: &p.cfg.Group, LaneGroups: p.laneGroups.match, DataDir: p.cfg.DataDir, SaveFile: p.saveFile, Logger: p.log,
		Gateway: func() (laneservice.Gateway, bool) { return server() },
	})
	p.fence = fencing.New(p, fencing.Config{
		Admin: p.admin, LookUp: p.cursors.LookUp, DataDir: p.cfg.DataDir, SaveFile: p.saveFile, Logger: p.log,
		Machine: func() fencing.Machine { return p.loop.Load() },
		Leader: func() uint64 {
			id, _ := p.store.Load().Leader()
			return id
		},
		CutOff: func() bool { return p.lanes.Doubt() != nil },
	})
	p.rates = rates.New(p, p.admin)
	p.reporter.Attach(report.Parts{
		Source: p.source, Watch: p.watch, Meter: meter, Fetches: p.fetches, Homes: p.homes, Lanes: p.lanes, Streams: p.scaling, Views: p.views,
	}, registry)
}

// runServices starts the background work of the services, once the log is open.
func (p *process) runServices() {
	p.lanes.FollowRangeGroups()
	p.scaling.Start(p.store.Load())
	for _, run := range []func(context.Context){p.reporter.Run, p.fetches.Run, p.fence.Run, p.rates.Run, p.homes.Run, p.scaling.Run, p.views.Run, p.lanes.RunSkips} {
		p.workers.Go(func() { run(p.ctx) })
	}
}
