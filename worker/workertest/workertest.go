// Package workertest runs an application's handler without a broker. The records that a test sends are handled as in package worker:
// in order for each key, with retries, dead letters, draining and lost ranges. Retries wait for Config.Backoff, which a test may make
// return 0.
package workertest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// Kit is one group member, for which the test acts as broker and coordinator. Each partition is divided equally among the configured
// workers.
type Kit struct {
	t testing.TB
	e *engine.Engine

	wakeMain, wakeCatchUp chan struct{}

	committing sync.Mutex // keeps the output of concurrent commits in order

	mu      sync.Mutex
	log     map[scheduler.Part][]*kgo.Record
	grants  map[scheduler.Part][]scheduler.Grant
	done    map[scheduler.Part]*keyrange.Frontier // committed positions
	lease   keyrange.Lease
	letters []DeadLetter
	output  []*kgo.Record // committed output
	sent    chan struct{}
}

// DeadLetter is a record whose handler returned a permanent error.
type DeadLetter struct {
	Record *kgo.Record
	Info   worker.Info
	Err    error
}

// New starts a kit, which stops when the test ends. Brokers, Group and Topics are not required. With any DeadLetterTopic, dead letters
// are kept for [Kit.DeadLetters]; without one such records are skipped.
func New(t testing.TB, cfg worker.Config) *Kit {
	t.Helper()
	k := &Kit{
		t: t, log: map[scheduler.Part][]*kgo.Record{}, grants: map[scheduler.Part][]scheduler.Grant{},
		done: map[scheduler.Part]*keyrange.Frontier{}, sent: make(chan struct{}, 1),
	}
	deadLetter := k.deadLetter
	if cfg.DeadLetterTopic == "" {
		deadLetter = nil
	}
	e, err := engine.FromConfig(cfg, deadLetter)
	if err != nil {
		t.Fatal(err)
	}
	k.e = e
	k.wakeMain, _ = e.Watch(false)
	k.wakeCatchUp, _ = e.Watch(true)
	ctx, cancel := context.WithCancel(context.Background())
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		k.feed(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-fed
		end, cancelEnd := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancelEnd()
		if n := k.e.Close(end); n > 0 {
			t.Errorf("%d handlers do not return although their contexts have ended", n)
		}
	})
	return k
}

func (k *Kit) deadLetter(_ context.Context, r *kgo.Record, i engine.Info, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.letters = append(k.letters, DeadLetter{r, worker.Info(i), err})
	return nil
}

// DeadLetters returns the dead letters so far.
func (k *Kit) DeadLetters() []DeadLetter {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.letters)
}

// Send appends a record to a partition and returns its offset.
func (k *Kit) Send(topic string, partition int32, key, value []byte) int64 {
	return k.SendRecord(&kgo.Record{Topic: topic, Partition: partition, Key: key, Value: value})
}

// SendRecord appends a record to its partition and returns the offset that it gets.
func (k *Kit) SendRecord(r *kgo.Record) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := scheduler.Part{Topic: r.Topic, Partition: r.Partition}
	r.Offset = int64(len(k.log[p]))
	if r.Timestamp.IsZero() {
		r.Timestamp = time.Now()
	}
	k.log[p] = append(k.log[p], r)
	if k.grants[p] == nil {
		k.divide(p)
	}
	select {
	case k.sent <- struct{}{}:
	default:
	}
	return r.Offset
}

// divide grants a partition to all workers. The lock is held.
func (k *Kit) divide(p scheduler.Part) {
	k.lease++
	workers := k.e.Workers()
	n := uint64(len(workers))
	if k.done[p] == nil {
		k.done[p] = new(keyrange.Frontier)
	}
	k.grants[p] = nil
	for i, w := range workers {
		r := keyrange.Range{Lo: uint32(uint64(i) << 32 / n), Hi: uint32(uint64(i+1)<<32/n - 1)}
		k.grants[p] = append(k.grants[p], scheduler.Grant{Range: r, Worker: w, Lease: k.lease, Until: -1})
	}
	for part, grants := range k.grants { // Lost partitions are granted again too, at their committed positions.
		for i := range grants {
			grants[i].Steps = steps(k.done[part], grants[i].Range)
		}
	}
	k.e.Apply(k.grants)
}

func steps(f *keyrange.Frontier, r keyrange.Range) []keyrange.Step {
	var out []keyrange.Step
	for piece, at := range f.In(r) {
		out = append(out, keyrange.Step{Lo: piece.Lo, Position: at})
	}
	return out
}

