package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// randomLoads are ten workloads that the seed draws, so that the daemon is also measured on some that nobody has tuned it to.
var randomLoads = func() (list []measurement) {
	for i := range uint64(10) {
		list = append(list, measurement{fmt.Sprint("lane-random-", i), func(ctx context.Context, e *env) error {
			w := drawLoad(rand.New(rand.NewPCG(e.seed, i)))
			return onLanes(w.library, w.measure)(ctx, e)
		}})
	}
	return list
}()

// randomLoad is a new group that starts on a backlog.
type randomLoad struct {
	library             string
	habits              habits
	keys                keyLaw
	valueBytes          int
	cost                time.Duration // the mean for a record
	byKey               bool          // the cost varies by key
	members, partitions int
}

func drawLoad(dice *rand.Rand) randomLoad {
	w := randomLoad{
		library:    oneOf(dice, franz, java, librdkafka),
		habits:     habits{oneOf(dice, "eager", "cooperative", "consumer"), oneOf(dice, "timer", "poll")},
		keys:       oneOf(dice, evenKeys, zipfKeys, keyLaw{200, 0}, keyLaw{2000, 1}),
		valueBytes: oneOf(dice, 40, 300, 2000, 12_000),
		cost:       oneOf[time.Duration](dice, 15, 40, 120, 500) * time.Millisecond,
		members:    2 + dice.IntN(15),
		partitions: oneOf(dice, 1, 2, 3, 6, 12),
	}
	w.byKey = dice.IntN(2) == 0 && w.library != franz
	return w
}

func oneOf[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

func (w randomLoad) String() string {
	cost := w.cost.String()
	if w.byKey {
		cost += " by key"
	}
	return fmt.Sprintf("%s, %s, commits by %s; %d keys, exponent %v; %d B; %s; %d members, %d partitions",
		w.library, w.habits.protocol, w.habits.commits, w.keys.keys, w.keys.exponent, w.valueBytes, cost, w.members, w.partitions)
}

// measure compares the time of the drain with that on Kafka, where the topic has a partition for each member at least.
func (w randomLoad) measure(ctx context.Context, r *laneRig) error {
	const span, maxBytes, longest = time.Minute, 64 << 20, 999 * time.Millisecond
	records := min(w.members*int(span/w.cost), maxBytes/w.valueBytes)
	var sides [2]drained
	err := atOnce([]*trial{r.lanes("a", w.partitions), r.control("a", max(w.partitions, w.members))}, func(side int, t *trial) error {
		t.habits, t.valueBytes = w.habits, w.valueBytes
		if w.byKey {
			t.costOf = func(key int) time.Duration { return min(costByKey(key)*w.cost/drainCost, longest) }
		}
		err := t.run(ctx, r.env, func() error { return errors.Join(t.fill(r.few(records), w.keys.draw()), t.add(w.members, w.cost)) })
		if err == nil {
			sides[side] = drained{t.drainAfter(t.members[0].start), t.verdict}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%v: %w", w, err)
	}
	head := timeRow(fmt.Sprintf("%s: %v, s", r.measuring, w), sides[0].took, sides[1].took, 1.25)
	r.table.add(head)
	r.table.add(row{what: "  time; busiest member, x ideal; repeated records", ours: sides[0].details(), theirs: sides[1].details()})
	return nil
}
