package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	drainCost    = 30 * time.Millisecond
	drainRecords = 24_000
	drainMembers = 16
	// headStart is the time from the first handled record until members are added.
	headStart     = 2 * time.Second
	hotPartitions = 12
)

var (
	evenKeys = keyLaw{50_000, 0}
	zipfKeys = keyLaw{50_000, 0.8}
)

// drain is a backlog and the members that handle it.
type drain struct {
	label, what string
	goal        float64
	keys        keyLaw
	members     int
	// hot: the backlog arrives in one of hotPartitions, when a member for each has settled. Otherwise one member starts on it.
	hot    bool
	every  time.Duration // between two added members
	slower time.Duration // added to the last member's cost
}

// drained is the outcome of a drain on one side.
type drained struct {
	drainTimes
	verdict *oracle.Verdict // nil: the side was not measured
}

// run measures from the first added member, or from the backlog's arrival if none is added.
func (d drain) run(ctx context.Context, e *env, t *trial, records int) (drained, error) {
	if d.hot {
		t.place = func(int) int32 { return 0 }
	}
	var from time.Duration
	err := t.run(ctx, e, func() error {
		if err := d.begin(t, e.few(records)); err != nil {
			return err
		}
		if len(t.members) == d.members {
			from = t.records[0].sent
			return nil
		}
		if err := t.await("the first record", t.begun); err != nil {
			return err
		}
		lab.Pause(t.life, headStart)
		from = monotonic()
		for len(t.members) < d.members-1 {
			if err := t.add(1, drainCost); err != nil {
				return err
			}
			lab.Pause(t.life, d.every)
		}
		return t.add(1, drainCost+d.slower)
	})
	if err != nil {
		return drained{}, err
	}
	times := t.drainAfter(from)
	e.say("%s: %d records in %.1f s, ideal %.1f s, busiest member %.1f s", t.name, times.records, times.took, times.ideal, times.busiest)
	return drained{times, t.verdict}, nil
}

// begin starts the first members and writes the backlog.
func (d drain) begin(t *trial, records int) error {
	if !d.hot {
		return errors.Join(t.fill(records, d.keys.draw()), t.add(1, drainCost))
	}
	if err := t.add(hotPartitions, drainCost); err != nil {
		return err
	}
	if err := t.settle(); err != nil {
		return err
	}
	t.write(records, d.keys.draw())
	return nil
}

// drainSides are the outcomes of one drain.
type drainSides struct{ lanes, kafka, share drained }

// compare runs a drain on lanes, on Kafka and, with franz-go, in a share group, all at once.
func (r *laneRig) compare(ctx context.Context, d drain) (s drainSides, err error) {
	partitions, wide := 1, d.members
	records, controlRecords := drainRecords, drainRecords
	if d.hot {
		partitions, wide = hotPartitions, hotPartitions
		// Kafka would need up to 48 minutes for the same backlog.
		records, controlRecords = d.members*int(2*time.Minute/drainCost), int((time.Minute+headStart)/drainCost)
	}
	type side struct {
		trial   *trial
		records int
		outcome *drained
	}
	sides := []side{{r.lanes(d.label, partitions), records, &s.lanes}, {r.control(d.label, wide), controlRecords, &s.kafka}}
	if r.library == franz {
		t := r.control(d.label+"-share", partitions)
		t.share = true
		sides = append(sides, side{t, controlRecords, &s.share})
	}
	err = atOnce(sides, func(_ int, s side) (err error) {
		*s.outcome, err = d.run(ctx, r.env, s.trial, s.records)
		return err
	})
	return s, err
}

