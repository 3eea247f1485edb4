package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	rateMembers = 12
	rateLimit   = 200 // half of what the members can handle
	rateWindow  = 10 * time.Second
	rateBacklog = 60 * rateLimit
)

// laneRate gives settled groups a backlog of a minute, behind three daemons with --max-rate, and on plain Kafka.
func (t *trio) laneRate(ctx context.Context) error {
	libraries := []string{franz, java, librdkafka}
	tables := make([]table, len(libraries))
	err := atOnce(libraries, func(i int, library string) error {
		measure := func(ctx context.Context, client laneClient) error {
			name := fmt.Sprint(t.measuring, "-", i)
			ours := &trial{name: name, addr: t.daemons.Addrs()[0], partitions: 3, client: client}
			if err := enableLanes(ctx, t.bin, ours.addr, name, fmt.Sprint("--max-rate=", rateLimit)); err != nil {
				return err
			}
			trials := []*trial{ours}
			if library == franz {
				trials = append(trials, &trial{name: name + "-kafka", addr: t.env.kafka, partitions: rateMembers, client: client})
			}
			err := atOnce(trials, func(_ int, tr *trial) error {
				return tr.run(ctx, t.env, func() error {
					err := errors.Join(tr.add(rateMembers, drainCost), tr.settle(), tr.feed(rateLimit/10, 3*rateWindow, evenKeys.draw()), tr.settle())
					lab.Pause(tr.life, rateWindow)
					return errors.Join(err, tr.fill(rateBacklog, evenKeys.draw()))
				})
			})
			if err == nil {
				tables[i].add(rateRow(library, trials))
			}
			return err
		}
		if library == franz {
			return measure(ctx, franzClient)
		}
		return withSleepers(ctx, library, measure)
	})
	t.table.extend(tables...)
	return err
}

func rateRow(library string, trials []*trial) row {
	least, most := trials[0].ratesInBacklog()
	off := max(most-rateLimit, rateLimit-least) / rateLimit
	r := row{
		what: fmt.Sprintf("--max-rate %d, %s, %d members, three daemons: records a second in any %v", rateLimit, library, rateMembers, rateWindow),
		ours: fmt.Sprintf("%.1f to %.1f", least, most), ratio: fmt.Sprintf("%.1f %% off", 100*off), target: "<= 5 %", holds: goalIf(off <= 0.05),
	}
	if len(trials) > 1 {
		least, most = trials[1].ratesInBacklog()
		r.theirs = fmt.Sprintf("%.1f to %.1f", least, most)
	}
	return r
}

// ratesInBacklog returns the least and the most calls a second in any rateWindow, from the first call for the last backlog until a
// twentieth of it is left. By then too few members may have records to take the rate.
func (t *trial) ratesInBacklog() (least, most float64) {
	var begins []time.Duration
	for _, c := range t.calls {
		if c.record >= len(t.records)-rateBacklog {
			begins = append(begins, c.begin)
		}
	}
	slices.Sort(begins)
	least = math.Inf(1)
	for from := begins[0]; from+rateWindow <= begins[len(begins)*19/20]; from += rateWindow / 100 {
		first, _ := slices.BinarySearch(begins, from)
		last, _ := slices.BinarySearch(begins, from+rateWindow)
		rate := float64(last-first) / rateWindow.Seconds()
		least, most = min(least, rate), max(most, rate)
	}
	return least, most
}
