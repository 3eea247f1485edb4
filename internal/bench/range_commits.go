package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lab"
	"github.com/coordinatord/coordinatord/internal/load"
)

// rangeLogEnd is how many records each partition has: commits of ranges are held against the ends of the logs.
const rangeLogEnd = 1000

const (
	rangeCommitTopic = "range-commits"
	rangeCommitGoal  = 0.8 // of plain commits
	// nearLimit is the share of the measured limit that replaces the goal on a machine where the limit is below the goal.
	nearLimit = 0.9
)

// rangeCommits compares commits of range members with plain ones, in the shape of commits and on one daemon. The limit is the same
// ratio at a daemon that reads, logs and acknowledges range commits, but checks no lease and moves no frontier.
func rangeCommits(ctx context.Context, e *env) error {
	if err := e.topic(ctx, rangeCommitTopic, commitPartitions); err != nil {
		return err
	}
	if err := produceSome(ctx, e.kafka, rangeCommitTopic); err != nil {
		return err
	}
	unapplied, err := lab.Build(ctx, e.dir, "plant_unapplied_ranges")
	if err != nil {
		return err
	}
	var loads []daemonLoad
	for _, side := range []struct{ name, bin string }{{"", e.bin}, {"limit, ", unapplied}} {
		s, err := e.serverOf(side.bin)
		if err != nil {
			return err
		}
		d, err := s.Start(ctx)
		if err != nil {
			return err
		}
		defer d.Kill()
		ranges, leave, err := load.RangeCommits(d.Bootstrap, "bench-range", rangeCommitTopic, commitConns, commitGroups, commitPartitions, rangeLogEnd)
		if err != nil {
			return err
		}
		defer leave()
		plain := load.Commits("bench-plain", rangeCommitTopic, commitConns, commitGroups, commitPartitions)
		loads = append(loads, daemonLoad{side.name + "plain", d.Bootstrap, plain}, daemonLoad{side.name + "range", d.Bootstrap, ranges})
	}
	for _, inFlight := range []int{1, 16} {
		of, err := compareClosely(ctx, e, loads, inFlight)
		if err != nil {
			return err
		}
		e.table.addRangeCommits(inFlight, of)
	}
	e.table.note("Range commits: %d connections, %d groups, one range in each of %d partitions a request, in tagged fields; both columns are the daemon's. "+
		"The limit is a daemon that logs them and applies nothing.", commitConns, commitGroups, commitPartitions)
	return nil
}

func (t *table) addRangeCommits(inFlight int, of map[string]figures) {
	ours, plain := of["range"], of["plain"]
	ratio, limit := ours.rate.over(plain.rate), of["limit, range"].rate.over(of["limit, plain"].rate)
	goal, target := rangeCommitGoal, fmt.Sprintf(">= %v x", rangeCommitGoal)
	if limit.median() < goal {
		goal = nearLimit * limit.median()
		target = fmt.Sprintf("%v x is beyond the limit; >= %v of that", rangeCommitGoal, nearLimit)
	}
	t.add(row{
		fmt.Sprintf("Range commits/s against plain ones, %d in flight", inFlight), fmt.Sprintf("%.0f", ours.rate.median()),
		fmt.Sprintf("%.0f", plain.rate.median()), ratio.String(), target, verdictIf(ratio.median() >= goal),
	})
	t.add(row{
		what: "  p99 ms", ours: fmt.Sprintf("%.2f", ours.p99.median()), theirs: fmt.Sprintf("%.2f", plain.p99.median()),
		ratio: ours.p99.over(plain.p99).String(),
	})
	t.addRate(fmt.Sprintf("  the limit; %.2f of it is reached", ratio.median()/limit.median()), of["limit, range"], of["limit, plain"], 0)
}

// produceSome produces rangeLogEnd records to each partition.
func produceSome(ctx context.Context, addr, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	var records []*kgo.Record
	for p := range int32(commitPartitions) {
		for range rangeLogEnd {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("v")})
		}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}
