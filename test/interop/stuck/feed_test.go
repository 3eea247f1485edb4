package stuck

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	keyCount = 40
	feedRate = 5 // records a second
	badKey   = "customer-0"
)

var serial atomic.Int64 // makes values unique

func keyOf(n int) string { return fmt.Sprint("customer-", n) }

// good returns a record for the partition that Java's producer would choose.
func (d *deployment) good(key string) *kgo.Record {
	r := &kgo.Record{Topic: d.Topic, Key: []byte(key), Value: fmt.Append(nil, serial.Add(1))}
	r.Partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(d.Topic).Partition(r, int(d.app.partitions)))
	return r
}

func (d *deployment) bad(key string) *kgo.Record {
	r := d.good(key)
	r.Value = append([]byte(member.BadPrefix), r.Value...)
	return r
}

// round returns a record for each key and topic.
func (d *deployment) round() (records []*kgo.Record) {
	for n := range keyCount {
		for _, topic := range d.topics {
			r := d.good(keyOf(n))
			r.Topic = topic
			records = append(records, r)
		}
	}
	return records
}

// innocents returns n records of all keys but the bad one.
func (d *deployment) innocents(n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, d.good(keyOf(1+i%(keyCount-1))))
	}
	return records
}

func (d *deployment) write(records ...*kgo.Record) []*entry {
	d.T.Helper()
	entries, err := d.produce(d.Direct, required, records)
	require.NoError(d.T, err)
	return entries
}

// produce may be called from any goroutine.
func (d *deployment) produce(client *kgo.Client, f fate, records []*kgo.Record) (entries []*entry, err error) {
	d.writing.Lock()
	defer d.writing.Unlock()
	for _, r := range records {
		entries = append(entries, &entry{Record: r, sent: testbed.Now(), fate: f})
	}
	ctx, cancel := context.WithTimeout(d.T.Context(), testbed.Patience)
	defer cancel()
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries = append(d.entries, entries...)
	return entries, nil
}

func (d *deployment) startFeed() {
	var batches [][]*kgo.Record // the rest of a round
	d.stopFeed = d.background.Feed(time.Second, func(context.Context, int) error {
		if len(batches) == 0 {
			batches = slices.Collect(slices.Chunk(d.round(), feedRate))
		}
		_, err := d.produce(d.Direct, required, batches[0])
		batches = batches[1:]
		return err
	})
}

// poison writes a bad record behind so many good ones of its batch. It returns the record, and the first failure as the client prints it.
func (d *deployment) poison(bad *kgo.Record, before int) (*entry, output) {
	d.T.Helper()
	e := d.write(slices.Concat(d.innocents(before), []*kgo.Record{bad}, d.innocents(before/9))...)[before]
	d.await(fmt.Sprint("a pod fails on ", e), func(a *lab.Attempt) { require.NotEmpty(a, d.lines("failed", e.sent)) })
	return e, d.lines("failed", e.sent)[0]
}

// read returns the records of partition 0 of a topic without transactions, from Kafka itself.
func (d *deployment) read(topic string) (records []*kgo.Record) {
	d.T.Helper()
	ctx, cancel := context.WithTimeout(d.T.Context(), testbed.Patience)
	defer cancel()
	ends, err := d.Admin().ListEndOffsets(ctx, topic)
	require.NoError(d.T, err)
	client := d.Producer(kgo.ConsumeTopics(topic))
	defer client.Close()
	for next := int64(0); next < ends[topic][0].Offset; {
		fetches := client.PollFetches(ctx)
		require.NoError(d.T, fetches.Err())
		for r := range fetches.RecordsAll() {
			records = append(records, r)
			next = r.Offset + 1
		}
	}
	return records
}

// readOutput takes each committed output record for a handler call.
func (d *deployment) readOutput() {
	pods.ReadOutput(d.Bed, d.background, outputOf(d.Topic), func(r *kgo.Record, at int64) {
		d.writing.Lock()
		inputs := d.entriesWith(func(e *entry) bool { return "#"+string(e.Value) == string(r.Value) })
		d.writing.Unlock()
		for _, e := range inputs {
			d.add("output", member.Line{Time: at, Event: "record", Topic: e.Topic, Offset: e.Offset, Key: new(string(r.Key))})
		}
	})
}
