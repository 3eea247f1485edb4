package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// idsPerRequest keeps a request of the longest ids below Kafka's default size limit.
const idsPerRequest = 1000

// describeBatch is one DescribeTransactions request. It gathers ids while the request before it is under way, so it needs no timer.
type describeBatch struct {
	states map[string]*kmsg.DescribeTransactionsResponseTransactionState
	err    error
	done   chan struct{} // closed when states and err are final
}

// Describe implements [Kafka]. Concurrent calls for one coordinator share requests.
func (b *Brokers) Describe(ctx context.Context, id string) (status Status, err error) {
	err = b.atCoordinator(ctx, id, func(broker int32) error {
		batch, err := b.join(broker, id)
		if err != nil {
			return err
		}
		select {
		case <-batch.done:
			status, err = batch.status(id)
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return status, needs(err, kerr.TransactionalIDAuthorizationFailed, "DESCRIBE on the transactional id", id)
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

// serve sends a broker's batches until none waits.
func (b *Brokers) serve(broker int32) {
	for {
		b.mu.Lock()
		queue := b.queues[broker]
		if len(queue) == 0 {
			delete(b.queues, broker)
			b.mu.Unlock()
			return
		}
		b.queues[broker] = nil
		b.mu.Unlock()
		var err error
		for _, batch := range queue {
			if err == nil { // a silent broker costs one timeout, not one for each batch
				err = b.send(broker, batch)
			}
			batch.err = err
			close(batch.done)
		}
	}
}

func (b *Brokers) send(broker int32, batch *describeBatch) error {
	ctx, cancel := context.WithTimeout(b.ctx, kafka.RequestTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = slices.Collect(maps.Keys(batch.states))
	resp, err := req.RequestWith(ctx, b.dir.Client().Broker(int(broker)))
	if err != nil {
		return fmt.Errorf("ask broker %d about transactions: %w", broker, err)
	}
	for i := range resp.TransactionStates {
		batch.states[resp.TransactionStates[i].TransactionalID] = &resp.TransactionStates[i]
	}
	return nil
}

func (batch *describeBatch) status(id string) (Status, error) {
	s := batch.states[id]
	switch {
	case batch.err != nil:
		return Status{}, batch.err
	case s == nil:
		return Status{}, errors.New("the broker's answer leaves the transaction out")
	}
	status := Status{State: s.State, ProducerID: s.ProducerID, ProducerEpoch: s.ProducerEpoch, Start: s.StartTimestamp}
	for _, t := range s.Topics {
		if t.Topic == OffsetsTopic {
			status.Partitions = t.Partitions
		}
	}
	return status, kerr.ErrorForCode(s.ErrorCode)
}
