package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/load"
)

// rangeLogEnd is how many records each partition has: commits of ranges are held against the ends of the logs.
const rangeLogEnd = 1000

// rangeCommits compares commits of range members with plain ones, in the shape of commits and on one daemon.
func rangeCommits(ctx context.Context, e *env) error {
	const topic = "range-commits"
	if err := e.topic(ctx, topic, commitPartitions); err != nil {
		return err
	}
	if err := produceSome(ctx, e.kafka, topic); err != nil {
		return err
	}
	d, err := e.daemon(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	ranges, leave, err := load.RangeCommits(d.Bootstrap, "bench-range", topic, commitConns, commitGroups, commitPartitions, rangeLogEnd)
	if err != nil {
		return err
	}
	defer leave()
	sources := map[string][]load.Source{
		"plain": load.Commits("bench-plain", topic, commitConns, commitGroups, commitPartitions),
		"range": ranges,
	}
	for _, inFlight := range []int{1, 16} {
		rate, p99 := map[string]spread{}, map[string]spread{}
		for round := range e.rounds(5) + 1 {
			for _, kind := range turns([]string{"plain", "range"}, round) {
				if err := e.flushDisk(ctx); err != nil {
					return err
				}
				res, err := load.Closed(ctx, d.Bootstrap, sources[kind], inFlight, e.seconds(2))
				if err != nil {
					return fmt.Errorf("%s with %d in flight: %w", kind, inFlight, err)
				}
				e.say("commits of %s in flight %d: %.0f/s p99 %v", kind, inFlight, res.PerSecond(), res.Latency.Quantile(0.99))
				if round > 0 { // the first one warms up
					rate[kind] = append(rate[kind], res.PerSecond())
					p99[kind] = append(p99[kind], ms(res.Latency.Quantile(0.99)))
				}
			}
		}
		ratio := rate["range"].over(rate["plain"])
		e.table.add(row{
			fmt.Sprintf("Range commits/s against plain ones, %d in flight", inFlight), fmt.Sprintf("%.0f", rate["range"].median()),
			fmt.Sprintf("%.0f", rate["plain"].median()), ratio.String(), ">= 0.8 x", verdictIf(ratio.median() >= 0.8),
		})
		e.table.add(row{
			what: "  p99 ms", ours: fmt.Sprintf("%.2f", p99["range"].median()), theirs: fmt.Sprintf("%.2f", p99["plain"].median()),
			ratio: p99["range"].over(p99["plain"]).String(),
		})
	}
	e.table.note("Range commits: %d connections, %d groups, one range in each of %d partitions a request, in tagged fields; both columns are the daemon's.",
		commitConns, commitGroups, commitPartitions)
	return nil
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
