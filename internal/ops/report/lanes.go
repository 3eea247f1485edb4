package report

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// CheckLanes implements httpapi.Source.
func (rep *Reporter) CheckLanes(ctx context.Context, group string) (laneconfig.Report, error) {
	loop := rep.node.Loop()
	if loop == nil {
		return laneconfig.Report{}, fmt.Errorf("the group is %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	var (
		keys     laneservice.KeyFacts
		forecast []lane.Finding
		sampling sync.WaitGroup
	)
	sampling.Go(func() { keys, forecast = rep.checkKeys(ctx, group) })
	findings, unseen, err := rep.parts.Lanes.InspectGroup(ctx, group)
	if err != nil {
		return laneconfig.Report{}, unavailable(err)
	}
	checked, err := loop.CheckLanes(ctx, group)
	if err != nil {
		return laneconfig.Report{}, unavailable(err)
	}
	d := &checked.Lanes
	var onKafka kafkaCheck
	if d.Members == 0 && (!checked.Exists || rep.shownFromKafka(group) || rep.runsOnKafka(ctx, group)) {
		onKafka = rep.checkOnKafka(ctx, group)
	}
	sampling.Wait()
	findings = slices.Concat(findings, onKafka.findings, forecast)
	for _, f := range findings {
		if d.Options.Force {
			f = f.Forced()
		}
		if !slices.ContainsFunc(d.Findings, func(have lane.Finding) bool { return have.Cause == f.Cause && have.Topic == f.Topic }) {
			d.Add(f)
		}
	}
	d.Notes = append(d.Notes, onKafka.notes...)
	return laneconfig.Report{
		Group: *lanesJSON(d), Exists: checked.Exists, OnKafka: onKafka.running, CheckedOnKafka: onKafka.exists,
		Samples: keys.Samples, Unseen: slices.Concat(unseen, onKafka.unseen, keys.Unseen, laneconfig.Habits),
	}, nil
}

// Lanes implements httpapi.Source.
func (rep *Reporter) Lanes(ctx context.Context) (laneconfig.Groups, error) {
	loop := rep.node.Loop()
	if loop == nil {
		return laneconfig.Groups{}, fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	described, err := loop.ListLanes(ctx)
	list := laneconfig.Groups{Groups: make([]laneconfig.Group, len(described))}
	for i := range described {
		list.Groups[i] = *lanesJSON(&described[i])
	}
	return list, unavailable(err)
}

func lanesJSON(d *event.LaneDescription) *laneconfig.Group {
	if d == nil {
		return nil
	}
	g := &laneconfig.Group{
		Group: d.Group, Mode: d.Mode.String(), BySetting: d.BySetting, Members: d.Members, Split: d.Split, Lanes: d.Lanes,
		UsefulConsumers: d.Useful, UsefulReason: d.UsefulWhy, Rate: d.Rate,
		Repeated: d.Repeated, Notes: d.Notes, Options: d.Options, NoMergeByDefault: d.NoMergeByDefault, Probe: d.Probe,
		Spread: d.Spread, Levelling: d.Levelling, WaitsFor: d.WaitsFor, InForce: d.Order,
	}
	for _, f := range d.Findings {
		g.Findings = append(g.Findings, laneconfig.Finding{Kind: f.Kind, Cause: f.Cause, Topic: f.Topic, Member: f.Member, Text: f.Text})
	}
	return g
}
