package mover

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

// extent is a range of offsets in a partition; end is exclusive.
type extent struct{ start, end int64 }

// A fetch has the size at which its records take about pageMemory, by the last page. Small entries take thirty times their bytes in the log.
const minFetchBytes, maxFetchBytes, pageMemory = 128 << 10, 4 << 20, 6 << 20

// recordMemory is the size of a decoded record, beside its bytes.
const recordMemory = 200

func memoryOf(records []*kgo.Record) (bytes int64) {
	for _, r := range records {
		bytes += sizeOf(r) + recordMemory
	}
	return bytes
}

// extents returns the log start and the high watermark of each partition.
func extents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]extent, error) {
	admin := kadm.NewClient(client)
	return extentsUpTo(ctx, admin, admin.ListEndOffsets, topic, partitions)
}

// committedExtents returns the log start and the last stable offset of each partition.
func committedExtents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]extent, error) {
	admin := kadm.NewClient(client)
	return extentsUpTo(ctx, admin, admin.ListCommittedOffsets, topic, partitions)
}

func extentsUpTo(ctx context.Context, admin *kadm.Client, listEnds func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, partitions int32) ([]extent, error) {
	starts, err := scan.Offsets(ctx, admin.ListStartOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	ends, err := scan.Offsets(ctx, listEnds, topic, partitions)
	if err != nil {
		return nil, err
	}
	all := make([]extent, partitions)
	for p := range all {
		all[p] = extent{starts[p], ends[p]}
	}
	return all, nil
}

var errOpenTransaction = errors.New("a transaction in it has not ended: let it end first")

// stableExtents is extents, and fails if a transaction is open in the topic: its records may or may not belong to the state.
func stableExtents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]extent, error) {
	all, err := extents(ctx, client, topic, partitions)
	if err != nil {
		return nil, err
	}
	stable, err := scan.Offsets(ctx, kadm.NewClient(client).ListCommittedOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	for p, e := range all {
		if stable[p] < e.end {
			return nil, errOpenTransaction
		}
	}
	return all, nil
}

func starts(all []extent) (offsets []int64) {
	for _, e := range all {
		offsets = append(offsets, e.start)
	}
	return offsets
}

func ends(all []extent) (offsets []int64) {
	for _, e := range all {
		offsets = append(offsets, e.end)
	}
	return offsets
}

// A pageVisitor gets the records of one response, which it may change, and the offset at which the next response begins.
type pageVisitor func(records []*kgo.Record, next int64) error

// eachPage visits the records of an extent in order, until visit fails.
func eachPage(ctx context.Context, client *kgo.Client, topic string, partition int32, e extent, isolation scan.Isolation, visit pageVisitor) error {
	fetchBytes := int32(minFetchBytes)
	leader := (&scan.Topic{Client: client, Name: topic}).Fetch(func() int32 { return fetchBytes })
	for page, err := range leader.Scan(ctx, fetch.Log{Topic: topic, Partition: partition}, e.start, e.end, isolation) {
		if err != nil {
			return err
		}
		records, err := page.Records()
		if err != nil {
			return err
		}
		fetchBytes = int32(min(max(int64(len(page.Batches))*pageMemory/(1+memoryOf(records)), minFetchBytes), maxFetchBytes))
		if err := visit(slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() }), page.Next); err != nil {
			return err
		}
	}
	return nil
}

// eachRecord is eachPage for single records.
func eachRecord(ctx context.Context, client *kgo.Client, topic string, partition int32, e extent, isolation scan.Isolation, visit func(*kgo.Record) error) error {
	return eachPage(ctx, client, topic, partition, e, isolation, func(records []*kgo.Record, _ int64) error {
		for _, r := range records {
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// overRetained calls read for an extent, and again for its rest whenever the log start has overtaken the reader. A running application
// purges its repartition topics.
func overRetained(ctx context.Context, client *kgo.Client, topic string, partition int32, e extent, read func(extent) error) error {
	for {
		err := read(e)
		if !errors.Is(err, kerr.OffsetOutOfRange) {
			return err
		}
		logs, listErr := extents(ctx, client, topic, partition+1)
		if listErr != nil || logs[partition].start <= e.start {
			return err
		}
		e.start = logs[partition].start
	}
}
