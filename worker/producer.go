package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// producer is one epoch of the process's transactional id. It is replaced after any failure, so Kafka fences the in-flight requests of
// a failed transaction.
type producer struct {
	cl    *kgo.Client
	close func()
	name  string // the transactional id
	id    int64
	epoch int16
	ends  atomic.Int32 // EndTxn requests written for the last transaction
}

var _ kgo.HookBrokerWrite = (*producer)(nil)

// OnBrokerWrite counts EndTxn requests, which the client retries silently.
func (p *producer) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.EndTxn.Int16() {
		p.ends.Add(1)
	}
}

// newProducer also aborts the open transaction of an earlier producer with the same transactional id.
func (c *Client) newProducer(ctx context.Context) (*producer, error) {
	// Transaction protocol 1, which works at every --transaction-version. In protocol 2 EndTxn bumps the epoch, and the client would
	// miss the bump when a transaction without output is ended by a raw request.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
	p := &producer{name: c.cfg.transactionalID()}
	cl, err := c.newClient(kgo.TransactionalID(p.name), kgo.TransactionTimeout(c.cfg.TransactionTimeout), kgo.MaxVersions(versions), kgo.WithHooks(p),
		kgo.MetadataMinAge(250*time.Millisecond)) // With the default of 5 s, a change of leader could use up the timeout.
	if err != nil {
		return nil, err
	}
	p.cl, p.close = cl, sync.OnceFunc(cl.Close)
	err = retrying(ctx, func() (err error) {
		p.id, p.epoch, err = cl.ProducerID(ctx)
		return err
	})
	if err != nil {
		p.close()
		return nil, fmt.Errorf("InitProducerId: %w", err)
	}
	return p, nil
}

// transact commits records and offsets together. After an error the outcome is unknown.
func (p *producer) transact(ctx context.Context, group string, records []*kgo.Record, offsets []*kmsg.TxnOffsetCommitRequest) error {
	defer context.AfterFunc(ctx, p.close)() // Only closing the client aborts an idempotent write to an unreachable broker.
	p.ends.Store(0)
	// AddOffsetsToTxn goes first, because it waits for the previous transaction's markers with a shorter backoff than the client's.
	if err := retrying(ctx, func() error { return p.addGroup(ctx, group) }); err != nil {
		return fmt.Errorf("AddOffsetsToTxn: %w", err)
	}
	if len(records) > 0 {
		if err := p.write(ctx, records); err != nil {
			return err
		}
	}
	for _, req := range offsets {
		if err := retrying(ctx, func() error { return p.stage(ctx, req) }); err != nil {
			return fmt.Errorf("TxnOffsetCommit: %w", err)
		}
	}
	if err := p.end(ctx, len(records) > 0); err != nil {
		return fmt.Errorf("EndTxn: %w", err)
	}
	return nil
}

func (p *producer) addGroup(ctx context.Context, group string) error {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = p.name, p.id, p.epoch, group
	resp, err := req.RequestWith(ctx, p.cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (p *producer) write(ctx context.Context, records []*kgo.Record) error {
	if err := p.cl.BeginTransaction(); err != nil {
		return err
	}
	for _, result := range p.cl.ProduceSync(ctx, records...) {
		if result.Err != nil {
			return fmt.Errorf("producing to %q: %w", result.Record.Topic, cmp.Or(ctx.Err(), result.Err))
		}
	}
	return nil
}

// errTooManySteps says that the coordinator cannot keep the positions of a transaction without merging steps.
var errTooManySteps = errors.New("a partition may have reached group.keyrange.max.steps")

func (p *producer) stage(ctx context.Context, req *kmsg.TxnOffsetCommitRequest) error {
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = p.name, p.id, p.epoch
	resp, err := req.RequestWith(ctx, p.cl)
	if err != nil {
		return err
	}
	missing := 0
	for _, t := range req.Topics {
		missing += len(t.Partitions)
	}
	for _, t := range resp.Topics {
		for _, part := range t.Partitions {
			switch err := kerr.ErrorForCode(part.ErrorCode); {
			case errors.Is(err, kerr.TransactionAbortable):
				return fmt.Errorf("%w: %w", errTooManySteps, err)
			case err != nil:
				return fmt.Errorf("%s-%d: %w", t.Topic, part.Partition, err)
			}
			missing--
		}
	}
	if missing != 0 {
		return errors.New("the response does not list the partitions of the request")
	}
	return nil
}

// end commits. The client knows only of transactions in which it has written.
func (p *producer) end(ctx context.Context, written bool) error {
	if written {
		return p.cl.EndTransaction(ctx, kgo.TryCommit)
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = p.name, p.id, p.epoch, true
	return retrying(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// abort closes the producer and raises its epoch through another client, which aborts a transaction that is still open. Kafka
// refuses if another process has the transactional id by now.
func (p *producer) abort(ctx context.Context, through *kgo.Client, timeout time.Duration) error {
	p.close()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = &p.name, p.id, p.epoch
	req.TransactionTimeoutMillis = int32(timeout.Milliseconds())
	_, err := req.RequestWith(ctx, through)
	return err
}

// retrying repeats a request while its error is retriable, until ctx ends.
func retrying(ctx context.Context, request func() error) error {
	for wait := 2 * time.Millisecond; ; wait = min(2*wait, 250*time.Millisecond) {
		err := request()
		if err != nil && ctx.Err() != nil {
			return ctx.Err() // rather than the "client closed" error that it caused
		}
		if !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(wait):
		}
	}
}
