package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// streamsHeartbeat is Kafka's default interval for streams groups.
const streamsHeartbeat = 5 * time.Second

// streamsSides measures an application through the daemon and then one on Kafka, each with default settings. Their topic gets steady input.
func streamsSides(ctx context.Context, e *env, topic string, partitions int, measure func(side int, s streamsSpec) error) error {
	return e.withSteadyInput(ctx, topic, partitions, func(d *viewDaemon) error {
		for side, addr := range []string{d.Bootstrap, e.kafka} {
			if err := measure(side, streamsSpec{addr: addr, topic: topic, id: fmt.Sprint(topic, "-", side), threads: 1}); err != nil {
				return err
			}
		}
		return nil
	})
}

// withSteadyInput creates a topic, and writes 400 records a second to it while f runs with a new daemon.
func (e *env) withSteadyInput(ctx context.Context, topic string, partitions int, f func(*viewDaemon) error) error {
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := e.topic(ctx, topic, partitions); err != nil {
		return err
	}
	producing, stop := context.WithCancel(ctx)
	produced := make(chan error, 1)
	go func() { produced <- produceSteadily(producing, e.kafka, topic, 400) }()
	err = f(d)
	stop()
	return errors.Join(err, <-produced)
}

// streamsJoin measures the time from the start of an instance to its first record, with stateless tasks.
func streamsJoin(ctx context.Context, e *env) error {
	const tasks = 8
	var times [2]spread
	joins := e.rounds(tasks - 1)
	err := streamsSides(ctx, e, "streams-join", tasks, func(side int, s streamsSpec) error {
		return e.withStreamsApp(ctx, s, func(app *streamsApp) error {
			if _, err := app.add(tasks, 0); err != nil {
				return err
			}
			dice := rand.New(rand.NewPCG(1, 2))
			for range joins {
				// The last rebalance ends, and the next join falls anywhere between two heartbeats.
				lab.Pause(ctx, 2*time.Second+time.Duration(dice.Int64N(int64(streamsHeartbeat))))
				added, err := app.add(1, 0)
				if err != nil {
					return err
				}
				times[side] = append(times[side], added.took)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	e.say("joins through the daemon: %.2f; on Kafka: %.2f", []float64(times[0]), []float64(times[1]))
	ratio := times[0].median() / times[1].median()
	e.table.add(row{
		what: "streams: from an instance's start to its first record, s", ours: times[0].String(), theirs: times[1].String(),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 0.3 x", holds: verdictIf(ratio <= 0.3),
	})
	e.table.note("streams, joins: %d instances join one by one; %d stateless tasks. The ratio is that of the medians.", joins, tasks)
	return nil
}

// streamsPause measures the longest pause of any task while a second instance takes over half of the state.
func streamsPause(ctx context.Context, e *env) error {
	const (
		tasks       = 4
		entries     = 110_000 // of each task's store
		restoreRate = 10_000  // records a second
		restoreTime = 20      // seconds, at least
	)
	var added [2]addition
	err := streamsSides(ctx, e, "streams-pause", tasks, func(side int, s streamsSpec) error {
		s.state = inStore
		if err := e.spreadRecords(ctx, s.id+"-store-changelog", tasks, tasks*entries); err != nil {
			return err
		}
		return e.withStreamsApp(ctx, s, func(app *streamsApp) (err error) {
			if _, err := app.add(tasks, 0); err != nil {
				return err
			}
			lab.Pause(ctx, streamsHeartbeat) // the backlog is processed
			added[side], err = app.add(tasks/2, restoreRate)
			return err
		})
	})
	if err != nil {
		return err
	}
	ours, theirs := added[0], added[1]
	if min(ours.restoring, theirs.restoring) < restoreTime {
		return fmt.Errorf("restoring took only %.1f s and %.1f s", ours.restoring, theirs.restoring)
	}
	ratio := ours.longestPause / theirs.longestPause
	e.table.add(row{
		what: "streams: longest pause of a task while an instance is added, s", ours: fmt.Sprintf("%.3g", ours.longestPause), theirs: fmt.Sprintf("%.3g", theirs.longestPause),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 0.2 x", holds: verdictIf(ratio <= 0.2),
	})
	e.table.add(row{
		what: "streams: until that instance has its share, s", ours: fmt.Sprintf("%.3g", ours.took), theirs: fmt.Sprintf("%.3g", theirs.took),
		ratio: fmt.Sprintf("%.2f", ours.took/theirs.took),
	})
	e.table.note("streams, pause: 2 of %d stores of %d entries move; a listener holds restoring to %d records a second on both sides.", tasks, entries, restoreRate)
	return nil
}

// streamsSpeed measures an application with a slow step on a view, and on Kafka on the view's topic of one partition.
func streamsSpeed(ctx context.Context, e *env) error {
	const (
		topic  = "streams-speed"
		factor = 8
		work   = 20 * time.Millisecond
	)
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := e.spreadRecords(ctx, topic, 1, 100_000); err != nil {
		return err
	}
	view, err := d.createView(ctx, &filledTopic{name: topic, partitions: 1}, factor)
	if err != nil {
		return err
	}
	var rates [2]spread
	for side, s := range []streamsSpec{{addr: d.Bootstrap, topic: view.topic}, {addr: e.kafka, topic: topic}} {
		s.id, s.state = fmt.Sprint(topic, "-", side), inStore
		s.threads, s.work = factor, work
		err := e.withStreamsApp(ctx, s, func(app *streamsApp) (err error) {
			if _, err := app.add([]int{factor, 1}[side], 0); err != nil {
				return err
			}
			rates[side], err = app.rates(e)
			return err
		})
		if err != nil {
			return err
		}
	}
	ratio := rates[0].over(rates[1])
	e.table.add(row{
		what: "streams: records/s of one partition at factor 8, with 20 ms of work each", ours: rates[0].String(), theirs: rates[1].String(),
		ratio: ratio.String(), target: ">= 7.5 x", holds: verdictIf(ratio.median() >= 7.5),
	})
	return nil
}

// spreadRecords creates a topic and fills its partitions in turn with records of different keys.
func (e *env) spreadRecords(ctx context.Context, topic string, partitions, records int) error {
	if err := e.topic(ctx, topic, partitions); err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(e.kafka), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	produced := kgo.AbortingFirstErrPromise(client)
	for n := range records {
		client.Produce(ctx, &kgo.Record{Key: fmt.Append(nil, "entry-", n), Value: []byte("value"), Partition: int32(n % partitions)}, produced.Promise())
	}
	return produced.Err()
}
