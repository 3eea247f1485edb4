// Package scan reads a log from one offset to another, past the cache. It uses plain fetches: a consumer would not tell that it has
// reached an end that is aborted or compacted.
package scan

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// A request is repeated while a leader moves.
const (
	retryFor   = 30 * time.Second
	retryPause = 250 * time.Millisecond
)

// Isolation is the isolation level of a Fetch request.
type Isolation int8

// The isolation levels.
const (
	ReadUncommitted Isolation = iota
	ReadCommitted
)

// Request asks for the batches of a log from an offset on.
type Request struct {
	fetch.Log
	Offset    int64
	Isolation Isolation
}

// Response has record batches, the last one perhaps cut off, and for [ReadCommitted] the aborted transactions among them.
type Response struct {
	Batches []byte
	Aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
}

// Fetch sends one request, of a size that it chooses.
type Fetch func(context.Context, Request) (Response, error)

// Page is a response with at least one offset of the scan. It covers the offsets from Offset up to Next; its batches may reach beyond both.
type Page struct {
	Request
	Response
	Next int64
}

// A new leader's high watermark may be behind for a moment.
var errNoRecords = errors.New("the broker returns no records below the end of the log")

// Scan yields pages that cover the offsets from from up to, but not including, to, in order and without a gap, or else ends with an error.
// The caller makes sure that to is at most the log's end at the isolation level. Scan skips nothing: deleted offsets are an error that
// wraps [kerr.OffsetOutOfRange]. Failed and empty fetches are repeated as by [Retry].
func (f Fetch) Scan(ctx context.Context, log fetch.Log, from, to int64, isolation Isolation) iter.Seq2[*Page, error] {
	return func(yield func(*Page, error) bool) {
		for at := from; at < to; {
			p := &Page{Request: Request{log, at, isolation}}
			err := Retry(ctx, func() (err error) {
				p.Response, err = f(ctx, p.Request)
				p.Next = min(to, split.ExtentOf(p.Batches).Next)
				if err == nil && p.Next <= at {
					return errNoRecords
				}
				return err
			})
			if err != nil {
				yield(nil, p.failure(err))
				return
			}
			if !yield(p, nil) {
				return
			}
			at = p.Next
		}
	}
}

func (p *Page) failure(err error) error {
	return fmt.Errorf("cannot read partition %d at offset %d of %s: %w", p.Partition, p.Offset, p.Topic, err)
}

var decompressor = kgo.DefaultDecompressor()

// Records decodes the records at the page's offsets as a consumer would, in any message format, but keeps transaction markers. Its memory
// is not bounded, so the daemon decodes pages with a [split.Splitter] instead.
func (p *Page) Records() ([]*kgo.Record, error) {
	opts := kgo.ProcessFetchPartitionOpts{Topic: p.Topic, Partition: p.Partition, Offset: p.Offset, KeepControlRecords: true}
	if p.Isolation == ReadCommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	raw := kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Batches, AbortedTransactions: p.Aborted}
	read, next := kgo.ProcessFetchPartition(opts, &raw, decompressor, nil)
	switch {
	case read.Err != nil:
		return nil, p.failure(read.Err)
	case next < p.Next:
		return nil, p.failure(fmt.Errorf("the batch at offset %d cannot be decoded", next))
	}
	records := read.Records
	for len(records) > 0 && records[len(records)-1].Offset >= p.Next {
		records = records[:len(records)-1]
	}
	return records, nil
}

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// Final marks an error after which [Retry] gives up at once.
func Final(err error) error { return finalError{err} }

// Retry repeats a request until it succeeds, ctx ends, or 30 s have passed since its first failure. It does not repeat after a [Final]
// error, or one of Kafka's that is not retriable. It sets no timeout on the request itself, so a slow broker only takes longer.
func Retry(ctx context.Context, request func() error) error {
	err := request()
	retries, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	for retriable(err) && await.Sleep(retries, retryPause) {
		err = request()
	}
	if retriable(err) && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w, after: %w", ctx.Err(), err)
	}
	return err
}

func retriable(err error) bool {
	if err == nil || errors.As(err, new(finalError)) {
		return false
	}
	k, ok := errors.AsType[*kerr.Error](err)
	return !ok || k.Retriable
}
