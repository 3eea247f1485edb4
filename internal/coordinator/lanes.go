package coordinator

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// LaneSource fills in the results of the lookups of lanes. Its methods are called concurrently, and return by the end of ctx.
type LaneSource interface {
	Survey(ctx context.Context, s *event.Survey)
	Backlog(ctx context.Context, b *event.Backlog)
	EpochEnd(ctx context.Context, e *event.EpochEnd)
}

// laneLookupTimeout bounds one call of a [LaneSource].
const laneLookupTimeout = 5 * time.Second

// laneTables publishes the lane tables of the image to other goroutines. The loop writes it.
type laneTables struct {
	current atomic.Pointer[publishedTables]
}

type publishedTables struct {
	tables   *lane.Tables
	replaced chan struct{}
}

func (t *laneTables) publish(all []*lane.Table) {
	if old := t.current.Swap(&publishedTables{lane.NewTables(all), make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

// LaneTables returns the lane tables that this node has applied, nil if there are none, and a channel that is closed when they are
// replaced. Any goroutine may call it; it does not block.
func (c *Core) LaneTables() (tables *lane.Tables, replaced <-chan struct{}) {
	p := c.lanes.current.Load()
	return p.tables, p.replaced
}

// LaneTables is [Core.LaneTables].
func (l *Loop) LaneTables() (tables *lane.Tables, replaced <-chan struct{}) {
	return l.core.LaneTables()
}

// LanesLookedUp takes results of [Output.LaneLookups].
func (c *Core) LanesLookedUp(now time.Time, results *event.LanesLookedUp) {
	c.effects(now, c.m.Step(now, results))
}

// lookUpLanes runs each lookup on a goroutine of its own, so that a slow broker or daemon delays no other.
func (l *Loop) lookUpLanes(all event.LaneLookups) {
	start := func(results event.LanesLookedUp, lookUp func(context.Context)) {
		l.done.Go(func() {
			ctx, cancel := context.WithTimeout(l.ctx, laneLookupTimeout)
			defer cancel()
			lookUp(ctx)
			l.do(func(now time.Time) { l.core.LanesLookedUp(now, &results) })
		})
	}
	for i := range all.Surveys {
		start(event.LanesLookedUp{Surveys: all.Surveys[i : i+1]}, func(ctx context.Context) { l.cfg.Lanes.Survey(ctx, &all.Surveys[i]) })
	}
	for i := range all.Backlogs {
		start(event.LanesLookedUp{Backlogs: all.Backlogs[i : i+1]}, func(ctx context.Context) { l.cfg.Lanes.Backlog(ctx, &all.Backlogs[i]) })
	}
	for i := range all.EpochEnds {
		start(event.LanesLookedUp{EpochEnds: all.EpochEnds[i : i+1]}, func(ctx context.Context) { l.cfg.Lanes.EpochEnd(ctx, &all.EpochEnds[i]) })
	}
}

// SetLanes stores the lane mode of a group, which need not exist. The result has InvalidConfig, and a message for the operator, if the
// group cannot have lanes. After an error, or another code, the mode may still be stored.
func (l *Loop) SetLanes(ctx context.Context, group string, mode lane.Mode) (event.SetLanesResult, error) {
	out := new(event.SetLanesResult)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.SetLanes{Req: id, Group: group, Mode: mode} }, func(res event.Result) image.Code {
		*out = res.(event.SetLanesResult)
		return out.Code
	})
	switch {
	case err != nil:
		return event.SetLanesResult{}, err
	case code != out.Code || code == image.NotCoordinator:
		return event.SetLanesResult{}, ErrNotLeading
	}
	return *out, nil
}

// ListLanes describes the groups that have lanes switched on or off, or a split partition, by name.
func (l *Loop) ListLanes(ctx context.Context) ([]event.LaneDescription, error) {
	out := new(event.ListLanesResult)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.ListLanes{Req: id} }, func(res event.Result) image.Code {
		*out = res.(event.ListLanesResult)
		return out.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	if err != nil {
		return nil, err
	}
	return out.Groups, nil
}
