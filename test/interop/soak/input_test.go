package soak

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	narrowTopic  = "narrow" // retention moves its log start
	abortedTopic = "aborted"
	wideTopic    = "wide"
	growingTopic = "growing"
	addedTopic   = "added" // groups subscribe to it later
	outputTopic  = "output"
	view         = growingTopic + ".x2"

	keys          = 16 // of each partition
	recordsAtOnce = 3  // in each topic
	feedInterval  = 1500 * time.Millisecond
	// retained is the number of records that retention keeps before the first one that a group may still need.
	retained = 100
)

var initialPartitions = map[string]int32{narrowTopic: 1, abortedTopic: 2, wideTopic: 12, growingTopic: 2, addedTopic: 1}

type partition struct {
	topic  string
	number int32
}

// key names the real partition, which lanes and views hide.
func (p partition) key(n int) string { return fmt.Sprintf("%s-%d-%d", p.topic, p.number, n%keys) }

func partitionOf(key string) partition {
	parts := strings.Split(key, "-")
	number, _ := strconv.Atoi(parts[1])
	return partition{parts[0], int32(number)}
}

type record struct {
	key    string
	offset int64
}

// input is the topics' committed records, as a reader at Kafka has got them. Each has a unique value.
type input struct {
	mu         sync.Mutex
	partitions map[string]int32
	written    map[partition]int // aborted ones too
	acked      []string          // the values of committed records
	logs       map[partition][]record
	byValue    map[string]record
}

func newInput(bed *testbed.Bed) *input {
	for topic, n := range initialPartitions {
		bed.CreateTopic(topic, testbed.Topic{Partitions: n})
	}
	return &input{partitions: maps.Clone(initialPartitions), written: map[partition]int{}, logs: map[partition][]record{}, byValue: map[string]record{}}
}

// startFeed writes to all topics until stop is called. It aborts every fifth transaction.
func (in *input) startFeed(bed *testbed.Bed, background *testbed.Background) (stop func()) {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMaxAge(metadataAge)}
	plain := bed.Producer(options...)
	stopPlain := background.Feed(feedInterval, func(ctx context.Context, round int) error {
		for _, result := range plain.ProduceSync(ctx, in.next(round, narrowTopic, wideTopic, growingTopic, addedTopic)...) {
			if result.Err == nil { // A new partition may be unknown yet.
				in.acknowledge(result.Record)
			}
		}
		return nil
	})
	stopTransactions := background.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			client := bed.Producer(append(slices.Clone(options), kgo.TransactionalID("feed"))...)
			for round := 0; await.Sleep(ctx, feedInterval); round++ {
				if in.transact(bed.T.Context(), client, round) != nil {
					break
				}
			}
			client.Close()
		}
	})
	return func() {
		stopPlain()
		stopTransactions()
	}
}

func (in *input) transact(ctx context.Context, client *kgo.Client, round int) error {
	ctx, cancel := context.WithTimeout(ctx, testbed.Patience)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	records := in.next(round, abortedTopic)
	commit := client.ProduceSync(ctx, records...).FirstErr() == nil && round%5 != 4
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	if err == nil && commit {
		in.acknowledge(records...)
	}
	return err
}

// next returns records for one partition of each topic.
func (in *input) next(round int, topics ...string) (records []*kgo.Record) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, topic := range topics {
		p := partition{topic, int32(round) % in.partitions[topic]}
		if topic == wideTopic { // Half of it goes to partition 0, or a parked key there would wait minutes for a record.
			p.number = int32(round%2*(round/2)) % in.partitions[topic]
		}
		for range recordsAtOnce {
			n := in.written[p]
			in.written[p]++
			records = append(records, &kgo.Record{
				Topic: topic, Partition: p.number, Key: []byte(p.key(n)), Value: fmt.Append(nil, p.key(n), "/", n), Headers: headersOf(p.key(n)),
			})
		}
	}
	return records
}

func (in *input) acknowledge(records ...*kgo.Record) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, r := range records {
		in.acked = append(in.acked, string(r.Value))
	}
}

func (in *input) add(r *kgo.Record) {
	in.mu.Lock()
	defer in.mu.Unlock()
	p, read := partition{r.Topic, r.Partition}, record{string(r.Key), r.Offset}
	in.logs[p] = append(in.logs[p], read)
	in.byValue[string(r.Value)] = read
}

// offsetOf returns -1 unless a committed record has the value.
func (in *input) offsetOf(value string) int64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	if r, ok := in.byValue[value]; ok {
		return r.offset
	}
	return -1
}

func (in *input) logsOf(topics ...string) map[partition][]record {
	in.mu.Lock()
	defer in.mu.Unlock()
	logs := maps.Clone(in.logs)
	maps.DeleteFunc(logs, func(p partition, _ []record) bool { return !slices.Contains(topics, p.topic) })
	return logs
}

// awaitRead waits until the reader has caught up with the stopped feed.
func (in *input) awaitRead(bed *testbed.Bed) {
	bed.Await("the input is read", func(c *assert.CollectT) {
		for _, value := range in.acked {
			require.NotEqual(c, int64(-1), in.offsetOf(value), value)
		}
	})
}

func (r *run) newReader() *kgo.Client {
	topics := append(slices.Collect(maps.Keys(initialPartitions)), outputTopic)
	return r.Producer(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMaxAge(metadataAge))
}

// read follows the input, and the output of the exactly-once group.
func (r *run) read(ctx context.Context, client *kgo.Client) {
	copier := r.groups[slices.IndexFunc(r.groups, func(g *group) bool { return g.exactlyOnce() })]
	for await.Sleep(ctx, interval) {
		for read := range client.PollFetches(ctx).RecordsAll() {
			if read.Topic == outputTopic {
				copier.history.addOutput(string(read.Key), string(read.Value[1:]))
			} else {
				r.input.add(read)
			}
		}
	}
}

// changeTopics grows one topic and cuts another, in turns. Kafka may refuse either during a fault.
func (r *run) changeTopics(ctx context.Context, pause time.Duration) {
	for round := 0; await.Sleep(ctx, pause); round++ {
		if round%2 == 0 {
			r.grow(ctx, initialPartitions[growingTopic]+int32(round/2+1))
		} else {
			r.deleteOldRecords(ctx)
		}
	}
}

func (r *run) grow(ctx context.Context, partitions int32) {
	grown, err := r.Admin().UpdatePartitions(ctx, int(partitions), growingTopic)
	if err != nil || grown.Error() != nil {
		return
	}
	r.announce("%s has %d partitions", growingTopic, partitions)
	r.input.mu.Lock()
	defer r.input.mu.Unlock()
	r.input.partitions[growingTopic] = partitions
}

func (r *run) deleteOldRecords(ctx context.Context) {
	r.replicas.Lock()
	defer r.replicas.Unlock()
	p := partition{topic: narrowTopic}
	log := r.input.logsOf(p.topic)[p]
	needed := len(log)
	for _, g := range r.groups {
		if g.topic == p.topic {
			needed = min(needed, g.history.handledPrefix(log))
		}
	}
	if needed <= retained {
		return
	}
	var offsets kadm.Offsets
	offsets.AddOffset(p.topic, p.number, log[needed-retained].offset, -1)
	if deleted, err := r.Admin().DeleteRecords(ctx, offsets); err == nil && deleted.Error() == nil {
		r.announce("%s starts at offset %d", p.topic, log[needed-retained].offset)
	}
}
