package daemon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// kafkaGroupTimeout bounds the wait for Kafka's own coordinator, whose answer only adds a hint to a check.
const kafkaGroupTimeout = 2 * time.Second

// CheckLanes implements httpapi.Source.
func (p *process) CheckLanes(ctx context.Context, group string) (laneconfig.Report, error) {
	loop := p.loop.Load()
	if loop == nil {
		return laneconfig.Report{}, fmt.Errorf("the group is %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	findings, unseen, err := p.inspectGroup(ctx, group)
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
		Group: *lanesJSON(d), Exists: checked.Exists, OnKafka: d.Members == 0 && p.runsOnKafka(ctx, group), Unseen: slices.Concat(unseen, laneconfig.Unseen),
	}, nil
}

func (p *process) runsOnKafka(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaGroupTimeout)
	defer cancel()
	g, err := groupinfo.Describe(ctx, p.directory.Client(), group)
	return err == nil && g.InUse()
}
