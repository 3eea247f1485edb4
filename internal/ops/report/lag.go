package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

// progress returns the progress of the named groups that exist, or of all. Only the leader has it.
func (rep *Reporter) progress(ctx context.Context, names ...string) ([]lag.Group, error) {
	if rep.node.Loop() == nil {
		return nil, fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	var groups []lag.Group
	read := func(st *image.State, im *image.Group) {
		if !rep.parts.Homes.StoredRoute(im.Name).Kafka { // or its offsets here are old
			g := lag.GroupOf(im, im.Ranges != nil && rep.lanesOn(st, im.Name))
			g.App = st.App(im.Name)
			g.Joins, g.Lost = rep.node.Loop().Turnover(im.Name)
			g.Readers = rep.node.Loop().Readers(im.Name)
			g.MaxRate = rep.node.Loop().MaxRates()[im.Name]
			groups = append(groups, g)
		}
	}
	if err := rep.parts.Fetches.ReadGroups(ctx, read, names...); err != nil {
		return nil, unavailable(err)
	}
	return groups, nil
}

// lanesOn reports whether a group has lanes switched on, by its own mode or by a daemon's expression.
func (rep *Reporter) lanesOn(st *image.State, group string) bool {
	mode := st.LaneMode(group)
	return mode.Enabled() || mode == lane.Default && rep.cfg.LaneGroups(group)
}

// lastLag returns the last measurement of all groups. It is empty unless this daemon leads.
func (rep *Reporter) lastLag() *lag.Round {
	if rep.node.Loop() == nil || !rep.node.Leads() {
		return new(lag.Round)
	}
	return rep.lag.Last()
}

// GroupLag implements httpapi.Source. It costs Kafka nothing if the last round has the group.
func (rep *Reporter) GroupLag(ctx context.Context, group, topic string) (httpapi.GroupLag, error) {
	g := rep.lastLag().Group(group)
	if g == nil {
		measured, err := rep.measureNow(ctx, group)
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
	checked, err := rep.node.Loop().CheckLanes(ctx, group)
	if err != nil {
		return httpapi.GroupLag{}, unavailable(err)
	}
	var pausedWith *int
	rep.node.Loop().ReadImage(func(st *image.State) { // the measurement may predate the pause
		if im := st.Group(group); im.IsPaused() {
			pausedWith = new(len(im.Members))
		}
	})
	return httpapi.GroupLag{
		Group: group, Topic: topic, RecordLag: lagJSON(amount, g.Time), Use: lanesJSON(&checked.Lanes).Use, Parts: checked.Lanes.Parts, MeasuredAt: g.Time.UTC(),
		AtRate: checked.Lanes.Rate != nil && checked.Lanes.Rate.Reached, PausedWith: pausedWith,
	}, nil
}

// measureNow measures a group at either home: an autoscaler must not go blind during a rollout.
func (rep *Reporter) measureNow(ctx context.Context, group string) (lag.GroupLag, error) {
	groups, err := rep.progress(ctx, group)
	if err != nil {
		return lag.GroupLag{}, err
	}
	if len(groups) > 0 {
		return rep.lag.Meter.Measure(ctx, groups[0]), nil
	}
	d, onKafka, ok, err := rep.describeAtHome(ctx, group)
	if !ok || !onKafka {
		return lag.GroupLag{}, cmp.Or(err, fmt.Errorf("%w group %s", httpapi.ErrNotFound, group))
	}
	return rep.measureKafka(ctx, &d), nil
}

// ViewUsage implements httpapi.Source.
func (rep *Reporter) ViewUsage(ctx context.Context, name string) (httpapi.ViewUsage, error) {
	out := httpapi.ViewUsage{View: name}
	if rep.node.Loop() == nil || !rep.node.Leads() {
		return out, unavailable(coordinator.ErrNotLeading)
	}
	if rep.cfg.Directory().Views().Named(name) == nil {
		return out, fmt.Errorf("%w view %s", httpapi.ErrNotFound, name)
	}
	round := rep.lastLag()
	if round.Survey.Began.IsZero() {
		out.ReadersError = "the leader has not measured the groups lately: it is new or busy, or --lag-interval is 0"
	}
	for _, pair := range round.Ranked {
		if g, t := pair.Group, pair.Topic; t.Name == name {
			out.ReadersTotal++
			if len(out.Readers) < httpapi.MaxViewReaders {
				out.Readers = append(out.Readers, httpapi.ViewReader{
					Group: g.Name, Members: g.Members, Subscribers: rep.subscribers(g.Name, name), RecordLag: lagJSON(&t.Amount, g.Time),
				})
			}
		}
	}
	slices.SortFunc(out.Readers, func(a, b httpapi.ViewReader) int { return strings.Compare(a.Group, b.Group) })
	// The records of a partition are the lag of a group that has processed none.
	switch all := rep.lag.Meter.Measure(ctx, lag.Group{Topics: []lag.Topic{{Name: name, Whole: true}}}); {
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

// subscribers counts the members of a group that subscribe to a topic or view.
func (rep *Reporter) subscribers(group, topic string) (n int) {
	rep.node.Loop().ReadImage(func(st *image.State) {
		im := st.Group(group)
		if im == nil {
			return
		}
		byGroup := im.Subscribed().Has(topic) // members that share a topology have no topics of their own
		for i := range im.Members {
			if own := im.TopicsOf(i); slices.Contains(own, topic) || len(own) == 0 && byGroup {
				n++
			}
		}
	})
	return n
}

// lagJSON translates an amount that was measured at a time.
func lagJSON(a *lag.Amount, at time.Time) httpapi.RecordLag {
	if a.Err != nil {
		return httpapi.RecordLag{LagError: a.Err.Error()}
	}
	out := httpapi.RecordLag{LagRecords: new(a.Records()), LagEstimated: a.Estimated, LagUndecided: a.Undecided, ParkedRecords: a.ParkedRecords()}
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
