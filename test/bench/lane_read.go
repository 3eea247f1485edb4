package main

import (
	"context"
	"errors"
	"fmt"
)

// backlogCaches is the size of a deep backlog, as a multiple of the cache. Its records are not compressed.
const backlogCaches = 6

// laneRead counts the bytes that a daemon without a spill file reads from Kafka for a deep backlog.
func laneRead(ctx context.Context, e *env) error {
	drains := []drain{
		{label: "at-once", what: "1 to 16 members at once", goal: 4, keys: evenKeys, members: drainMembers},
		{label: "one-by-one", what: "1 to 16 members one by one", goal: 4, keys: evenKeys, members: drainMembers, every: e.seconds(3)},
	}
	daemons := make([]*viewDaemon, len(drains))
	for i := range daemons {
		d, err := e.viewDaemon(ctx, allLanes, cacheFlag(smallestCache))
		if err != nil {
			return err
		}
		defer d.close()
		daemons[i] = d
	}
	tables := make([]table, len(drains))
	err := atOnce(drains, func(i int, d drain) error {
		r := &laneRig{e, daemons[i].server, franz, franzClient}
		return r.countReads(ctx, d, &tables[i])
	})
	e.table.extend(tables...)
	return err
}

// countReads needs a daemon that has read nothing else.
func (r *laneRig) countReads(ctx context.Context, d drain, out *table) error {
	t := r.lanes(d.label, 1)
	t.valueBytes = backlogCaches * smallestCache / drainRecords
	outcome, err := d.run(ctx, r.env, t, drainRecords)
	if err != nil {
		return err
	}
	all, errAll := r.server.Metric(ctx, `coordinatord_kafka_fetched_bytes_total{rack="other"}`)
	cached, errCached := r.server.Metric(ctx, "coordinatord_view_read_bytes_total")
	if err := errors.Join(errAll, errCached); err != nil {
		return err
	}
	backlog := float64(len(t.records) * t.valueBytes)
	out.addCondition(fmt.Sprintf("lanes: backlog of %d x the cache, %s, times read from Kafka", backlogCaches, d.what), all/backlog, d.goal)
	out.add(row{what: "  of these, for the cache; for samples", ours: fmt.Sprintf("%.2f; %.2f", cached/backlog, (all-cached)/backlog)})
	out.add(row{what: "  time; busiest member, x ideal; repeated records", ours: outcome.details()})
	return nil
}
