package suite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// codecs are those of Kafka.
var codecs = []struct {
	name  string
	codec kgo.CompressionCodec
}{
	{"none", kgo.NoCompression()},
	{"gzip", kgo.GzipCompression()},
	{"snappy", kgo.SnappyCompression()},
	{"lz4", kgo.Lz4Compression()},
	{"zstd", kgo.ZstdCompression()},
}

const (
	skewedKeys    = 200
	sparseRounds  = 500 // batches in a row of one key: nothing for all other virtual partitions
	inTransaction = 5   // every so many rounds are a transaction; every third transaction is aborted
)

// A viewFeeder produces to the topic behind a view, as a producer does that knows nothing of views: skewed keys and none, with all codecs
// in turn, and transactions, some aborted.
type viewFeeder struct {
	pace
	topic   string
	clients []*kgo.Client // by codec
	tx      *kgo.Client
	plain   []bool     // by codec: the members cannot decompress it
	even    []string   // a key for each virtual partition
	rand    *rand.Rand // seeded
	rounds  int

	mu    sync.Mutex
	err   error // The first failure.
	acked int   // records outside of transactions
}

// newViewFeeder makes a producer for a topic whose view has so many virtual partitions. Members lack some codecs.
func newViewFeeder(bootstrap, topic string, size int32, lacks []string) (*viewFeeder, error) {
	f := &viewFeeder{topic: topic, rand: rand.New(rand.NewPCG(1, 2))}
	with := func(opts ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(append([]kgo.Opt{
			kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
			kgo.ClientID("feeder-" + topic),
			kgo.ProducerLinger(5 * time.Millisecond),
			kgo.ProducerBatchMaxBytes(8 << 10),
			kgo.MetadataMinAge(100 * time.Millisecond),
			kgo.UnknownTopicRetries(-1), // On a busy machine a new topic takes its time to be known everywhere.
			kgo.MaxBufferedRecords(100_000),
		}, opts...)...)
	}
	for _, c := range codecs {
		client, err := with(kgo.ProducerBatchCompression(c.codec))
		if err != nil {
			f.close()
			return nil, err
		}
		f.clients, f.plain = append(f.clients, client), append(f.plain, slices.Contains(lacks, c.name))
	}
	var err error
	if f.tx, err = with(kgo.TransactionalID(topic), kgo.ProducerBatchCompression(kgo.GzipCompression()),
		// Kafka refuses a transaction for as long as it writes the end of the one before.
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond })); err != nil {
		f.close()
		return nil, err
	}
	f.even = evenKeys(size)
	return f, nil
}

// evenKeys returns one key for each virtual partition.
func evenKeys(size int32) []string {
	keyed := kgo.StickyKeyPartitioner(nil).ForTopic("")
	out := make([]string, size)
	for n, left := 0, size; left > 0; n++ {
		key := fmt.Sprintf("even-%d", n)
		if v := keyed.Partition(&kgo.Record{Key: []byte(key)}, int(size)); out[v] == "" {
			out[v] = key
			left--
		}
	}
	return out
}

// feed produces n rounds and does not wait for them, but for transactions.
func (f *viewFeeder) feed(n int) {
	for range n {
		f.rounds++
		codec := f.rounds % len(codecs)
		records := f.skewed(codec)
		if f.rounds%inTransaction == 0 {
			f.transact(records, f.rounds%(3*inTransaction) != 0)
		} else {
			f.produce(codec, records...)
		}
		if f.rounds%4 == 0 {
			f.evenly(codec)
		}
	}
}

// skewed are ten records: half of all have one of a few keys; some have none, and some an empty one, which is another thing.
func (f *viewFeeder) skewed(codec int) (out []*kgo.Record) {
	for range 10 {
		r := &kgo.Record{Topic: f.topic, Value: f.value(codec)}
		switch x := f.rand.Float64(); f.rand.IntN(20) {
		case 0, 1:
		case 2:
			r.Key = []byte{}
		default:
			r.Key = fmt.Appendf(nil, "key-%d", int(x*x*x*skewedKeys))
		}
		out = append(out, r)
	}
	return out
}

// evenly produces a record for each virtual partition.
func (f *viewFeeder) evenly(codec int) {
	for _, key := range f.even {
		f.produce(codec, &kgo.Record{Topic: f.topic, Key: []byte(key), Value: f.value(codec)})
	}
}

// sparse produces many batches of a single key.
func (f *viewFeeder) sparse() {
	for range sparseRounds {
		f.rounds++
		codec := f.rounds % len(codecs)
		for range 8 {
			f.produce(codec, &kgo.Record{Topic: f.topic, Key: []byte(f.even[0]), Value: f.value(codec)})
		}
	}
}

// value is a kilobyte: sometimes text that no codec makes much smaller, and otherwise one that all do, so that the daemon has
// to compress again what it divides.
func (f *viewFeeder) value(codec int) []byte {
	if f.rounds%2 == 0 && !f.plain[codec] {
		return []byte(strings.Repeat("a", 1000))
	}
	out := make([]byte, 1000)
	for i := range out {
		out[i] = byte('a' + f.rand.IntN(26))
	}
	return out
}

func (f *viewFeeder) produce(codec int, records ...*kgo.Record) {
	for _, r := range records {
		f.clients[codec].Produce(context.Background(), r, func(_ *kgo.Record, err error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if err == nil {
				f.acked++
			} else if f.err == nil {
				f.err = fmt.Errorf("produce: %w", err)
			}
		})
	}
}

// transact produces records in a transaction and ends it. One that cannot be committed is aborted: what became of it, the log says.
func (f *viewFeeder) transact(records []*kgo.Record, commit bool) {
	ctx := context.Background()
	err := f.tx.BeginTransaction()
	if err == nil {
		produced := f.tx.ProduceSync(ctx, records...).FirstErr()
		err = f.tx.EndTransaction(ctx, kgo.TransactionEndTry(commit && produced == nil))
		if err != nil {
			err = f.tx.EndTransaction(ctx, kgo.TryAbort)
		}
	}
	if err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.err = errors.Join(f.err, fmt.Errorf("transaction: %w", err))
	}
}

// flush waits until what was produced is acknowledged.
func (f *viewFeeder) flush(ctx context.Context) error {
	for _, c := range f.clients {
		if err := c.Flush(ctx); err != nil {
			return fmt.Errorf("produce: %w", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// run goes on producing in the background until halt.
func (f *viewFeeder) run() { f.begin(func() { f.feed(1) }) }

// halt ends run and waits until all is acknowledged.
func (f *viewFeeder) halt(ctx context.Context) error {
	f.end()
	return f.flush(ctx)
}

// lost is an error when the logs have not exactly the records that were acknowledged outside of transactions.
func (f *viewFeeder) lost(logs [][]*kgo.Record) error {
	n := 0
	for _, log := range logs {
		for _, r := range log {
			if !r.Attrs.IsTransactional() {
				n++
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if n != f.acked {
		return fmt.Errorf("the topic has %d records outside of transactions, %d were acknowledged", n, f.acked)
	}
	return nil
}

func (f *viewFeeder) close() {
	f.end()
	for _, c := range append(f.clients, f.tx) {
		if c != nil {
			c.Close()
		}
	}
}
