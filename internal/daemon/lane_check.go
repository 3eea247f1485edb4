package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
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
	checked, err := loop.CheckLanes(ctx, group)
	if err != nil {
		return laneconfig.Report{}, unavailable(err)
	}
	d := &checked.Lanes
	return laneconfig.Report{
		Group: *lanesJSON(d), Exists: checked.Exists, OnKafka: d.Members == 0 && p.runsOnKafka(ctx, group), Unseen: laneconfig.Unseen,
	}, nil
}

func (p *process) runsOnKafka(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaGroupTimeout)
	defer cancel()
	g, err := groupinfo.Describe(ctx, p.directory.Client(), group)
	return err == nil && g.InUse()
}
