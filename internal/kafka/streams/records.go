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

	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// fetchBytes is how much is read at a time.
const fetchBytes = 4 << 20

// copy copies the records of a topic, those of each key in order. Each goes to the partition that the task with its key reads.
func (t *Topic) copy(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	starts, err := listed(admin.ListStartOffsets(ctx, t.Name))
	if err != nil {
		return err
	}
	// Behind the last stable offset are records whose transaction may still be aborted.
	stable, err := listed(admin.ListCommittedOffsets(ctx, t.Name))
	if err != nil {
		return err
	}
	ends, err := listed(admin.ListEndOffsets(ctx, t.Name))
	if err != nil {
		return err
	}
	producer, err := kgo.NewClient(append(client.Opts(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The clients would wait for ever for a Kafka that is away.
	idle := time.AfterFunc(patience, func() { fail(fmt.Errorf("no record could be read or written for %v", patience)) })
	defer idle.Stop()
	c := copier{t, client, producer, fail, func() { idle.Reset(patience) }}
	for p := range t.before {
		end, _ := ends.Lookup(t.Name, p)
		if s, _ := stable.Lookup(t.Name, p); s.Offset < end.Offset {
			return errors.New("a transaction in it has not ended: let it end first")
		}
		start, _ := starts.Lookup(t.Name, p)
		if err := c.partition(ctx, p, max(start.Offset, t.from[p]), end.Offset); err != nil {
			return err
		}
	}
	err = producer.Flush(ctx)
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func listed(offsets kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	if err == nil {
		err = offsets.Error()
	}
	return offsets, err
}

// A copier copies the partitions of a topic, one after the other.
type copier struct {
	*Topic
	client, producer *kgo.Client
	fail             context.CancelCauseFunc
	alive            func() // is called whenever something goes on
}

// partition copies one partition with plain fetches: a consumer would not report the empty batches that compaction can leave at
// the end of a log.
func (c *copier) partition(ctx context.Context, p int32, from, end int64) error {
	for from < end {
		records, next, err := fetch(ctx, c.client, c.Name, p, from)
		switch {
		case err != nil:
			return err
		case next <= from:
			return fmt.Errorf("partition %d cannot be read from %d on", p, from)
		}
		from = next
		c.alive()
		for _, r := range records {
			key, err := taskKey(r, c.windowed)
			if err != nil {
				return err
			}
			if key != nil && view.Sub(key, 0, 1, c.before) != p {
				return fmt.Errorf("the record %d of partition %d would be in another one if producers partitioned as they do by default", r.Offset, p)
			}
			copied := &kgo.Record{Topic: c.Copy, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
			copied.Partition = view.Sub(key, r.Offset, 1, c.Partitions)
			c.producer.Produce(ctx, copied, func(_ *kgo.Record, err error) {
				if err != nil {
					c.fail(fmt.Errorf("%s: %w", c.Copy, err))
					return
				}
				c.alive()
			})
			c.Records++
		}
	}
	return nil
}

// retryPause is how long a read waits for a partition whose leader moves.
const retryPause = 200 * time.Millisecond

// fetch reads records from an offset on, and returns where to go on. It waits for a broker that is away as long as the context permits.
func fetch(ctx context.Context, client *kgo.Client, topic string, partition int32, from int64) ([]*kgo.Record, int64, error) {
	for {
		answer, err := ask(ctx, client, topic, partition, from)
		if err == nil {
			read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
				Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: topic, Partition: partition,
			}, answer, kgo.DefaultDecompressor(), nil)
			if !kerr.IsRetriable(read.Err) {
				return read.Records, next, read.Err
			}
			err = read.Err
		}
		if k, ok := errors.AsType[*kerr.Error](err); ok && !k.Retriable {
			return nil, from, k
		}
		timer := time.NewTimer(retryPause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, from, context.Cause(ctx)
		}
	}
}

func ask(ctx context.Context, client *kgo.Client, topic string, partition int32, from int64) (*kmsg.FetchResponseTopicPartition, error) {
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
	req.MaxBytes, req.MinBytes, req.MaxWaitMillis, req.SessionEpoch, req.IsolationLevel = fetchBytes, 1, 1000, -1, 1 // read_committed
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
