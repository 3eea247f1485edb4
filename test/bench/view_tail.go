package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
)

// viewTail measures what a record costs at the end of the log: 100 records a second, 100 partitions, factor 100, and 64 consumers.
func viewTail(ctx context.Context, e *env) error {
	const partitions, factor, consumers, warmUp = 100, 100, 64, 300
	t := &filledTopic{partitions: partitions, codec: "lz4", ratio: 3, name: "tail"}
	if err := e.topic(ctx, t.name, partitions); err != nil {
		return err
	}
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	b, err := d.createView(ctx, t, factor)
	if err != nil {
		return err
	}
	b.shares = make([]share, consumers)
	for p := range int32(partitions * factor) {
		b.shares[p%consumers].partitions = append(b.shares[p%consumers].partitions, p)
	}
	readers, err := openReaders(d.Bootstrap, b)
	if err != nil {
		return err
	}
	defer readers.close()
	records := 1000 / e.shrink
	ctx, cancel := context.WithCancelCause(ctx)
	arrived := make(chan struct{}, warmUp+records)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	for _, r := range readers {
		wg.Go(func() {
			for ctx.Err() == nil {
				if err := r.readUpTo(ctx, r.consumed+1); err != nil {
					cancel(err)
					return
				}
				arrived <- struct{}{}
			}
		})
	}
	if err := e.trickle(ctx, t, warmUp, arrived); err != nil {
		return err
	}
	u, err := d.measure(ctx, func() error { return e.trickle(ctx, t, records, arrived) })
	if err != nil {
		return err
	}
	e.table.addGoal("view of 100 x 100 at the end of the log, 64 consumers: KB allocated for each record", u.allocated/1000/float64(records), 20)
	e.table.add(row{what: "… cores", ours: fmt.Sprintf("%.2f", u.cpu.Seconds()/u.took.Seconds())})
	return nil
}

// trickle produces 100 records a second, each in its own batch, and waits until all have arrived.
func (e *env) trickle(ctx context.Context, t *filledTopic, records int, arrived <-chan struct{}) error {
	m, err := newBatchMaker(t.topicShape, 32)
	if err != nil {
		return err
	}
	conn, err := load.Dial(e.kafka)
	if err != nil {
		return err
	}
	defer conn.Close()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := range records {
		<-tick.C
		if err := produceBatch(ctx, conn, t.name, i%t.partitions, m.batch(i, 1)); err != nil {
			return errors.Join(err, context.Cause(ctx))
		}
	}
	for range records {
		select {
		case <-arrived:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
