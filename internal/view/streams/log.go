package streams

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// extent is a range of offsets in a partition; end is exclusive.
type extent struct{ start, end int64 }

// The isolation levels of Fetch.
const (
	readUncommitted int8 = iota
	readCommitted
)

const (
	// fetchBytes is how much is read at a time.
	fetchBytes = 4 << 20
	// retryPause is how long a request waits for a partition whose leader moves.
	retryPause = 200 * time.Millisecond
)

// retry repeats a request until it succeeds, fails with a non-retriable error, or stallTimeout passes.
func retry(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		err := unwrapShards(request(ctx))
		if k, ok := errors.AsType[*kerr.Error](err); err == nil || ok && !k.Retriable {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

// listOffsets returns an offset for each partition.
func listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, partitions int32) ([]int64, error) {
	offsets := make([]int64, partitions)
	return offsets, retry(ctx, func(ctx context.Context) error {
		listed, err := list(ctx, topic)
		if err == nil {
			err = listed.Error()
		}
		for p := int32(0); p < partitions && err == nil; p++ {
			o, ok := listed.Lookup(topic, p)
			if !ok {
				return kerr.UnknownTopicOrPartition
			}
			offsets[p] = o.Offset
		}
		return err
	})
}

// extents returns the log start and the high watermark of each partition.
func extents(ctx context.Context, client *kgo.Client, topic string, partitions int32) ([]extent, error) {
	admin := kadm.NewClient(client)
	starts, err := listOffsets(ctx, admin.ListStartOffsets, topic, partitions)
	if err != nil {
		return nil, err
	}
	ends, err := listOffsets(ctx, admin.ListEndOffsets, topic, partitions)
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
	stable, err := listOffsets(ctx, kadm.NewClient(client).ListCommittedOffsets, topic, partitions)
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

// scan visits the records of an extent in order, until visit fails. It uses plain fetches: a consumer would not report the empty
// batches that compaction can leave at the end of a log.
func scan(ctx context.Context, client *kgo.Client, topic string, partition int32, e extent, isolation int8, visit func(*kgo.Record) error) error {
	opts := kgo.ProcessFetchPartitionOpts{Offset: e.start, Topic: topic, Partition: partition}
	if isolation == readCommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	for opts.Offset < e.end {
		var read kgo.FetchPartition
		var next int64
		err := retry(ctx, func(ctx context.Context) error {
			resp, err := fetchPartition(ctx, client, topic, partition, opts.Offset, isolation)
			if err != nil {
				return err
			}
			read, next = kgo.ProcessFetchPartition(opts, resp, kgo.DefaultDecompressor(), nil)
			if read.Err == nil && next <= opts.Offset { // a new leader's high watermark may be behind for a moment
				return fmt.Errorf("the log ends before offset %d", e.end)
			}
			return read.Err
		})
		if err != nil {
			return fmt.Errorf("cannot read partition %d of %s at offset %d: %w", partition, topic, opts.Offset, err)
		}
		for _, r := range read.Records {
			if r.Offset >= e.end {
				break
			}
			if err := visit(r); err != nil {
				return err
			}
		}
		opts.Offset = next
	}
	return nil
}

func fetchPartition(ctx context.Context, client *kgo.Client, topic string, partition int32, from int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	details, err := kadm.NewClient(client).ListTopics(ctx, topic)
	if err != nil {
		return nil, err
	}
	found := details[topic]
	at, ok := found.Partitions[partition]
	switch {
	case found.Err != nil:
		return nil, found.Err
	case !ok || at.Leader < 0:
		return nil, kerr.LeaderNotAvailable
	}
	req, t, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	req.MaxBytes, req.MinBytes, req.MaxWaitMillis, req.SessionEpoch, req.IsolationLevel = fetchBytes, 1, 1000, -1, isolation
	t.Topic, t.TopicID = topic, found.ID
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, from, fetchBytes
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, client.Broker(int(at.Leader)))
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, kerr.UnknownServerError
	}
	return &resp.Topics[0].Partitions[0], nil
}
