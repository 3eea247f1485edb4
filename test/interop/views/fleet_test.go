package views

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Three brokers in three racks, and a daemon in each. Every partition has a replica in each rack, and its leader in one of them.
func TestNoRecordCrossesRacks(t *testing.T) {
	t.Parallel()
	const (
		served    = "coordinatord_view_served_bytes_total"
		sameRack  = `coordinatord_kafka_fetched_bytes_total{rack="same"}`
		otherRack = `coordinatord_kafka_fetched_bytes_total{rack="other"}`
	)
	racks := []string{"a", "b", "c"}
	own := testbed.StartKafka(t, realkafka.Options{Brokers: 3, Racks: racks, Heap: "512m"})
	r := startRig(t, setup{factor: 4, partitions: 3, kafka: own, racks: []string{"b", "c", "a"}}) // not in the brokers' order
	daemons := map[string]*lab.Node{"b": r.Daemons.Nodes[0], "c": r.Daemons.Nodes[1], "a": r.Daemons.Nodes[2]}
	r.Await("each broker is advertised in its rack", func(c *assert.CollectT) {
		for i, rack := range racks {
			n, err := r.Daemons.Advertised(t.Context(), int32(i+1))
			require.NoError(c, err)
			require.Equal(c, daemons[rack].ID, n.ID)
		}
	})
	metric := func(rack, name string) float64 {
		value, err := daemons[rack].Metric(t.Context(), name)
		require.NoError(t, err)
		return value
	}

	// Each consumer returns a function that waits for records, and one that ends it.
	process := func(rd *reader) (func([]*kgo.Record), func()) {
		return func(records []*kgo.Record) { r.awaitRecords(records, rd) }, rd.process.Kill
	}
	consumers := map[string]func() (func([]*kgo.Record), func()){
		"a": func() (func([]*kgo.Record), func()) { return process(r.java(make([]int64, r.size), "client.rack=a")) },
		"b": func() (func([]*kgo.Record), func()) { return process(r.kcat("-o", "beginning", "-X", "client.rack=b")) },
		"c": func() (func([]*kgo.Record), func()) {
			client := testbed.NewClient(t, r.Daemons.Bootstrap(), kgo.ConsumeTopics(r.view), kgo.Rack("c"))
			var keys []string
			return func(records []*kgo.Record) {
				ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
				defer cancel()
				for len(without(keysOf(records), keys)) > 0 {
					fetches := client.PollFetches(ctx)
					require.NoError(t, fetches.Err())
					keys = append(keys, keysOf(fetches.Records())...)
				}
			}, client.Close
		},
	}
	records := r.write(3000, 1000)
	// kcat comes last. It has no fetch session, so nothing shows when its waiting fetches have ended, and new records would answer them.
	for _, rack := range []string{"a", "c", "b"} {
		before := map[string]float64{}
		for _, other := range racks {
			before[other] = metric(other, served)
		}
		await, stop := consumers[rack]()
		await(records)
		for range 5 { // at the end of the log
			records = append(records, r.write(30, 1000)...)
			await(records)
		}
		stop()
		t.Logf("rack %s: its daemon has read %.0f bytes there and %.0f elsewhere, and served %.0f",
			rack, metric(rack, sameRack), metric(rack, otherRack), metric(rack, served))
		assert.GreaterOrEqual(t, metric(rack, sameRack), float64(len(records)*1000))
		for _, other := range racks {
			if other != rack {
				assert.InDelta(t, before[other], metric(other, served), 0, "the daemon in rack %s serves the consumer in rack %s", other, rack)
			}
			assert.Zero(t, metric(other, otherRack), "the daemon in rack %s reads in another rack", other)
		}
		r.Await("the consumer's fetches have ended", func(c *assert.CollectT) {
			open, err := daemons[rack].Metric(t.Context(), "coordinatord_fetch_sessions")
			require.NoError(c, err)
			require.Zero(c, open)
		})
	}
}

// Consumers of two factors at both isolation levels leave room for other clients under a limit far below the number of partitions.
func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	const partitions, limit = 150, 40
	own := testbed.StartKafka(t, realkafka.Options{Properties: map[string]string{"max.connections.per.ip": strconv.Itoa(limit)}})
	r := startRig(t, setup{factor: 2, partitions: partitions, kafka: own})
	wider := *r
	wider.view = r.Topic + ".x3"
	r.views("create", wider.view, "--of", r.Topic, "--factor", "3")
	records := r.write(2000, 100)
	var readers []*reader
	for _, of := range []*rig{r, &wider} {
		for _, level := range []string{"read_committed", "read_uncommitted"} {
			readers = append(readers, of.kcat("-o", "beginning", "-X", "isolation.level="+level))
		}
	}
	r.awaitRecords(records, readers...)

	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	for i := range 3 {
		producer := testbed.NewClient(t, r.Daemons.Bootstrap())
		record := &kgo.Record{Topic: r.Topic, Key: fmt.Append(nil, "through the daemon ", i)}
		require.NoError(t, producer.ProduceSync(ctx, record).FirstErr())
		producer.Close()
		r.awaitRecords([]*kgo.Record{record}, readers...)
	}
}
