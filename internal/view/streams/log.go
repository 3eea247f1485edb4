package streams

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

// extent is a range of offsets in a partition; end is exclusive.
type extent struct{ start, end int64 }

// fetchBytes is how much is read at a time.
const fetchBytes = 4 << 20

// extents returns the log start and the high watermark of each partition.
func extents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]extent, error) {
	admin := kadm.NewClient(client)
	starts, err := scan.Offsets(ctx, admin.ListStartOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	ends, err := scan.Offsets(ctx, admin.ListEndOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	all := make([]extent, partitions)
	for p := range all {
		all[p] = extent{starts[p], ends[p]}
	}
	return all, nil
}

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
			return nil, errors.New("a transaction in it has not ended: let it end first")
		}
	}
	return all, nil
}

// eachRecord visits the records of an extent in order, until visit fails.
func eachRecord(ctx context.Context, client *kgo.Client, topic string, partition int32, e extent, isolation scan.Isolation, visit func(*kgo.Record) error) error {
	leader := (&scan.Topic{Client: client, Name: topic}).Fetch(func() int32 { return fetchBytes })
	for page, err := range leader.Scan(ctx, fetch.Log{Topic: topic, Partition: partition}, e.start, e.end, isolation) {
		if err != nil {
			return err
		}
		records, err := page.Records()
		for i := 0; i < len(records) && err == nil; i++ {
			if !records[i].Attrs.IsControl() {
				err = visit(records[i])
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
