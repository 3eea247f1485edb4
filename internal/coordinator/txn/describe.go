package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// idsPerRequest keeps a request of the longest ids below Kafka's default size limit.
	idsPerRequest = 1000
	// overlapAfter is how long a request holds up the next one. To wait it out would double the response time of a slow broker.
	overlapAfter = 100 * time.Millisecond
	// maxDescribing bounds the requests in flight to one broker, each of which has a connection.
	maxDescribing = 8
)

// describeBatch is one DescribeTransactions request. It collects ids while the previous request holds it up.
type describeBatch struct {
	states map[string]*kmsg.DescribeTransactionsResponseTransactionState
	err    error
	done   chan struct{} // closed when states and err are final
}

// otherBrokersTimeout is how long the other brokers may take once one has responded as the coordinator.
const otherBrokersTimeout = 200 * time.Millisecond

// Describe implements [Kafka]. Concurrent calls for one broker share requests.
func (b *Brokers) Describe(ctx context.Context, id string, broker int32) (status Status, err error) {
	b.mu.Lock()
	last, known := b.coordinators[id]
	b.mu.Unlock()
	if broker == AllBrokers || broker >= 0 && (!known || last != broker) {
		status, err = b.describeAll(ctx, id)
	} else {
		err = b.atCoordinator(ctx, id, func(broker int32) (err error) {
			status, err = b.describeAt(ctx, id, broker)
			return err
		})
	}
	return status, needs(err, kerr.TransactionalIDAuthorizationFailed, "DESCRIBE on the transactional id", id)
}

// describeAll queries all brokers, and caches the one with the latest status as the coordinator.
func (b *Brokers) describeAll(ctx context.Context, id string) (Status, error) {
	type response struct {
		broker int32
		status Status
		err    error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	brokers := b.dir.Table().AllIDs()
	responses := make(chan response, len(brokers))
	for _, broker := range brokers {
		go func() {
			status, err := b.describeAt(ctx, id, broker)
			responses <- response{broker, status, err}
		}()
	}
	best := response{err: kafka.ErrUnknownBroker}
	claimed := 0
	declined := 0
	for range brokers {
		a := <-responses
		final := a.err == nil || errors.Is(a.err, kerr.TransactionalIDNotFound) || errors.Is(a.err, kerr.TransactionalIDAuthorizationFailed)
		if claimed == 0 || a.err == nil && (best.err != nil || a.status.After(&best.status)) {
			best = a
		}
		if errors.Is(a.err, kerr.NotCoordinator) {
			declined++
		}
		if !final {
			continue
		}
		if claimed++; claimed == 1 {
			go func() { await.Sleep(ctx, otherBrokersTimeout); cancel() }()
		}
	}
	b.remember(id, best.broker, best.err)
	best.status.Complete, best.status.Sole = claimed+declined == len(brokers), declined == len(brokers)-1
	return best.status, best.err
}

func (b *Brokers) describeAt(ctx context.Context, id string, broker int32) (Status, error) {
	batch, err := b.join(broker, id)
	if err != nil {
		return Status{}, err
	}
	select {
	case <-batch.done:
		status, err := batch.status(id)
		status.Broker = broker
		return status, err
	case <-ctx.Done():
		return Status{}, ctx.Err()
	}
}

// join adds an id to a batch that has not been sent.
func (b *Brokers) join(broker int32, id string) (*describeBatch, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.ctx.Err(); err != nil {
		return nil, err
	}
	queue, served := b.queues[broker]
	if len(queue) == 0 || len(queue[len(queue)-1].states) == idsPerRequest {
		queue = append(queue, &describeBatch{states: map[string]*kmsg.DescribeTransactionsResponseTransactionState{}, done: make(chan struct{})})
		b.queues[broker] = queue
	}
	if !served {
		b.running.Go(func() { b.serve(broker) })
	}
	batch := queue[len(queue)-1]
	batch.states[id] = nil
	return batch, nil
}

// serve sends a broker's batches until its queue is empty.
func (b *Brokers) serve(broker int32) {
	slots := b.slotsOf(broker)
	for {
		slots <- struct{}{}
		queue := b.takeQueue(broker)
		if len(queue) == 0 {
			<-slots
			return
		}
		done := make(chan struct{})
		b.running.Go(func() {
			b.sendAll(broker, queue)
			<-slots
			close(done)
		})
		await.Within(done, overlapAfter)
	}
}

func (b *Brokers) slotsOf(broker int32) chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.describing[broker] == nil {
		b.describing[broker] = make(chan struct{}, maxDescribing)
	}
	return b.describing[broker]
}

// takeQueue returns a broker's batches. If there are none, the caller no longer serves the broker.
func (b *Brokers) takeQueue(broker int32) []*describeBatch {
	b.mu.Lock()
	defer b.mu.Unlock()
	queue := b.queues[broker]
	if len(queue) == 0 {
		delete(b.queues, broker)
	} else {
		b.queues[broker] = nil
	}
	return queue
}

func (b *Brokers) sendAll(broker int32, queue []*describeBatch) {
	var err error
	for _, batch := range queue {
		if err == nil { // an unresponsive broker costs one timeout, not one for each batch
			err = b.send(broker, batch)
		}
		batch.err = err
		close(batch.done)
	}
}

func (b *Brokers) send(broker int32, batch *describeBatch) error {
	ctx, cancel := context.WithTimeout(b.ctx, b.Patience(kafka.RequestTimeout))
	defer cancel()
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = slices.Collect(maps.Keys(batch.states))
	resp, err := b.source.Request(ctx, broker, req)
	if err != nil {
		return fmt.Errorf("DescribeTransactions failed at broker %d: %w", broker, err)
	}
	states := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates
	for i := range states {
		batch.states[states[i].TransactionalID] = &states[i]
	}
	return nil
}

func (batch *describeBatch) status(id string) (Status, error) {
	s := batch.states[id]
	switch {
	case batch.err != nil:
		return Status{}, batch.err
	case s == nil:
		return Status{}, errors.New("the DescribeTransactions response omits the transactional id")
	}
	status := Status{State: s.State, ProducerID: s.ProducerID, ProducerEpoch: s.ProducerEpoch, Start: s.StartTimestamp}
	for _, t := range s.Topics {
		if t.Topic == OffsetsTopic {
			status.Partitions = t.Partitions
		}
	}
	return status, kerr.ErrorForCode(s.ErrorCode)
}
