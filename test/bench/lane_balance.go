package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// laneGiant measures the rate of one key with 40 % of a backlog in three partitions: 12 members on lanes against 3 on Kafka.
func laneGiant(ctx context.Context, r *laneRig) error {
	const records, cost, span = 60_000, 50 * time.Millisecond, 150 * time.Second
	var handled [2]float64
	err := atOnce([]*trial{r.lanes("giant", 3), r.control("giant", 3)}, func(side int, t *trial) error {
		dice, enough := rand.New(rand.NewPCG(1, 1)), errors.New("the time is over")
		keys := func() int {
			if dice.Float64() < 0.4 {
				return 0
			}
			return 1 + dice.IntN(5000)
		}
		err := t.consume(ctx, r.env, func() error {
			if err := errors.Join(t.fill(records, keys), t.add([...]int{12, 3}[side], cost)); err != nil {
				return err
			}
			lab.Pause(t.life, span)
			return cmp.Or(context.Cause(t.life), enough)
		})
		if !errors.Is(err, enough) {
			return err
		}
		for _, c := range t.calls {
			if c.key == keyName(0) && c.end < t.members[0].start+span {
				handled[side]++
			}
		}
		verdict := t.judge()
		verdict.Lost = nil // most records still wait
		return verdict.Err()
	})
	if err == nil {
		ratio := handled[0] / handled[1]
		r.table.add(row{
			what: "lanes, " + r.library + ": a key with 40 % of the backlog, 12 members against 3, records in 150 s",
			ours: fmt.Sprint(handled[0]), theirs: fmt.Sprint(handled[1]), ratio: fmt.Sprintf("%.2f", ratio), target: ">= 1.4 x", holds: goalIf(ratio >= 1.4),
		})
	}
	return err
}

// laneBusy measures a burst in one of three partitions, while the member of another is inside a record of 150 s.
func laneBusy(ctx context.Context, r *laneRig) error {
	const members, burst, cost, busyKey = 3, 1500, 20 * time.Millisecond, -150 // see clients/sleepers.py
	var took [2]float64
	err := atOnce([]*trial{r.lanes("busy", members), r.control("busy", members)}, func(side int, t *trial) error {
		t.place = func(key int) int32 { return int32(max(0, key) / burst) }
		t.extraCost = func(string) time.Duration { return 0 } // the long record is no oversleeping
		var from time.Duration
		err := t.run(ctx, r.env, func() error {
			err := errors.Join(t.add(members, cost), t.settle())
			for p := range members {
				err = errors.Join(err, t.fill(20, inTurn(p*burst, burst)))
			}
			lab.Pause(t.life, 10*time.Second)
			err = errors.Join(err, t.fill(1, inTurn(busyKey, 1)))
			lab.Pause(t.life, 2*time.Second)
			from = monotonic()
			return errors.Join(err, t.fill(burst, inTurn(burst, burst)))
		})
		for _, c := range t.calls {
			if c.key != keyName(busyKey) {
				took[side] = max(took[side], (c.end - from).Seconds())
			}
		}
		return err
	})
	if err == nil {
		r.table.add(timeRow("lanes, "+r.library+": a burst beside a member that is busy for 150 s, s", took[0], took[1], 1.25))
	}
	return err
}

// laneSink measures how long a record waits for its commit in a sink that commits after 100 records of a partition. Its five tasks
// start 4 s apart.
func laneSink(ctx context.Context, e *env) error {
	const tasks, perSecond, warmUp, span = 5, 40, time.Minute, 2 * time.Minute
	d, err := laneDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	sides, err := laneSides(ctx, e, d, tasks)
	if err != nil {
		return err
	}
	var waits [2]float64
	err = atOnce(sides[:], func(i int, side laneSide) error {
		ctx, cancel := context.WithTimeout(ctx, warmUp+span)
		defer cancel()
		s := &countingSink{from: time.Now().Add(warmUp), files: map[sinkFile][]*kgo.Record{}}
		g := newPlainGroup(context.WithoutCancel(ctx), side.addr, side.topic, nil)
		g.options = []kgo.Opt{kgo.OnPartitionsRevoked(s.revoke)}
		g.run = func(_ int, client *kgo.Client) error { return s.consume(g.life, client) }
		produced := make(chan error, 1)
		go func() { produced <- produceSteadily(ctx, e.kafka, side.topic, perSecond) }()
		var err error
		for range tasks {
			err = errors.Join(err, g.add(1))
			lab.Pause(ctx, 4*time.Second)
		}
		err = errors.Join(err, <-produced)
		waits[i] = s.meanWait()
		return errors.Join(err, g.close())
	})
	if err == nil {
		e.table.add(timeRow("lanes: 5 tasks of a sink that commits by count, mean time until a record's commit, s", waits[0], waits[1], 1.25))
	}
	return err
}

// countingSink has the open files of all tasks of a sink.
type countingSink struct {
	from time.Time // earlier commits do not count

	mu        sync.Mutex
	files     map[sinkFile][]*kgo.Record
	committed int
	waited    time.Duration
}

type sinkFile struct {
	task      *kgo.Client
	partition int32
}

func (s *countingSink) consume(ctx context.Context, client *kgo.Client) error {
	const fileRecords = 100
	for {
		fetches := client.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			file := sinkFile{client, r.Partition}
			s.mu.Lock()
			s.files[file] = append(s.files[file], r)
			full := len(s.files[file]) == fileRecords
			s.mu.Unlock()
			if full {
				s.commit(ctx, file)
			}
		}
		client.AllowRebalance()
	}
}

func (s *countingSink) revoke(ctx context.Context, client *kgo.Client, lost map[string][]int32) {
	for _, partitions := range lost {
		for _, partition := range partitions {
			s.commit(ctx, sinkFile{client, partition})
		}
	}
}

func (s *countingSink) commit(ctx context.Context, file sinkFile) {
	s.mu.Lock()
	records := s.files[file]
	delete(s.files, file)
	for i := 0; i < len(records) && time.Now().After(s.from); i++ {
		s.committed++
		s.waited += time.Since(records[i].Timestamp)
	}
	s.mu.Unlock()
	if len(records) > 0 {
		_ = file.task.CommitRecords(ctx, records...) // after a refusal the records come again, and have waited longer
	}
}

func (s *countingSink) meanWait() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waited.Seconds() / float64(s.committed)
}
