package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/load"
)

// rangeLogEnd is how many records each partition has: commits of ranges are held against the ends of the logs.
const rangeLogEnd = 1000

const (
	rangeCommitTopic = "range-commits"
	rangeCommitGoal  = 0.8 // of plain commits
)

// rangeCommits compares commits of range members with plain ones, in the shape of commits and on one daemon.
func rangeCommits(ctx context.Context, e *env) error {
	if err := e.topic(ctx, rangeCommitTopic, commitPartitions); err != nil {
		return err
	}
	if err := produceSome(ctx, e.kafka, rangeCommitTopic); err != nil {
		return err
	}
	s, err := e.server()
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
	loads := []daemonLoad{{"plain", d.Bootstrap, plain}, {"range", d.Bootstrap, ranges}}
	for _, inFlight := range []int{1, 16} {
		of, err := compareClosely(ctx, e, loads, inFlight)
		if err != nil {
			return err
		}
		e.table.addRangeCommits(inFlight, of)
	}
	e.table.note("Range commits: %d connections, %d groups, one range in each of %d partitions a request, in tagged fields; both columns are the daemon's.",
		commitConns, commitGroups, commitPartitions)
	return nil
}

func (t *table) addRangeCommits(inFlight int, of map[string]figures) {
	ours, plain := of["range"], of["plain"]
	ratio := ours.rate.over(plain.rate)
	t.add(row{
		fmt.Sprintf("Range commits/s against plain ones, %d in flight", inFlight), fmt.Sprintf("%.0f", ours.rate.median()),
		fmt.Sprintf("%.0f", plain.rate.median()), ratio.String(), fmt.Sprintf(">= %v x", rangeCommitGoal), verdictIf(ratio.median() >= rangeCommitGoal),
	})
	t.add(row{
		what: "  p99 ms", ours: fmt.Sprintf("%.2f", ours.p99.median()), theirs: fmt.Sprintf("%.2f", plain.p99.median()),
		ratio: ours.p99.over(plain.p99).String(),
	})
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
