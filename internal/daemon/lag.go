package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lag"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const minLagInterval = 100 * time.Millisecond

func (c *Config) validateLag() error {
	switch {
	case c.LagInterval != 0 && c.LagInterval < minLagInterval:
		return bad(fmt.Sprintf("it must be at least %v, or 0 for no measurements in the background", minLagInterval), "lag-interval")
	case c.LagMaxGauges < 0:
		return bad("it must not be negative", "lag-max-gauges")
	}
	return nil
}

// openLag makes the monitor of lag, before the loop exists. HTTP handlers may therefore use it once they find the loop.
func (p *process) openLag() {
	p.lag = &lag.Monitor{
		Meter:    lag.NewMeter(lag.Config{Directory: p.directory, Source: p.source, Watch: p.watch, Known: p.cursors.Known, Readers: p.readers.Poll}),
		Interval: p.cfg.LagInterval,
		Groups:   func(ctx context.Context) ([]lag.Group, error) { return p.progress(ctx) },
	}
}

// progress returns the progress of the named groups that exist, or of all. Only the leader has it.
func (p *process) progress(ctx context.Context, names ...string) ([]lag.Group, error) {
	if p.loop.Load() == nil {
		return nil, fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	var groups []lag.Group
	read := func(st *image.State, im *image.Group) {
		if !(routes{p}).Route(im.Name).Kafka { // or its offsets here are old
			g := lag.GroupOf(im, im.Ranges != nil && p.lanesOn(st, im.Name))
			g.App = st.App(im.Name)
			g.Joins, g.Lost = p.loop.Load().Turnover(im.Name)
			groups = append(groups, g)
		}
	}
	if err := p.readGroups(ctx, read, names...); err != nil {
		return nil, unavailable(err)
	}
	return groups, nil
}

// lanesOn reports whether a group has lanes switched on, by its own mode or by a daemon's expression.
func (p *process) lanesOn(st *image.State, group string) bool {
	mode := st.LaneMode(group)
	return mode.Enabled() || mode == lane.Default && p.laneGroups.match(group)
}

// lastLag returns the last measurement of all groups. It is empty unless this daemon leads.
func (p *process) lastLag() *lag.Round {
	if p.loop.Load() == nil || !p.leads.Load() {
		return new(lag.Round)
	}
	return p.lag.Last()
}

// GroupLag implements httpapi.Source. It costs Kafka nothing if the last round has the group.
func (p *process) GroupLag(ctx context.Context, group, topic string) (httpapi.GroupLag, error) {
	g := p.lastLag().Group(group)
	if g == nil {
		measured, err := p.measureNow(ctx, group)
		if err != nil {
			return httpapi.GroupLag{}, err
		}
		g = &measured
	}
	amount := &g.Amount
	if t := g.Topic(topic); t != nil {
		amount = &t.Amount
	} else if topic != "" {
		return httpapi.GroupLag{}, fmt.Errorf("%w topic %s that group %s subscribes to or has offsets of", httpapi.ErrNotFound, topic, group)
	} else if len(g.Topics) == 0 {
		return httpapi.GroupLag{}, fmt.Errorf("%w topic that group %s subscribes to or has offsets of", httpapi.ErrNotFound, group)
	}
	checked, err := p.loop.Load().CheckLanes(ctx, group)
	if err != nil {
		return httpapi.GroupLag{}, unavailable(err)
	}
	return httpapi.GroupLag{Group: group, Topic: topic, RecordLag: lagJSON(amount, g.Time), Use: lanesJSON(&checked.Lanes).Use, MeasuredAt: g.Time.UTC()}, nil
}

// measureNow measures a group at either home: an autoscaler must not go blind during a rollout.
func (p *process) measureNow(ctx context.Context, group string) (lag.GroupLag, error) {
	groups, err := p.progress(ctx, group)
	if err != nil {
		return lag.GroupLag{}, err
	}
	if len(groups) > 0 {
		return p.lag.Meter.Measure(ctx, groups[0]), nil
	}
	d, onKafka, ok, err := p.describeAtHome(ctx, group)
	if !ok || !onKafka {
		return lag.GroupLag{}, cmp.Or(err, fmt.Errorf("%w group %s", httpapi.ErrNotFound, group))
	}
	return p.measureKafka(ctx, &d), nil
}

// ViewUsage implements httpapi.Source.
func (p *process) ViewUsage(ctx context.Context, name string) (httpapi.ViewUsage, error) {
	out := httpapi.ViewUsage{View: name}
	if p.loop.Load() == nil || !p.leads.Load() {
		return out, unavailable(coordinator.ErrNotLeading)
	}
	if p.directory.Views().Named(name) == nil {
		return out, fmt.Errorf("%w view %s", httpapi.ErrNotFound, name)
	}
	for _, pair := range p.lastLag().Ranked {
		if g, t := pair.Group, pair.Topic; t.Name == name {
			out.ReadersTotal++
			if len(out.Readers) < httpapi.MaxViewReaders {
				out.Readers = append(out.Readers, httpapi.ViewReader{Group: g.Name, Members: g.Members, RecordLag: lagJSON(&t.Amount, g.Time)})
			}
		}
	}
	slices.SortFunc(out.Readers, func(a, b httpapi.ViewReader) int { return strings.Compare(a.Group, b.Group) })
	// The records of a partition are the lag of a group that has processed none.
	switch all := p.lag.Meter.Measure(ctx, lag.Group{Topics: []lag.Topic{{Name: name, Whole: true}}}); {
	case all.Err != nil:
		out.SpreadError = all.Err.Error()
	case all.Unsampled || len(all.Topics) == 0:
		out.SpreadError = "not all partitions of the topic have been sampled yet; the daemon's own user needs READ on it"
	default:
		out.Spread = &httpapi.ViewSpread{Estimated: all.Estimated}
		for i := range all.Topics[0].Partitions {
			out.Spread.Records = append(out.Spread.Records, all.Topics[0].Partitions[i].Records())
		}
	}
	return out, nil
}

// lagJSON translates an amount that was measured at a time.
func lagJSON(a *lag.Amount, at time.Time) httpapi.RecordLag {
	if a.Err != nil {
		return httpapi.RecordLag{LagError: a.Err.Error()}
	}
	out := httpapi.RecordLag{LagRecords: new(a.Records()), LagEstimated: a.Estimated, ParkedRecords: a.ParkedRecords()}
	if age, ok := a.Age(at); ok {
		out.LagSeconds = seconds(age)
	}
	return out
}

// seconds returns a duration to the millisecond; nil for a negative one, which means unknown.
func seconds(d time.Duration) *float64 {
	if d < 0 {
		return nil
	}
	return new(float64(d.Milliseconds()) / 1000)
}
