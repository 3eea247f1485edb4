package report

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// kafkaGroupTimeout bounds the wait for Kafka's own coordinator, whose answer only adds a hint to a check.
const kafkaGroupTimeout = 2 * time.Second

// CheckLanes implements httpapi.Source.
func (rep *Reporter) CheckLanes(ctx context.Context, group string) (laneconfig.Report, error) {
	loop := rep.node.Loop()
	if loop == nil {
		return laneconfig.Report{}, fmt.Errorf("the group is %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	findings, unseen, err := rep.parts.Lanes.InspectGroup(ctx, group)
	if err != nil {
		return laneconfig.Report{}, unavailable(err)
	}
	checked, err := loop.CheckLanes(ctx, group)
	if err != nil {
		return laneconfig.Report{}, unavailable(err)
	}
	d := &checked.Lanes
	for _, f := range findings {
		if d.Options.Force {
			f = f.Forced()
		}
		if !slices.ContainsFunc(d.Findings, func(have lane.Finding) bool { return have.Cause == f.Cause && have.Topic == f.Topic }) {
			d.Add(f)
		}
	}
	return laneconfig.Report{
		Group: *lanesJSON(d), Exists: checked.Exists, OnKafka: d.Members == 0 && rep.runsOnKafka(ctx, group), Unseen: slices.Concat(unseen, laneconfig.Unseen),
	}, nil
}

func (rep *Reporter) runsOnKafka(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaGroupTimeout)
	defer cancel()
	g, err := groupinfo.Describe(ctx, rep.cfg.Directory().Client(), group)
	return err == nil && g.InUse()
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
		UsefulConsumers: d.Useful, UsefulReason: d.UsefulWhy,
		Repeated: d.Repeated, Notes: d.Notes, Options: d.Options, NoMergeByDefault: d.NoMergeByDefault, Probe: d.Probe,
		Spread: d.Spread, Levelling: d.Levelling, WaitsFor: d.WaitsFor,
	}
	for _, f := range d.Findings {
		g.Findings = append(g.Findings, laneconfig.Finding{Kind: f.Kind, Cause: f.Cause, Topic: f.Topic, Member: f.Member, Text: f.Text})
	}
	return g
}
