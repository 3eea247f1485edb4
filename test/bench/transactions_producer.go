package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/load"
)

// txnProducer commits one offset in each transaction, with the requests of transaction.version 1.
type txnProducer struct {
	conn   *load.Conn
	name   string // the transactional id and the group
	id     int64
	epoch  int16
	offset int64
}

// untilAccepted repeats a request after retriable errors, for up to a minute.
func untilAccepted[R kmsg.Response](ctx context.Context, c *load.Conn, req kmsg.Request, backoff time.Duration, code func(R) int16) error {
	for deadline := time.Now().Add(time.Minute); ctx.Err() == nil; time.Sleep(backoff) {
		resp, err := c.Request(req)
		if err == nil {
			err = kerr.ErrorForCode(code(resp.(R)))
		}
		if err == nil {
			return nil
		}
		if retriable := kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions); !retriable || time.Now().After(deadline) {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
		}
	}
	return ctx.Err()
}

func (p *txnProducer) init(ctx context.Context) error {
	const backoff = 50 * time.Millisecond
	find := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorType: 1, CoordinatorKey: p.name}
	if err := untilAccepted(ctx, p.conn, find, backoff, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode }); err != nil {
		return err
	}
	req := &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: &p.name, TransactionTimeoutMillis: 600_000}
	return untilAccepted(ctx, p.conn, req, backoff, func(r *kmsg.InitProducerIDResponse) int16 {
		p.id, p.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
}

// stage opens a transaction with the next offset, and returns when TxnOffsetCommit was sent.
func (p *txnProducer) stage(ctx context.Context) (sent time.Time, err error) {
	add := &kmsg.AddOffsetsToTxnRequest{Version: 4, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.name}
	if err := untilAccepted(ctx, p.conn, add, txnBackoff, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }); err != nil {
		return sent, err
	}
	p.offset++
	req := &kmsg.TxnOffsetCommitRequest{
		Version: 4, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.name, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: txnTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: p.offset}}}},
	}
	sent = time.Now()
	return sent, untilAccepted(ctx, p.conn, req, txnBackoff, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

func (p *txnProducer) commit(ctx context.Context) error {
	req := &kmsg.EndTxnRequest{Version: 4, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: true}
	return untilAccepted(ctx, p.conn, req, txnBackoff, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
}

// transact is stage and commit.
func (p *txnProducer) transact(ctx context.Context) (sent time.Time, err error) {
	if sent, err = p.stage(ctx); err != nil {
		return sent, err
	}
	return sent, p.commit(ctx)
}

// awaitVisible polls until the group's offset is stable. Any offset but the last committed one is an error.
func (p *txnProducer) awaitVisible(ctx context.Context) error {
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: p.name, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: txnTopic, Partitions: []int32{0}}},
	}
	var got kmsg.OffsetFetchResponseTopicPartition
	err := untilAccepted(ctx, p.conn, req, 0, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		got = r.Topics[0].Partitions[0]
		return got.ErrorCode
	})
	if err == nil && got.Offset != p.offset {
		return fmt.Errorf("group %s has the stable offset %d after a commit of %d", p.name, got.Offset, p.offset)
	}
	return err
}
