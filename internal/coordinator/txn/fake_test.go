package txn_test

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

const (
	producerID = 7
	txnID      = "app-1"
)

// fakeKafka has one transactional producer and one partition of __consumer_offsets. It can delay, repeat and skip markers.
type fakeKafka struct {
	mu      sync.Mutex
	changed chan struct{}
	status  txn.Status
	clock   int64   // the start of the last transaction
	markers []int64 // their offsets
	end     int64
	reading int // calls of Read under way

	delayed    bool   // readers that wait get nothing
	staleBy    int64  // End is too low by this
	away       error  // of every question
	unreadable error  // of Read
	afterCheck func() // runs once, before the answer of Describe arrives
	leaderless error  // of End and Read

	slow time.Duration // Describe reaches the broker after this time

	deposed     *txn.Status // the state at which broker 1 has stopped; nil: broker 0 is the only coordinator
	misled      bool        // broker 1 is the one that has answered last
	unreachable bool        // broker 0 gives no answer
	asked       int         // calls of Describe
	ends        int         // calls of End
}

func newFakeKafka() *fakeKafka {
	return &fakeKafka{changed: make(chan struct{}), end: 100, clock: 1000, status: txn.Status{State: "Empty", ProducerID: producerID}}
}

func (k *fakeKafka) change(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *fakeKafka) begin() { k.change(k.open) }

func (k *fakeKafka) open() {
	k.status.State, k.status.Partitions = "Ongoing", []int32{0}
	k.clock++
	k.status.Start = k.clock
}

// ending says how a transaction ends. The zero value is an abort with one marker at the same epoch.
type ending struct{ commit, raiseEpoch, skip, repeat bool }

func (k *fakeKafka) finish(e ending) {
	k.change(func() {
		k.status.State, k.status.Partitions = "CompleteAbort", nil
		if e.commit {
			k.status.State = "CompleteCommit"
		}
		if e.raiseEpoch {
			k.status.ProducerEpoch++
		}
		for _, written := range []bool{!e.skip, e.repeat} {
			if written {
				k.markers = append(k.markers, k.end)
				k.end++
			}
		}
	})
}

// depose leaves the present state at a broker that goes on answering as the coordinator.
func (k *fakeKafka) depose() {
	k.change(func() { k.deposed, k.misled = new(k.status), true; k.deposed.Broker = 1 })
}

// initProducer is InitProducerId, repeated until Kafka accepts it.
func (k *fakeKafka) initProducer() {
	k.change(func() {
		k.status = txn.Status{State: "Empty", ProducerID: producerID, ProducerEpoch: k.status.ProducerEpoch + 1, Start: -1}
	})
}

func (k *fakeKafka) readers() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reading
}

func (k *fakeKafka) Partitions(context.Context) (int32, error) { return 1, nil }

func (k *fakeKafka) End(context.Context, int32) (int64, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ends++
	return k.end - k.staleBy, cmp.Or(k.away, k.leaderless)
}

func (k *fakeKafka) Read(ctx context.Context, _ int32, offset int64, wait bool) ([]int64, int64, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if changed := k.changed; wait && (k.delayed || offset == k.end) {
		k.reading++
		k.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
		k.mu.Lock()
		k.reading--
	}
	switch err := cmp.Or(ctx.Err(), k.away, k.unreadable, k.leaderless); {
	case err != nil || k.delayed:
		return nil, offset, err
	case offset > k.end:
		return nil, offset, kerr.OffsetOutOfRange
	}
	var producers []int64
	for _, at := range k.markers {
		if at >= offset {
			producers = append(producers, producerID)
		}
	}
	return producers, k.end, nil
}

func (k *fakeKafka) Describe(ctx context.Context, id string, broker int32) (txn.Status, error) {
	k.mu.Lock()
	if slow := k.slow; slow > 0 {
		k.mu.Unlock()
		if !await.Sleep(ctx, slow) {
			return txn.Status{}, ctx.Err()
		}
		k.mu.Lock()
	}
	status, err, after := k.status, k.away, k.afterCheck
	k.asked++
	k.misled = k.deposed != nil && (k.unreachable || k.misled && (broker == txn.AnyBroker || broker == 1))
	if k.misled {
		status = *k.deposed
	}
	status.Complete = broker == txn.AllBrokers && !k.unreachable
	status.Sole = status.Complete && k.deposed == nil
	k.afterCheck = nil
	k.mu.Unlock()
	if after != nil {
		after()
	}
	if id != txnID || status.State == "Dead" {
		err = kerr.TransactionalIDNotFound
	}
	return status, err
}

func (k *fakeKafka) AddGroup(_ context.Context, t image.Txn, _ string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case t.TransactionalID != txnID || t.ProducerID != k.status.ProducerID:
		return kerr.InvalidProducerIDMapping
	case t.ProducerEpoch != k.status.ProducerEpoch:
		return kerr.ProducerFenced
	case k.status.State == "PrepareCommit":
		return kerr.ConcurrentTransactions
	case k.status.State != "Ongoing":
		k.open()
	}
	return nil
}

func (k *fakeKafka) Patience(base time.Duration) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return base + 4*k.slow
}
