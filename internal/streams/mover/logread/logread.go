// Package logread reads ranges of offsets from the partitions of a topic, in pages of bounded memory.
package logread

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

// LastValue returns the last committed value in partition 0 of a topic; nil if there is none.
func LastValue(ctx context.Context, client *kgo.Client, topic string) (value []byte, err error) {
	logs, err := CommittedExtents(ctx, client, topic, 1)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", topic, err)
	}
	const step = 16
	for end := logs[0].End; end > logs[0].Start && value == nil && err == nil; end -= step {
		err = EachRecord(ctx, client, topic, 0, Extent{max(logs[0].Start, end-step), end}, scan.ReadCommitted, func(r *kgo.Record) error {
			value = r.Value
			return nil
		})
	}
	return value, err
}

// Extent is a range of offsets in a partition; end is exclusive.
type Extent struct{ Start, End int64 }

// A fetch has the size at which its records take about pageMemory, by the last page. Small entries take thirty times their bytes in the log.
const minFetchBytes, maxFetchBytes, pageMemory = 128 << 10, 4 << 20, 6 << 20

// recordMemory is the size of a decoded record, beside its bytes.
const recordMemory = 200

// MemoryOf estimates the bytes that decoded records take.
func MemoryOf(records []*kgo.Record) (bytes int64) {
	for _, r := range records {
		bytes += SizeOf(r) + recordMemory
	}
	return bytes
}

// Extents returns the log start and the high watermark of each partition.
func Extents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]Extent, error) {
	admin := kadm.NewClient(client)
	return extentsUpTo(ctx, admin, admin.ListEndOffsets, topic, partitions)
}

// CommittedExtents returns the log start and the last stable offset of each partition.
func CommittedExtents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]Extent, error) {
	admin := kadm.NewClient(client)
	return extentsUpTo(ctx, admin, admin.ListCommittedOffsets, topic, partitions)
}

func extentsUpTo(ctx context.Context, admin *kadm.Client, listEnds func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, partitions int32) ([]Extent, error) {
	starts, err := scan.Offsets(ctx, admin.ListStartOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	ends, err := scan.Offsets(ctx, listEnds, topic, partitions)
	if err != nil {
		return nil, err
	}
	all := make([]Extent, partitions)
	for p := range all {
		all[p] = Extent{starts[p], ends[p]}
	}
	return all, nil
}

// ErrOpenTransaction says that a log has records whose outcome is not known.
var ErrOpenTransaction = errors.New("a transaction in it has not ended: let it end first")

// StableExtents is [Extents], and fails if a transaction is open in the topic: its records may or may not belong to the state.
func StableExtents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]Extent, error) {
	all, err := Extents(ctx, client, topic, partitions)
	if err != nil {
		return nil, err
	}
	stable, err := scan.Offsets(ctx, kadm.NewClient(client).ListCommittedOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	for p, e := range all {
		if stable[p] < e.End {
			return nil, ErrOpenTransaction
		}
	}
	return all, nil
}

// Starts returns the start of each extent.
func Starts(all []Extent) (offsets []int64) {
	for _, e := range all {
		offsets = append(offsets, e.Start)
	}
	return offsets
}

// Ends returns the end of each extent.
func Ends(all []Extent) (offsets []int64) {
	for _, e := range all {
		offsets = append(offsets, e.End)
	}
	return offsets
}

// A PageVisitor gets the records of one response, which it may change, and the offset at which the next response begins.
type PageVisitor func(records []*kgo.Record, next int64) error

// EachPage visits the records of an extent in order, until visit fails.
func EachPage(ctx context.Context, client *kgo.Client, topic string, partition int32, e Extent, isolation scan.Isolation, visit PageVisitor) error {
	fetchBytes := int32(minFetchBytes)
	leader := (&scan.Topic{Client: client, Name: topic}).Fetch(func() int32 { return fetchBytes })
	for page, err := range leader.Scan(ctx, fetch.Log{Topic: topic, Partition: partition}, e.Start, e.End, isolation) {
		if err != nil {
			return err
		}
		records, err := page.Records()
		if err != nil {
			return err
		}
		records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
		fetchBytes = nextFetchBytes(fetchBytes, page, records)
		if err := visit(records, page.Next); err != nil {
			return err
		}
	}
	return nil
}

// nextFetchBytes at most doubles the size, because a page can have bytes that yield no records: those before the extent, of aborted
// transactions, and of a batch that is cut off.
func nextFetchBytes(last int32, page *scan.Page, records []*kgo.Record) int32 {
	if len(records) == 0 {
		return last
	}
	fitting := int64(len(page.Batches)) * pageMemory / MemoryOf(records)
	return int32(min(max(fitting, minFetchBytes), 2*int64(last), maxFetchBytes))
}

// EachRecord is [EachPage] for single records.
func EachRecord(ctx context.Context, client *kgo.Client, topic string, partition int32, e Extent, isolation scan.Isolation, visit func(*kgo.Record) error) error {
	return EachPage(ctx, client, topic, partition, e, isolation, func(records []*kgo.Record, _ int64) error {
		for _, r := range records {
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// OverRetained calls read for an extent, and again for its rest whenever the log start has overtaken the reader. A running application
// purges its repartition topics.
func OverRetained(ctx context.Context, client *kgo.Client, topic string, partition int32, e Extent, read func(Extent) error) error {
	for {
		err := read(e)
		if !errors.Is(err, kerr.OffsetOutOfRange) {
			return err
		}
		logs, listErr := Extents(ctx, client, topic, partition+1)
		if listErr != nil || logs[partition].Start <= e.Start {
			return err
		}
		e.Start = logs[partition].Start
	}
}

// SizeOf returns the bytes of key, value and headers.
func SizeOf(r *kgo.Record) int64 {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return int64(size)
}

// Remaining counts the offsets of logs from the positions on.
func Remaining(logs []Extent, positions []int64) (offsets int64) {
	for p, e := range logs {
		offsets += max(0, e.End-max(e.Start, positions[p]))
	}
	return offsets
}
