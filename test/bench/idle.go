package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// idleTopic creates a topic with a batch in each partition, so that its groups have commits.
func (e *env) idleTopic(ctx context.Context, name string, partitions int) error {
	const records = 32
	t := &filledTopic{partitions: partitions, codec: "none", ratio: 1, name: name, perPartition: records}
	m, err := newBatchMaker(t.topicShape, records)
	if err != nil {
		return err
	}
	if err := e.topic(ctx, name, partitions); err != nil {
		return err
	}
	conn, err := load.Dial(e.kafka)
	if err != nil {
		return err
	}
	defer conn.Close()
	return t.fill(ctx, conn, m, records)
}

// newIdleGroup returns a group with the assignor and the fetch.max.wait.ms of the Java consumer.
func newIdleGroup(ctx context.Context, addr, name string, topics ...string) *plainGroup {
	g := newPlainGroup(ctx, addr, name, func(context.Context, int, *kgo.Record) error { return nil })
	g.options = []kgo.Opt{
		kgo.ClientID(consumerClientID), kgo.ConsumeTopics(topics...), kgo.Balancers(kgo.RangeBalancer()), kgo.FetchMaxWait(500 * time.Millisecond),
	}
	return g
}

// idlePartitions compares two daemons with the same idle group, of which one splits its partitions.
func idlePartitions(ctx context.Context, e *env) (err error) {
	const partitions, members = 3, 8
	topics := make([]string, 100)
	for i := range topics {
		topics[i] = fmt.Sprint("idle-", i)
		if err := e.idleTopic(ctx, topics[i], partitions); err != nil {
			return err
		}
	}
	var daemons [2]*viewDaemon
	for i, args := range [][]string{{"--lanes-groups=idle.*"}, nil} {
		if daemons[i], err = e.viewDaemon(ctx, args...); err != nil {
			return err
		}
		defer daemons[i].close()
		g := newIdleGroup(ctx, daemons[i].Bootstrap, fmt.Sprint("idle-at-", i), topics...) // one group would roll from daemon to daemon
		defer func() { err = errors.Join(err, g.close()) }()
		if args == nil {
			g.spare = members - partitions
		} else if err := orderBy(ctx, g.addr, g.topic, "key"); err != nil {
			return err
		}
		if err := g.add(members); err != nil {
			return err
		}
		if err := g.settle(ctx); err != nil {
			return err
		}
	}
	var cores [2]spread
	for range e.rounds(3) {
		before, err := cpuOf(daemons)
		if err != nil {
			return err
		}
		lab.Pause(ctx, e.seconds(20))
		after, err := cpuOf(daemons)
		if err != nil {
			return err
		}
		for i := range cores {
			cores[i] = append(cores[i], float64(after[i]-before[i])/float64(e.seconds(20)))
		}
	}
	lanes, err := daemons[0].server.Metric(ctx, "coordinatord_lanes")
	if err != nil {
		return err
	}
	if int(lanes) < members*len(topics) {
		return fmt.Errorf("only %v lanes for %d members on %d topics", lanes, members, len(topics))
	}
	ratio := cores[0].over(cores[1])
	e.table.add(row{
		fmt.Sprintf("%d idle partitions in %v lanes: cores", partitions*len(topics), lanes), fmt.Sprintf("%.4f", cores[0].median()),
		fmt.Sprintf("%.4f (no lanes)", cores[1].median()), ratio.String(), "<= 3.5 x", verdictIf(ratio.median() <= 3.5),
	})
	end := time.Now().Add(e.seconds(10))
	took, err := commitInTurns(ctx, daemons, func() bool { return time.Now().Before(end) })
	if err != nil {
		return err
	}
	e.table.addCommitTimes(&took, 0.5, 1.2)
	return nil
}

func cpuOf(daemons [2]*viewDaemon) (used [2]time.Duration, err error) {
	for i, d := range daemons {
		if used[i], err = d.CPU(); err != nil {
			break
		}
	}
	return used, err
}

// commitInTurns sends single commits to two daemons while more is true. Each has its own group, which it mirrors to Kafka.
func commitInTurns(ctx context.Context, daemons [2]*viewDaemon, more func() bool) (took [2]load.Latencies, err error) {
	var conns [2]*load.Conn
	for i, d := range daemons {
		if conns[i], err = load.Dial(d.Bootstrap); err != nil {
			return took, err
		}
		defer conns[i].Close()
		conns[i].Retry = true
	}
	for n := 0; more(); n++ {
		lab.Pause(ctx, 7*time.Millisecond)
		begin := time.Now()
		resp, err := conns[n%2].Request(load.CommitRequest(fmt.Sprint("other-", daemons[n%2].Pid()), "warm-up", 1, int64(n)))
		if err != nil {
			return took, err
		}
		took[n%2].Record(time.Since(begin))
		if err := errors.Join(ctx.Err(), load.CheckCommit(resp)); err != nil {
			return took, err
		}
	}
	return took, nil
}

// addCommitTimes adds the median and the p99 of commitInTurns. The ratio of the judged one must not exceed the limit.
func (t *table) addCommitTimes(took *[2]load.Latencies, judged, limit float64) {
	for _, q := range []float64{0.5, 0.99} {
		ours, theirs := took[0].Quantile(q).Seconds()*1000, took[1].Quantile(q).Seconds()*1000
		r := row{
			what: fmt.Sprintf("… ms for a commit of another group, p%.0f", 100*q),
			ours: fmt.Sprintf("%.2f", ours), theirs: fmt.Sprintf("%.2f", theirs), ratio: fmt.Sprintf("%.2f", ours/theirs),
		}
		if q == judged {
			r.target, r.holds = fmt.Sprintf("<= %v x", limit), verdictIf(ours <= limit*theirs)
		}
		t.add(r)
	}
}

// idleRequests counts the daemon's own requests to Kafka for one idle group on the lanes of a partition, and for ten.
func idleRequests(ctx context.Context, e *env) (err error) {
	const topic, members = "idle-shared", 3
	if err := e.idleTopic(ctx, topic, 1); err != nil {
		return err
	}
	var sent atomic.Int64
	p, err := e.watchBroker(func() func(request) {
		return func(r request) {
			if r != nil && r.ofDaemon() {
				sent.Add(1)
			}
		}
	})
	if err != nil {
		return err
	}
	defer p.close()
	d, err := e.pumpedDaemon(ctx, allLanes)
	if err != nil {
		return err
	}
	defer d.close()
	var groups []*plainGroup
	var rates [2]float64
	for i, count := range []int{1, 10} {
		for len(groups) < count {
			g := newIdleGroup(ctx, d.Bootstrap, fmt.Sprint("idle-", len(groups)), topic)
			defer func() { err = errors.Join(err, g.close()) }()
			groups = append(groups, g)
			if err := errors.Join(g.add(members), pause(ctx)); err != nil { // the pause spreads the phases of their fetches
				return err
			}
		}
		for _, g := range groups {
			if err := g.settle(ctx); err != nil {
				return err
			}
		}
		sent.Store(0)
		lab.Pause(ctx, e.seconds(30))
		rates[i] = float64(sent.Load()) / e.seconds(30).Seconds()
	}
	e.table.add(row{
		"ten idle groups on a split partition: the daemon's own requests/s", fmt.Sprintf("%.1f", rates[1]), fmt.Sprintf("%.1f (one group)", rates[0]),
		fmt.Sprintf("%.2f", rates[1]/rates[0]), "<= 1.1 x", verdictIf(rates[1] <= 1.1*rates[0]),
	})
	return ctx.Err()
}
