package report

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

// growthWait is how long a description waits to learn of new partitions. A later response serves the next one.
const growthWait = time.Second

// topicsOf returns the topics that a group has offsets or assignments of, by name.
func topicsOf(d *coordinator.Description) (topics []string) {
	for i := range d.Members {
		for _, t := range assignmentJSON(d, i) {
			topics = append(topics, t.Topic)
		}
	}
	for _, t := range d.Offsets {
		if len(t.Partitions) > 0 {
			topics = append(topics, t.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// measure returns the lag of a described group now, divided at the bounds of its key ranges, with all partitions of some topics.
func (rep *Reporter) measure(ctx context.Context, d *coordinator.Description, topics []string) lag.GroupLag {
	groups, err := rep.progress(ctx, d.Group)
	if len(groups) == 0 {
		return lag.GroupLag{Err: err}
	}
	rep.includeTopics(ctx, &groups[0], topics)
	for i := 0; d.Shared != nil && i < len(d.Shared.Partitions); i++ {
		described := &d.Shared.Partitions[i]
		for j := range described.Ranges {
			groups[0].Cut(described.Topic, described.Partition, described.Ranges[j].Range.Lo)
		}
	}
	return rep.lag.Meter.Measure(ctx, groups[0])
}

// includeTopics has all present partitions of some topics measured.
func (rep *Reporter) includeTopics(ctx context.Context, g *lag.Group, topics []string) {
	ctx, cancel := context.WithTimeout(ctx, growthWait)
	defer cancel()
	_ = rep.cfg.Directory().RefreshTopics(ctx, topics, nil) // the meter reports a topic that it cannot look up
	for _, topic := range topics {
		g.Include(topic)
	}
}

// addUncommitted adds the partitions of some topics that have no offset to a group, and to its lag in offsets.
func addUncommitted(g *httpapi.Group, measured *lag.GroupLag, topics []string) {
	type partition struct {
		topic  string
		number int32
	}
	committed := make(map[partition]bool, len(g.Offsets))
	for i := range g.Offsets {
		committed[partition{g.Offsets[i].Topic, g.Offsets[i].Partition}] = true
	}
	g.LagPartial = g.LagPartial || measured.Err != nil
	for _, topic := range topics {
		t := measured.Topic(topic)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			p := &t.Partitions[i]
			if committed[partition{topic, p.Partition}] {
				continue
			}
			u := httpapi.Uncommitted{Topic: topic, Partition: p.Partition, LogEnd: known(p.End), Lag: offsetLag(p.End, p.From)}
			if u.Lag != nil {
				g.Lag += *u.Lag
			} else {
				g.LagPartial = true
			}
			g.Uncommitted = append(g.Uncommitted, u)
		}
	}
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
		if p == nil || p.Unread {
			return nil
		}
		*into = lagJSON(&p.Amount, measured.Time)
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
		if r.LagSeconds != nil { // the balancer's figure is of an earlier round, whose record may be processed by now
			r.DelayMs = min(r.DelayMs, int64(math.Round(1000**r.LagSeconds)))
		}
		amount.Add(byWorker[worker{r.MemberID, r.Worker}])
		byWorker[worker{r.MemberID, r.Worker}] = amount
	}
	for i := range shared.Workers {
		w := &shared.Workers[i]
		w.RecordLag = lagJSON(new(byWorker[worker{w.MemberID, w.Worker}]), measured.Time)
	}
}

func stallsJSON(stalls []stall.Stall) (out []laneconfig.Stall) {
	for _, s := range stalls {
		out = append(out, laneconfig.Stall{
			Topic: s.Topic, Partition: s.Partition, Offset: s.Offset, Seconds: int64(s.For.Seconds()), Uncommitted: s.Uncommitted, Unread: s.Unread,
			Lo: s.Slots.Lo, Hi: s.Slots.Hi, LastRecord: s.Last,
		})
	}
	return out
}
