package coordinator

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Inspector is the daemons' knowledge of how members fetch.
type Inspector interface {
	// Inspect fills in the results of inspections that the machine has asked for at a time. It is called concurrently.
	Inspect(ctx context.Context, asked time.Time, all []event.Inspection)
}

// inspect has inspections answered, and passes them to the machine. The loop must not call it.
func (l *Loop) inspect(ctx context.Context, term uint64, asked time.Time, all []event.Inspection) {
	l.cfg.Inspector.Inspect(ctx, asked, all)
	l.do(func(now time.Time) {
		if l.core.term == term {
			l.core.LanesLookedUp(now, &event.LanesLookedUp{Inspections: all})
		}
	})
}

// Observation is an inspection with the machine's conclusions from it and from earlier ones.
type Observation struct {
	event.Inspection
	Findings []lane.Finding
	Unseen   []string
}

// InspectGroup inspects a group of any kind now. The result is empty for a group without members.
func (l *Loop) InspectGroup(ctx context.Context, group string) (o Observation, err error) {
	if !l.leading.Load() {
		return o, ErrNotLeading
	}
	var (
		term  uint64
		asked time.Time
		all   []event.Inspection
	)
	err = l.call(func(now time.Time) {
		term, asked = l.core.term, now
		all = l.core.m.Inspect(now, group)
	})
	if err != nil || all == nil {
		return o, err
	}
	l.inspect(ctx, term, asked, all)
	o.Inspection = all[0]
	err = l.call(func(time.Time) { o.Findings, o.Unseen = l.core.m.Observed(group) })
	return o, err
}
