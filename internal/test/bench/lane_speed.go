package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

var evenKeys = keyLaw{50_000, 0}

// laneRecords is the backlog for each member.
const laneRecords = 1000

// laneSpeed compares plain consumers that share one partition by lanes with a single one.
func laneSpeed(ctx context.Context, e *env) error {
	d, err := laneDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	one, err := lanePace(ctx, e, d.Bootstrap, 1)
	if err != nil {
		return err
	}
	for _, row := range []struct {
		members int
		goal    float64
	}{{7, 6}, {8, 7.5}, {32, 28}} {
		all, err := lanePace(ctx, e, d.Bootstrap, row.members)
		if err != nil {
			return fmt.Errorf("%d members: %w", row.members, err)
		}
		e.addSpeed(fmt.Sprintf("%d members on the lanes of 1 partition, records/s", row.members), all, one, row.goal, false, 0)
	}
	e.table.note("lanes: franz-go consumers in one process, %v of waiting for each record, %d even keys; %d records for each member come all at once when the group has settled. Kafka's column is one such consumer behind the same daemon.",
		speedCost, evenKeys.keys, e.few(laneRecords))
	return nil
}

// lanePace measures a settled group on a backlog.
func lanePace(ctx context.Context, e *env, addr string, members int) (_ pace, err error) {
	topic, err := e.speedTopic(ctx)
	if err != nil {
		return pace{}, err
	}
	t := newTally(members * e.few(laneRecords))
	var waits waiters
	g := newPlainGroup(ctx, addr, topic, func(_ context.Context, member int, r *kgo.Record) error {
		h, err := waits.handle(fmt.Sprint(member), r, speedCost)
		t.add(h)
		return err
	})
	defer func() { err = errors.Join(err, g.close(), waits.close()) }()
	if err := g.add(members); err != nil {
		return pace{}, err
	}
	if err := g.settle(ctx); err != nil {
		return pace{}, err
	}
	if err := backlog(ctx, e.kafka, topic, evenKeys, t.want); err != nil {
		return pace{}, err
	}
	if err := t.await(ctx, g.life.Done()); err != nil {
		return pace{}, err
	}
	p := t.pace(members, g.read.bytes.Load())
	if p.outOfOrder > 0 || p.again > 0 {
		return pace{}, fmt.Errorf("%d records were handled out of order, and %d twice", p.outOfOrder, p.again)
	}
	return p, nil
}
