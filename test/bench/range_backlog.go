package main

import (
	"context"
	"math"
	"math/rand/v2"
	"sort"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// keyLaw says how often keys come: by Zipf's law, the n-th of them in proportion to n^-exponent.
type keyLaw struct {
	keys     int
	exponent float64
}

// The keys of the backlogs.
var (
	manyKeys   = keyLaw{1_000_000, 0.5} // the most frequent one has 0.05 % of the records
	skewedKeys = keyLaw{10_000, 0.8}    // and here 3.7 %
)

// The bytes of a value, and those of a batch of records, which is not compressed: as a Java producer has it by default.
const (
	backlogValue = 100
	backlogBatch = 16 << 10
)

// upTo returns how much the keys up to each weigh together.
func (l keyLaw) upTo() []float64 {
	out := make([]float64, l.keys)
	var sum float64
	for i := range out {
		sum += math.Pow(float64(i+1), -l.exponent)
		out[i] = sum
	}
	return out
}

// top returns the part of the most frequent key.
func (l keyLaw) top() float64 {
	upTo := l.upTo()
	return upTo[0] / upTo[len(upTo)-1]
}

// draw returns a source of keys, which gives the same ones each time.
func (l keyLaw) draw() func() int {
	dice := rand.New(rand.NewPCG(1, 2))
	upTo := l.upTo()
	return func() int { return sort.SearchFloat64s(upTo, dice.Float64()*upTo[len(upTo)-1]) }
}

// backlog writes so many records to a topic of one partition, in one transaction: a read_committed consumer finds all
// of them at once. They are the same each time.
func backlog(ctx context.Context, addr, topic string, law keyLaw, records int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.TransactionalID(topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(backlogBatch), kgo.ProducerLinger(5*time.Millisecond),
		kgo.MaxBufferedRecords(records))
	if err != nil {
		return err
	}
	defer client.Close()
	nextKey := law.draw()
	value := make([]byte, backlogValue)
	batch := make([]*kgo.Record, records)
	for i := range batch {
		batch[i] = &kgo.Record{Key: []byte(keyName(nextKey())), Value: value}
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, batch...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

// reading counts the bytes that clients fetch.
type reading struct{ bytes atomic.Int64 }

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *reading) OnBrokerRead(_ kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Fetch) || key == int16(kmsg.ShareFetch) {
		r.bytes.Add(int64(n))
	}
}