// feed offers the sent records to the scans.
func (k *Kit) feed(ctx context.Context) {
	for ctx.Err() == nil {
		moved, blocked := false, false
		for _, catchUp := range []bool{false, true} {
			for _, s := range k.e.Scans(catchUp, nil) {
				k.mu.Lock()
				log := k.log[s.Part]
				k.mu.Unlock()
				if s.Pos < int64(len(log)) {
					n, _ := k.e.Offer(s.Part, catchUp, s.Gen, nil, log[s.Pos:])
					moved, blocked = moved || n > 0, true
				}
			}
		}
		if moved {
			continue
		}
		k.await(ctx, blocked)
	}
}

// await waits until a scan may be able to continue.
func (k *Kit) await(ctx context.Context, blocked bool) {
	if blocked {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, scheduler.BlockTimeout)
		defer cancel()
	}
	select {
	case <-ctx.Done():
	case <-k.sent:
	case <-k.wakeMain:
	case <-k.wakeCatchUp:
	case <-k.e.Settled:
		if k.e.BatchFull() {
			k.commit()
		}
	}
}

// Wait waits until all sent records are processed and committed, or fails the test.
func (k *Kit) Wait(timeout time.Duration) {
	k.t.Helper()
	if !k.wait(timeout, func() bool {
		for p, log := range k.log {
			if k.done[p].LowWatermark().Offset < int64(len(log)) {
				return false
			}
		}
		return true
	}) {
		k.t.Fatalf("after %v not everything is processed", timeout)
	}
}

// wait commits repeatedly until ok is true. It returns false on timeout.
func (k *Kit) wait(timeout time.Duration, ok func() bool) bool {
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		k.commit()
		k.mu.Lock()
		done := ok()
		k.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-deadline.C:
			return false
		case <-tick.C:
		}
	}
}

// commit accepts all progress and all releases.
func (k *Kit) commit() {
	k.committing.Lock()
	defer k.committing.Unlock()
	batch := k.e.Batch(scheduler.CommitOptions{MaxSteps: 64, Stuck: 0, Release: true})
	k.mu.Lock()
	k.output = append(k.output, batch.Output...)
	k.mu.Unlock()
	for _, c := range batch.Commits {
		k.mu.Lock()
		f := k.done[c.Part]
		for _, r := range c.Ranges {
			f.Raise(r.Range, r.Position)
		}
		k.mu.Unlock()
		k.e.Acked(&c, make([]scheduler.Answer, len(c.Ranges)))
	}
}

// Produced commits the processed records, and returns those that a read_committed consumer of the topic would have seen so far: the
// records of [worker.Produce], and with ExactlyOnce the dead letters. They are not partitioned, and have no offsets.
func (k *Kit) Produced(topic string) []*kgo.Record {
	k.commit()
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(k.output), func(r *kgo.Record) bool { return r.Topic != topic })
}

// Committed returns the offset below which all records of the partition are processed and committed: the committed offset that a plain
// consumer would see.
func (k *Kit) Committed(topic string, partition int32) int64 {
	k.commit()
	k.mu.Lock()
	defer k.mu.Unlock()
	if f := k.done[scheduler.Part{Topic: topic, Partition: partition}]; f != nil {
		return f.LowWatermark().Offset
	}
	return 0
}

// CommittedKey returns the offset below which all records of the key are processed and committed.
func (k *Kit) CommittedKey(topic string, partition int32, key []byte) int64 {
	k.commit()
	k.mu.Lock()
	defer k.mu.Unlock()
	if f := k.done[scheduler.Part{Topic: topic, Partition: partition}]; f != nil {
		return f.At(keyrange.Slot(key, 0)).Offset
	}
	return 0
}

// Drain revokes all ranges, as the coordinator does before it reassigns them, and waits until they are released; it fails the test if
// that takes longer than the timeout. [Kit.Regain] assigns them again.
func (k *Kit) Drain(timeout time.Duration) {
	k.t.Helper()
	k.mu.Lock()
	for _, gs := range k.grants {
		for i := range gs {
			gs[i].Draining = true
		}
	}
	k.e.Apply(k.grants)
	k.mu.Unlock()
	if !k.wait(timeout, func() bool {
		held, _, _, _ := k.e.Held()
		return len(held) == 0
	}) {
		k.t.Fatalf("after %v not all ranges are released", timeout)
	}
}

// Lose drops all ranges at once, as after a session timeout: handlers' contexts are cancelled, and uncommitted records will be handled
// again. Their output is dropped, as when a transaction is aborted. [Kit.Regain] assigns the ranges again.
// OnLost runs on another goroutine, and neither Lose nor [Kit.Wait] waits for it.
func (k *Kit) Lose() {
	k.committing.Lock()
	defer k.committing.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.e.LoseAll()
}

// Regain assigns all ranges again, at their committed positions and under new leases.
func (k *Kit) Regain() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p := range k.log {
		k.divide(p)
	}
}
