package suite

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// Partitions is how many partitions the topics of the suite have.
	Partitions = 6
	prefill    = 1000 // Records by partition before the members start.
	keys       = 16   // How many keys each partition has, but in range groups; one record in 50 has none.
	burst      = 5    // Records by partition and tick.
	tick       = 50 * time.Millisecond
)

// A feeder produces to one topic, through the target as the consumers do.
type feeder struct {
	client     *kgo.Client
	topic      string
	partitions int32
	keys       int64 // How many keys each partition has.
	burst      int64 // Records by partition and tick.
	n          int64 // Records produced to each partition.

	mu  sync.Mutex
	err error // The first failure.
	pace
}

// A pace does something in the background at every tick.
type pace struct {
	stop context.CancelFunc
	done chan struct{}
}

func (p *pace) begin(f func()) {
	ctx, stop := context.WithCancel(context.Background())
	p.stop, p.done = stop, make(chan struct{})
	go func() {
		defer close(p.done)
		t := time.NewTicker(tick)
		defer t.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-t.C:
				f()
			}
		}
	}()
}

// end returns once it is no longer done.
func (p *pace) end() {
	if p.stop != nil {
		p.stop()
		<-p.done
		p.stop = nil
	}
}

func newFeeder(t Target, topic string) (*feeder, error) {
	through, _ := reach(t)
	client, err := kgo.NewClient(append(through,
		kgo.ClientID("feeder-"+topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(5*time.Millisecond),
		// Some clients need further packages for any compression.
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100*time.Millisecond),
		// On a busy machine a new topic takes its time to be known everywhere.
		kgo.UnknownTopicRetries(-1),
		kgo.MaxBufferedRecords(100_000),
	)...)
	if err != nil {
		return nil, err
	}
	return &feeder{client: client, topic: topic, partitions: Partitions, keys: keys, burst: burst}, nil
}

// feed produces n records to every partition and does not wait for them.
func (f *feeder) feed(n int64) {
	for range n {
		for p := range f.partitions {
			r := &kgo.Record{Topic: f.topic, Partition: p, Key: f.key(p, f.n), Value: strconv.AppendInt(nil, f.n, 10)}
			f.client.Produce(context.Background(), r, func(_ *kgo.Record, err error) {
				if err != nil {
					f.mu.Lock()
					defer f.mu.Unlock()
					if f.err == nil {
						f.err = fmt.Errorf("produce: %w", err)
					}
				}
			})
		}
		f.n++
	}
}

// flush waits until what was produced is acknowledged.
func (f *feeder) flush(ctx context.Context) error {
	if err := f.client.Flush(ctx); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// run goes on producing in the background until halt.
func (f *feeder) run() { f.begin(func() { f.feed(f.burst) }) }

// halt ends run and waits until all is acknowledged.
func (f *feeder) halt(ctx context.Context) error {
	f.end()
	return f.flush(ctx)
}

func (f *feeder) close() {
	f.end()
	f.client.Close()
}

// key is the key of the nth record of a partition, nil for one in 50. A key is
// in one partition only, as with every keyed topic.
func (f *feeder) key(partition int32, n int64) []byte {
	if keylessPartition(n) == partition {
		return nil
	}
	return fmt.Appendf(nil, "k%d-%d", partition, n%f.keys)
}

// keylessPartition is the partition whose record at an offset has no key, if the topic has that partition.
func keylessPartition(offset int64) int32 { return int32(49 - offset%50) }

// partitionOf is the real partition of a record of a feeder; -1 if no feeder writes such a key.
func partitionOf(key *string, offset int64) (partition int32) {
	if key == nil {
		return keylessPartition(offset)
	}
	if _, err := fmt.Sscanf(*key, "k%d-", &partition); err != nil {
		return -1
	}
	return partition
}

// content is the key of each record by partition and offset, nil for none.
func (f *feeder) content() map[int32][]*string {
	out := map[int32][]*string{}
	for p := range f.partitions {
		for n := range f.n {
			var text *string
			if k := f.key(p, n); k != nil {
				s := string(k)
				text = &s
			}
			out[p] = append(out[p], text)
		}
	}
	return out
}

// counts is how many records of each key there are.
func (f *feeder) counts() map[string]int64 {
	out := map[string]int64{}
	for n := range f.n {
		for p := range f.partitions {
			if k := f.key(p, n); k != nil {
				out[string(k)]++
			}
		}
	}
	return out
}
