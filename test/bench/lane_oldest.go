package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// laneOldest compares how far the oldest unprocessed record moves with 12 members on three partitions, and with three members on Kafka.
func laneOldest(ctx context.Context, r *laneRig) error {
	const (
		cost, partitions = 50 * time.Millisecond, 3
		recordsEach      = 5000 // for each member, more than it can handle in the time
		goal             = 3.4
	)
	span, members := r.seconds(150), [2]int{12, partitions}
	var moved, handled [2]int
	err := atOnce([]*trial{r.lanes("12", partitions), r.control("3", partitions)}, func(side int, t *trial) error {
		t.valueBytes = recordBytes
		err := t.run(ctx, r.env, func() error {
			if err := t.fill(r.few(members[side]*recordsEach), keyLaw{5000, 0}.draw()); err != nil {
				return err
			}
			return t.add(members[side], cost)
		})
		if err != nil {
			return err
		}
		until := t.members[0].start + span
		moved[side] = slices.IndexFunc(t.records, func(s sentRecord) bool { return s.handled > until })
		handled[side] = len(t.records) - t.drainAfter(until).records
		return nil
	})
	if err != nil {
		return err
	}
	ratio := float64(moved[0]) / float64(max(moved[1], 1))
	r.table.add(row{
		what: fmt.Sprintf("lanes, %s: 12 members against 3, records by which the oldest has moved", r.library),
		ours: fmt.Sprint(moved[0]), theirs: fmt.Sprint(moved[1]),
		ratio: fmt.Sprintf("%.2f", ratio), target: fmt.Sprintf(">= %v x", goal), holds: verdictIf(ratio >= goal),
	})
	r.table.add(row{what: "  records handled in that time", ours: fmt.Sprint(handled[0]), theirs: fmt.Sprint(handled[1])})
	return nil
}
