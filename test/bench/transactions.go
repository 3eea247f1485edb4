package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
)

const (
	txnTopic     = "transactions"
	txnProducers = 16
	// txnBackoff is shorter than that of real clients (20 ms), which would hide the difference between the coordinators.
	txnBackoff = time.Millisecond
)

// transactions compares transactional offset commits. In each pair, the daemon is first and Kafka second.
func transactions(ctx context.Context, e *env) error {
	if err := e.topic(ctx, txnTopic, commitPartitions); err != nil {
		return err
	}
	d, err := e.daemon(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	var sides [2][]*txnProducer
	for side, addr := range []string{d.Bootstrap, e.kafka} {
		if sides[side], err = e.txnProducers(ctx, addr, side); err != nil {
			return err
		}
	}
	if err := e.flushDisk(ctx); err != nil {
		return err
	}
	if err := txnThroughput(ctx, e, sides); err != nil {
		return err
	}
	for _, pace := range []struct{ perSecond, seconds int }{{100, 10}, {1, 30}} {
		if err := txnLatency(ctx, e, sides, pace.perSecond, e.seconds(pace.seconds)); err != nil {
			return err
		}
	}
	e.table.note("Transactions: AddOffsetsToTxn, TxnOffsetCommit v4 of one offset and EndTxn, without records; retries after %v. "+
		"Visible: OffsetFetch with require_stable, polled without a pause, returns the offset.", txnBackoff)
	return plainBesideStaged(ctx, e, d.Bootstrap, sides[0])
}

// txnProducers connects the producers of one side, and warms the side up.
func (e *env) txnProducers(ctx context.Context, addr string, side int) (producers []*txnProducer, err error) {
	for i := range txnProducers {
		conn, err := load.Dial(addr)
		if err != nil {
			return nil, err
		}
		e.closers = append(e.closers, func() { _ = conn.Close() })
		p := &txnProducer{conn: conn, name: fmt.Sprintf("txn-%d-%d", side, i)}
		if err := p.init(ctx); err != nil {
			return nil, err
		}
		producers = append(producers, p)
	}
	_, err = txnRate(ctx, producers, e.seconds(10), true)
	return producers, err
}

// txnRate runs a closed loop for each producer and returns transactions per second. The time includes the wait for the last offset,
// or with awaitEach for every offset.
func txnRate(ctx context.Context, producers []*txnProducer, d time.Duration, awaitEach bool) (float64, error) {
	var wg sync.WaitGroup
	var done atomic.Int64
	errs, start := make([]error, len(producers)), time.Now()
	for i, p := range producers {
		wg.Go(func() {
			for last := false; !last && errs[i] == nil; done.Add(1) {
				_, errs[i] = p.transact(ctx)
				if last = time.Since(start) >= d; errs[i] == nil && (last || awaitEach) {
					errs[i] = p.awaitVisible(ctx)
				}
			}
		})
	}
	wg.Wait()
	return float64(done.Load()) / time.Since(start).Seconds(), errors.Join(errs...)
}

// compareRates measures two sides in turn, and adds a row that holds if the first reaches a share of the second.
func compareRates(e *env, what, second string, share float64, measure func(side int) (float64, error)) error {
	var rates [2]spread
	for round := range e.rounds(6) {
		for _, side := range turns([]int{0, 1}, round) {
			rate, err := measure(side)
			if err != nil {
				return err
			}
			rates[side] = append(rates[side], rate)
		}
	}
	ratio := rates[0].over(rates[1])
	e.table.add(row{
		what, fmt.Sprintf("%.0f", rates[0].median()), fmt.Sprintf("%.0f%s", rates[1].median(), second), ratio.String(),
		fmt.Sprintf(">= %v x", share), verdictIf(ratio.median() >= share),
	})
	return nil
}

func txnThroughput(ctx context.Context, e *env, sides [2][]*txnProducer) error {
	return compareRates(e, fmt.Sprintf("transactions/s, %d producers", txnProducers), "", 0.75, func(side int) (float64, error) {
		return txnRate(ctx, sides[side], e.seconds(2), false)
	})
}

// txnLatency runs one producer on each side. Kafka's transactions begin halfway between the daemon's, so both meet the same machine.
func txnLatency(ctx context.Context, e *env, sides [2][]*txnProducer, perSecond int, d time.Duration) error {
	period := time.Second / time.Duration(perSecond)
	count, start := max(1, int(d/period)), time.Now()
	var took [2]load.Latencies
	for i := range 2 * count {
		time.Sleep(time.Until(start.Add(time.Duration(i) * period / 2)))
		p := sides[i%2][0]
		sent, err := p.transact(ctx)
		if err != nil {
			return err
		}
		if err := p.awaitVisible(ctx); err != nil {
			return err
		}
		took[i%2].Record(time.Since(sent))
	}
	for _, q := range []float64{0.5, 0.99} {
		ours, kafka := ms(took[0].Quantile(q)), ms(took[1].Quantile(q))
		e.table.add(row{
			fmt.Sprintf("TxnOffsetCommit to visible offset, %d/s, p%.0f ms", perSecond, 100*q),
			fmt.Sprintf("%.2f", ours), fmt.Sprintf("%.2f", kafka), fmt.Sprintf("%.3g", ours/kafka), "<= 2 x", verdictIf(ours <= 2*kafka),
		})
	}
	e.table.note("At %d/s: %d transactions on each side in %.1f s.", perSecond, count, time.Since(start).Seconds())
	return nil
}

// plainBesideStaged compares plain commits at a daemon that has open transactions with those at a daemon that offers none.
func plainBesideStaged(ctx context.Context, e *env, addr string, producers []*txnProducer) error {
	off, err := e.daemon(ctx, "--transaction-version", "0")
	if err != nil {
		return err
	}
	defer off.Kill()
	for _, p := range producers {
		if _, err := p.stage(ctx); err != nil {
			return err
		}
	}
	err = compareRates(e, fmt.Sprintf("OffsetCommit/s beside %d open transactions", len(producers)), " (daemon, transactions off)", 0.9, func(side int) (float64, error) {
		sources := load.Commits(fmt.Sprint("plain-", side), txnTopic, commitConns, commitGroups, commitPartitions)
		res, err := load.Closed(ctx, []string{addr, off.Bootstrap}[side], sources, 16, e.seconds(1))
		return res.PerSecond(), err
	})
	for _, p := range producers {
		err = errors.Join(err, p.commit(ctx))
	}
	return err
}