// addDrains runs the drains at once. For each it adds the row that judge returns, and the details.
func (r *laneRig) addDrains(ctx context.Context, judge func(s drainSides, goal float64) row, drains ...drain) error {
	tables := make([]table, len(drains))
	err := atOnce(drains, func(i int, d drain) error {
		s, err := r.compare(ctx, d)
		if err != nil {
			return err
		}
		head := judge(s, d.goal)
		head.what = fmt.Sprintf("lanes, %s: %s, %s", r.library, d.what, head.what)
		tables[i].add(head)
		tables[i].add(row{what: "  time; busiest member, x ideal; repeated records", ours: s.lanes.details(), theirs: s.kafka.details()})
		if v := s.share.verdict; v != nil {
			tables[i].add(row{
				what: "  the same in a share group", theirs: s.share.details(),
				ratio: fmt.Sprintf("%.1f s, %.0f/s, %d of %d out of order", s.share.took, s.share.rate(), v.Count(oracle.Gap), v.Records),
			})
		}
		return nil
	})
	r.table.extend(tables...)
	return err
}

func (d drained) details() string {
	return fmt.Sprintf("%.2f; %.2f; %d", d.took/d.ideal, d.busiest/d.ideal, d.verdict.Handled-d.verdict.Processed)
}

func byTime(s drainSides, goal float64) row {
	return timeRow("s", s.lanes.took, s.kafka.took, goal)
}

// timeRow compares two times in seconds. goal bounds their ratio.
func timeRow(what string, ours, theirs, goal float64) row {
	ratio := ours / theirs
	return row{
		what: what, ours: fmt.Sprintf("%.1f", ours), theirs: fmt.Sprintf("%.1f", theirs),
		ratio: fmt.Sprintf("%.2f", ratio), target: fmt.Sprintf("<= %v x", goal), holds: verdictIf(ratio <= goal),
	}
}

func byRate(s drainSides, goal float64) row {
	ratio := s.lanes.rate() / s.kafka.rate()
	return row{
		what: "records/s", ours: fmt.Sprintf("%.1f", s.lanes.rate()), theirs: fmt.Sprintf("%.1f", s.kafka.rate()),
		ratio: fmt.Sprintf("%.2f", ratio), target: fmt.Sprintf(">= %v x", goal), holds: verdictIf(ratio >= goal),
	}
}

func byBusiest(s drainSides, goal float64) row {
	ours := s.lanes.busiest / s.lanes.ideal
	return row{
		what: "busiest member, x ideal", ours: fmt.Sprintf("%.2f", ours), theirs: fmt.Sprintf("%.2f", s.kafka.busiest/s.kafka.ideal),
		target: fmt.Sprintf("<= %v", goal), holds: verdictIf(ours <= goal),
	}
}

// laneGrow compares a group that grows on one partition with one that has a real partition for each member.
func laneGrow(ctx context.Context, r *laneRig) error {
	return r.addDrains(ctx, byTime,
		drain{label: "at-once", what: "1 to 16 members at once", goal: 1.1, keys: evenKeys, members: drainMembers},
		drain{label: "one-by-one", what: "1 to 16 members one by one", goal: 1.1, keys: evenKeys, members: drainMembers, every: r.seconds(3)})
}

// laneHot measures a backlog in one partition of many.
func laneHot(ctx context.Context, r *laneRig) error {
	return r.addDrains(ctx, byRate,
		drain{label: "12", what: "1 of 12 partitions hot, 12 members", goal: 8, keys: evenKeys, members: 12, hot: true},
		drain{label: "24", what: "1 of 12 partitions hot, 24 members", goal: 14, keys: evenKeys, members: 24, hot: true})
}

// laneUnequal measures a drain with one slow member.
func laneUnequal(ctx context.Context, r *laneRig) error {
	return r.addDrains(ctx, byBusiest,
		drain{label: "2.5", what: "1 of 16 is 2.5 times as slow", goal: 1.3, keys: evenKeys, members: drainMembers, slower: drainCost * 3 / 2},
		drain{label: "4", what: "1 of 16 is 4 times as slow", goal: 1.3, keys: evenKeys, members: drainMembers, slower: drainCost * 3})
}

// laneZipf measures a drain of uneven keys.
func laneZipf(ctx context.Context, r *laneRig) error {
	return r.addDrains(ctx, byBusiest, drain{label: "0.8", what: "Zipf keys", goal: 1.15, keys: zipfKeys, members: drainMembers})
}
