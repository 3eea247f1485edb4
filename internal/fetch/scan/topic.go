package scan

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// remoteWaitMillis is no wait for new records, since a request asks for no minimum. Kafka before 3.8 takes it as the timeout of a read from
// tiered storage.
const remoteWaitMillis = 5000

// slowWaitMillis is named after a request has timed out. The client adds it to its timeout, which then is that of librdkafka's consumers.
// The first timeout is shorter, since its broker may be dead and have a successor.
const slowWaitMillis = 50_000

// Topic reads a topic with the client of an operator's command. It is safe for concurrent use.
type Topic struct {
	Client *kgo.Client
	Name   string

	metadata atomic.Pointer[kmsg.MetadataResponseTopic] // nil after a failure. The client's cache would keep a former leader.
	timedOut atomic.Bool                                // a Fetch has
}

// Metadata returns the topic's metadata, which the caller does not change. It creates no topic.
func (t *Topic) Metadata(ctx context.Context) (*kmsg.MetadataResponseTopic, error) {
	if known := t.metadata.Load(); known != nil {
		return known, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.Name}}
	resp, err := req.RequestWith(ctx, t.Client)
	switch {
	case err != nil:
		return nil, err
	case len(resp.Topics) != 1:
		return nil, errors.New("the Metadata response omits the topic")
	case resp.Topics[0].ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	t.metadata.Store(&resp.Topics[0])
	return &resp.Topics[0], nil
}

// Fetch returns a function that fetches from the topic's leaders. maxBytes gives the size of each request; the first batch comes whole.
func (t *Topic) Fetch(maxBytes func() int32) Fetch {
	return func(ctx context.Context, q Request) (Response, error) {
		resp, err := t.fetch(ctx, q, maxBytes())
		if err != nil {
			t.metadata.Store(nil)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.timedOut.Store(true)
		}
		return resp, err
	}
}

func (t *Topic) fetch(ctx context.Context, q Request, maxBytes int32) (Response, error) {
	metadata, err := t.Metadata(ctx)
	if err != nil {
		return Response{}, err
	}
	i := slices.IndexFunc(metadata.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == q.Partition })
	if i < 0 || metadata.Partitions[i].Leader < 0 {
		return Response{}, kerr.LeaderNotAvailable
	}
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset = q.Partition, q.Offset
	// Only the partition has a limit: the fake Kafka of dev omits the aborted transactions of a response that reaches the request's.
	p.PartitionMaxBytes, req.MaxBytes = maxBytes, math.MaxInt32
	req.MaxWaitMillis = remoteWaitMillis
	if t.timedOut.Load() {
		req.MaxWaitMillis = slowWaitMillis
	}
	req.IsolationLevel = int8(q.Isolation)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Name, TopicID: metadata.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, t.Client.Broker(int(metadata.Partitions[i].Leader)))
	switch {
	case err != nil:
		return Response{}, err
	case resp.ErrorCode != 0:
		return Response{}, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1: // as when a quota throttles the client
		return Response{}, errors.New("the Fetch response omits the partition")
	}
	raw := &resp.Topics[0].Partitions[0]
	return Response{raw.RecordBatches, raw.AbortedTransactions}, kerr.ErrorForCode(raw.ErrorCode)
}

// Offsets returns a bound of each of the first partitions of a topic, by a method of [kadm.Client], which is repeated as by [Retry].
func Offsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, partitions int32) ([]int64, error) {
	offsets := make([]int64, partitions)
	return offsets, Retry(ctx, func() error {
		listed, err := list(ctx, topic)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
			err = shards.Errs[0].Err
		}
		if err != nil {
			return fmt.Errorf("cannot list offsets: %w", err)
		}
		for p := range partitions {
			o, ok := listed.Lookup(topic, p)
			if !ok {
				o.Err = kerr.UnknownTopicOrPartition
			}
			if o.Err != nil {
				return fmt.Errorf("cannot list the offsets of partition %d: %w", p, o.Err)
			}
			offsets[p] = o.Offset
		}
		return nil
	})
}
