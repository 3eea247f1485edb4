package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/await"
)

const (
	mirroredGroups = 2000
	// gaugeTolerance covers the time of a scrape, and that between Kafka's write and the end of the mirror's batch.
	gaugeTolerance = 0.5
)

var delayLine = regexp.MustCompile(`(?m)^coordinatord_mirror_delay_seconds (\S+)$`)

// mirror measures how long a commit takes to reach Kafka, by reading __consumer_offsets there.
func mirror(ctx context.Context, e *env) error {
	return withGuardRun(ctx, e, func(r *guardRun) (err error) {
		ctx, cancel := context.WithTimeout(ctx, 3*guardsPatience)
		defer cancel()
		if r.leader, err = r.daemons.Leader(ctx); err != nil {
			return err
		}
		n := mirroredGroups / e.shrink
		if e.quick {
			n /= 10
		}
		addr := r.leader.Daemon().Bootstrap
		if r.groups, err = startGroups(addr, "mirrored", n); err != nil {
			return err
		}
		if err := r.groups.commit(addr); err != nil {
			return err
		}
		if err := r.until(ctx, "unguarded", r.unguarded); err != nil {
			return err
		}
		for _, interval := range []time.Duration{5 * time.Second, time.Second} {
			if err := r.until(ctx, "not mirrored", r.unmirrored); err != nil {
				return err
			}
			if r.leader, err = r.daemons.Leader(ctx); err != nil {
				return err
			}
			if err := r.mirrorDelay(ctx, interval); err != nil {
				return err
			}
		}
		e.table.note("The mirror: three daemons beside one broker that needs 10 ms for a commit. A commit has reached Kafka once a reader of __consumer_offsets has it.")
		return nil
	})
}

// mirrorDelay adds the rows for one interval of commits.
func (r *guardRun) mirrorDelay(ctx context.Context, interval time.Duration) error {
	ends, err := kadm.NewClient(r.direct).ListEndOffsets(ctx, offsetsTopic)
	if err != nil {
		return err
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(r.kafka), kgo.ConsumePartitions(ends.KOffsets()))
	if err != nil {
		return err
	}
	defer reader.Close()
	lag := &commitLag{lacking: make(map[string][]timedCommit), onKafka: make(map[string]int64)}
	go lag.read(ctx, reader)

	span := r.shrunk(r.seconds(60))
	committing, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	var work errgroup.Group
	var gauges, errs []float64
	work.Go(func() error {
		return r.groups.commitEvery(committing, r.leader.Daemon().Bootstrap, interval, lag.acknowledged)
	})
	work.Go(func() error {
		for await.Sleep(committing, 470*time.Millisecond) { // out of step with the mirror's rounds
			before := lag.oldest()
			gauge, err := r.delayGauge(ctx)
			if err != nil {
				return err
			}
			gauges = append(gauges, gauge)
			errs = append(errs, min(math.Abs(gauge-before), math.Abs(gauge-lag.oldest())))
		}
		return nil
	})
	if err := work.Wait(); err != nil {
		return err
	}
	if err := r.until(ctx, "not mirrored", lag.groupsBehind); err != nil {
		return err
	}
	delays := lag.result()
	what := fmt.Sprintf("%d running groups commit every %v (%.0f commits/s): until Kafka has a commit, p99, s", len(r.groups), interval, float64(len(delays))/span.Seconds())
	r.table.addCondition(what, rank(delays, 0.99), 3)
	r.table.add(row{what: "… the longest, by the gauge and at Kafka, s", ours: fmt.Sprintf("%.3g", rank(gauges, 1)), theirs: fmt.Sprintf("%.3g", rank(delays, 1))})
	r.table.addCondition("… difference between the gauge and the age of the oldest commit that Kafka lacks, p90, s", rank(errs, 0.9), gaugeTolerance)
	return nil
}

// delayGauge returns the highest value of any daemon, as the alert does. A busy machine causes elections.
func (r *guardRun) delayGauge(ctx context.Context) (float64, error) {
	gauges := make([]float64, len(r.daemons.Nodes))
	var scrapes errgroup.Group
	for i, n := range r.daemons.Nodes {
		scrapes.Go(func() error {
			_, metrics, err := n.Get(ctx, "/metrics")
			if err != nil {
				return err
			}
			found := delayLine.FindSubmatch(metrics)
			if found == nil {
				return fmt.Errorf("daemon %d has no gauge of delay", n.ID)
			}
			gauges[i], err = strconv.ParseFloat(string(found[1]), 64)
			return err
		})
	}
	err := scrapes.Wait()
	return slices.Max(gauges), err
}

// rank returns a quantile of some values; NaN if there are none.
func rank(values []float64, q float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1))]
}

// commitLag matches the commits that the daemon has acknowledged with Kafka's records of offsets.
type commitLag struct {
	mu      sync.Mutex
	lacking map[string][]timedCommit // by group, oldest first; no entry is empty
	onKafka map[string]int64
	delays  []float64 // seconds, of each commit that Kafka has
}

type timedCommit struct {
	offset int64
	at     time.Time
}

func (l *commitLag) acknowledged(group string, offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lacking[group] = append(l.lacking[group], timedCommit{offset, time.Now()})
	l.settle(group)
}

// read runs until the reader is closed.
func (l *commitLag) read(ctx context.Context, reader *kgo.Client) {
	const offsetKey = 1
	for fetches := reader.PollFetches(ctx); !fetches.IsClientClosed() && ctx.Err() == nil; fetches = reader.PollFetches(ctx) {
		l.mu.Lock()
		for _, record := range fetches.Records() {
			var key kmsg.OffsetCommitKey
			if binary.BigEndian.Uint16(record.Key) == offsetKey && key.ReadFrom(record.Key) == nil && record.Value != nil {
				l.onKafka[key.Group] = int64(binary.BigEndian.Uint64(record.Value[2:])) // it follows the version in all of them
				l.settle(key.Group)
			}
		}
		l.mu.Unlock()
	}
}

// settle needs mu.
func (l *commitLag) settle(group string) {
	commits := l.lacking[group]
	for ; len(commits) > 0 && commits[0].offset <= l.onKafka[group]; commits = commits[1:] {
		l.delays = append(l.delays, time.Since(commits[0].at).Seconds())
	}
	l.lacking[group] = commits
	if len(commits) == 0 {
		delete(l.lacking, group)
	}
}

// oldest returns the age of the oldest commit that Kafka lacks, in seconds.
func (l *commitLag) oldest() (age float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, commits := range l.lacking {
		age = max(age, time.Since(commits[0].at).Seconds())
	}
	return age
}

func (l *commitLag) groupsBehind(context.Context) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.lacking), nil
}

func (l *commitLag) result() []float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.delays)
}
