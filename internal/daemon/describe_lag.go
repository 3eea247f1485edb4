package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lag"
)

// measure returns the lag of a described group now, divided at the bounds of its key ranges.
func (p *process) measure(ctx context.Context, d *coordinator.Description) lag.GroupLag {
	groups, err := p.progress(ctx, d.Group)
	if len(groups) == 0 {
		return lag.GroupLag{Amount: lag.Amount{Err: err}}
	}
	for i := 0; d.Shared != nil && i < len(d.Shared.Partitions); i++ {
		described := &d.Shared.Partitions[i]
		for j := range described.Ranges {
			groups[0].Cut(described.Topic, described.Partition, described.Ranges[j].Range.Lo)
		}
	}
	return p.lag.Meter.Measure(ctx, groups[0])
}

// addRecordLag adds the lag in records and seconds to a group and all its parts.
func addRecordLag(g *httpapi.Group, measured *lag.GroupLag, history []lag.Point) {
	if measured.Err != nil || len(measured.Topics) > 0 {
		g.RecordLag = lagJSON(&measured.Amount, measured.Time)
	}
	for i := range measured.Topics {
		t := &measured.Topics[i]
		g.LagTopics = append(g.LagTopics, httpapi.TopicLag{Topic: t.Name, RecordLag: lagJSON(&t.Amount, measured.Time)})
	}
	for _, point := range history {
		g.LagHistory = append(g.LagHistory, httpapi.LagPoint{Time: point.Time.UTC(), Records: known(point.Records), Seconds: seconds(point.Age)})
	}
	fill := func(into *httpapi.RecordLag, topic string, partition int32) *lag.PartitionLag {
		p := measured.Topic(topic).Partition(partition)
		if p != nil {
			*into = lagJSON(&p.Amount, measured.Time)
		}
		return p
	}
	for i := range g.Offsets {
		fill(&g.Offsets[i].RecordLag, g.Offsets[i].Topic, g.Offsets[i].Partition)
	}
	for i := range g.Uncommitted {
		fill(&g.Uncommitted[i].RecordLag, g.Uncommitted[i].Topic, g.Uncommitted[i].Partition)
	}
	for i := 0; g.Shared != nil && i < len(g.Shared.Partitions); i++ {
		shared := &g.Shared.Partitions[i]
		if p := fill(&shared.RecordLag, shared.Topic, shared.Partition); p != nil {
			addRangeLag(shared, p, measured)
		}
	}
}

func addRangeLag(shared *httpapi.RangePartition, p *lag.PartitionLag, measured *lag.GroupLag) {
	type worker struct{ member, id string }
	byWorker := make(map[worker]lag.Amount)
	for i := range shared.Ranges {
		r := &shared.Ranges[i]
		amount := p.Slots(r.Lo, r.Hi)
		r.RecordLag = lagJSON(&amount, measured.Time)
		amount.Add(byWorker[worker{r.MemberID, r.Worker}])
		byWorker[worker{r.MemberID, r.Worker}] = amount
	}
	for i := range shared.Workers {
		w := &shared.Workers[i]
		w.RecordLag = lagJSON(new(byWorker[worker{w.MemberID, w.Worker}]), measured.Time)
	}
}
