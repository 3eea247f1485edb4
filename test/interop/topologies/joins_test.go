package topologies

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A joinTable is an input of Joins.java.
type joinTable struct {
	partitions        int
	librdkafka, whole bool
	enveloped         bool // its keys have the envelope of Kafka Connect
}

type joinRun struct {
	*pair
	protocol, guarantee string
	orders, customers   joinTable
	settings            map[string]any
	flags               []string
	suppressed          bool // the orders wait for the next round
	unjoined            bool // the release reads only the orders
	killed              [2]scale.Phase
}

// Foreign-key joins are scaled twice while both tables change, each time with a killed command, and first beside a second instance with
// standbys. They go on from that instance's old disk, and then move back to one task for each partition.
func TestForeignKeyJoins(t *testing.T) {
	host := startHost(t)
	for name, r := range map[string]*joinRun{
		"unequal": {
			protocol: "streams", guarantee: "exactly_once_v2", orders: joinTable{partitions: 2, librdkafka: true}, customers: joinTable{partitions: 1},
			settings: map[string]any{"producer.compression.type": "lz4", "dsl.store.format": "headers"}, killed: [2]scale.Phase{scale.Cut, scale.Warming},
		},
		"single": {
			protocol: "classic", guarantee: "exactly_once_v2", orders: joinTable{partitions: 1}, customers: joinTable{partitions: 1},
			flags: []string{"--accept-unordered"}, killed: [2]scale.Phase{scale.Copying, scale.Copied},
		},
		"partitioners": {
			protocol: "classic", guarantee: "at_least_once", orders: joinTable{partitions: 2, librdkafka: true}, customers: joinTable{partitions: 3, librdkafka: true},
			settings: map[string]any{"producer.compression.type": "zstd"}, killed: [2]scale.Phase{scale.Draining, scale.Shown},
		},
		"whole-customers": {
			protocol: "streams", guarantee: "exactly_once_v2", orders: joinTable{partitions: 1}, customers: joinTable{partitions: 2, whole: true},
			settings: map[string]any{"producer.compression.type": "gzip"}, flags: []string{"--store=customers=keep"}, killed: [2]scale.Phase{scale.Copied, scale.Cut},
		},
		"whole-orders": {
			protocol: "streams", guarantee: "at_least_once", orders: joinTable{partitions: 2, whole: true}, customers: joinTable{partitions: 1},
			flags: []string{"--store=orders=keep"}, killed: [2]scale.Phase{scale.Shown, scale.Draining},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := setup{protocol: r.protocol, guarantee: r.guarantee, encoding: "string", stores: "RocksDB", standbys: 1, cached: r.protocol == "classic"}
			r.pair = newPair(t, host, "joins-"+name, config, r)
			r.play()
		})
	}
}

// Partitioners must find the tasks after a reset, and orders that wait in suppress() must get their responses after a move.
func TestForeignKeyJoinsLater(t *testing.T) {
	host := startHost(t)
	single, byCRC := joinTable{partitions: 1}, joinTable{partitions: 2, librdkafka: true}
	chained := "--store=KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-0000000041=subscriptions" // the reset deletes its customers
	for name, r := range map[string]*joinRun{
		"suppressed":    {protocol: "streams", orders: single, customers: single, suppressed: true},
		"reset-streams": {protocol: "streams", orders: byCRC, customers: byCRC, flags: []string{chained}},
		"reset-classic": {protocol: "classic", orders: byCRC, customers: byCRC, flags: []string{chained}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r.pair = newPair(t, host, "joins-"+name, setup{protocol: r.protocol, guarantee: "at_least_once", encoding: "string", stores: "InMemory"}, r)
			scales := func(factor int) {
				require.Empty(t, r.streamsScale(r.subject.id, factor, r.flags...))
				r.expectTasks(factor)
				r.resume(fmt.Sprint("at factor ", factor))
			}
			r.prepare()
			r.begin()
			scales(2)
			if !r.suppressed {
				r.reset()
				scales(4)
			}
			r.moveBack()
			r.resume("after the move")
			r.finish()
		})
	}
}

// prepare completes the flags, and creates the inputs.
func (r *joinRun) prepare() {
	r.flags = append(r.flags, "--assume-earliest", "--assume-no-stream-partitioner")
	if !r.orders.whole { // the results have the timestamps of both tables
		r.flags = append(r.flags, "--store=buyers=key-value")
	}
	for name, table := range r.tables() {
		r.CreateTopic(r.topicOf(name), testbed.Topic{Partitions: int32(table.partitions)})
	}
}

func (r *joinRun) play() {
	r.prepare()
	maps.Copy(r.subject.settings, r.settings)
	r.subject.settings["num.standby.replicas"] = 1
	r.begin()

	second := *r.subject
	second.id += "-second"
	second.settings = maps.Clone(second.settings)
	second.replaceDisk()
	second.start(r.topology())
	r.T.Cleanup(second.stop)
	r.scaleTo(2, r.killed[0])
	second.stop()
	r.resume("at factor 2")
	r.scaleTo(4, r.killed[1])
	r.resume("at factor 4")

	r.subject.settings["state.dir"] = second.settings["state.dir"]
	r.restartWithBacklog(7)
	r.compare("with an old disk")
	r.moveBack()
	r.resume("after the move")
	r.finish()
}

func (r *joinRun) tables() map[string]joinTable {
	return map[string]joinTable{"orders": r.orders, "customers": r.customers}
}

func (r *joinRun) topicOf(table string) string { return r.inputPrefix() + "-" + table }

func (r *joinRun) expectTasks(factor int) {
	r.tasks = tasks{}
	for name, table := range r.tables() {
		r.tasks[r.topicOf(name)] = table.partitions
		if !table.whole {
			r.tasks[r.topicOf(name)] *= factor
		}
	}
}

// scaleTo writes for as long as the commands run, so that subscriptions and responses are under way at the cutover.
func (r *joinRun) scaleTo(factor int, killed scale.Phase) {
	traffic, stop := context.WithCancel(r.T.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for traffic.Err() == nil {
			for batch := range slices.Chunk(r.nextRounds(1), 8) {
				if err := r.producer.ProduceSync(r.T.Context(), batch...).FirstErr(); err != nil {
					r.T.Error(err)
					return
				}
				time.Sleep(testbed.Interval)
			}
		}
	})
	r.killScaling(killed, r.subject.id, factor, r.flags...)
	require.Empty(r.T, r.streamsScale(r.subject.id, factor, r.flags...))
	r.expectTasks(factor)
}

func (r *joinRun) moveBack() {
	r.subject.stop()
	if !r.orders.whole {
		out, err := r.Try("streams", "export", r.subject.id, "--to", r.Kafka.Bootstrap())
		require.Error(r.T, err)
		require.Contains(r.T, out, "streams undo")
	}
	id := r.prefix + "moved"
	r.Must("views", "move", "--streams", "--group", r.subject.id, "--to", r.topicOf("orders"), "--to", r.topicOf("customers"), "--application-id", id)
	r.subject.id, r.subject.settings["application.id"] = id, id
	r.expectTasks(1)
}

// roundRecords adds rows, and changes some of a half or a third of their number. A row changes at most once, so that no later record
// makes up for a lost response.
func (r *joinRun) roundRecords() (records []*kgo.Record) {
	put := func(name string, row, value int, deleted bool) {
		table, key := r.tables()[name], fmt.Appendf(nil, "%s-%d", name, row)
		if table.enveloped {
			key = fmt.Appendf(nil, `{"schema":{"type":"string"},"payload":%q}`, key)
		}
		record := &kgo.Record{
			Topic: r.topicOf(name), Partition: setup{partitions: table.partitions}.partition(key, table.librdkafka), Key: key,
			Timestamp: r.epoch.Add(time.Duration(r.round)*time.Second + time.Duration(len(records))*time.Millisecond),
		}
		if !deleted {
			record.Value = binary.BigEndian.AppendUint64(nil, uint64(value))
		}
		records = append(records, record)
	}
	for i := range inputKeys {
		n := r.round*inputKeys + i + 1
		put("customers", n, n, false)
		put("orders", n, []int{n, n / 2, n / 5, 2 * n, -1}[n%5], false) // customers that are new, old, still to come, or none
		if n%4 == 0 {
			put("customers", n/2, n, n%28 == 0 && r.deletable(n/2))
		}
		if n%6 == 0 {
			put("orders", n/3, n, n%42 == 0)
		}
	}
	return records
}

// deletable reports whether the deletion of a customer has a certain result. A cache forwards nothing for a row that is added and deleted
// between two flushes, so an order that was joined in between keeps the customer, also on plain Kafka.
func (r *joinRun) deletable(customer int) bool {
	return !r.config.cached || customer <= r.compared*inputKeys
}

func (r *joinRun) topology() any {
	return map[string]bool{"Partitioners": r.customers.librdkafka, "Suppressed": r.suppressed, "Unjoined": r.unjoined}
}

func (*joinRun) stoppedRecords() []*kgo.Record { return nil }

// answer knows that no store has windows, and that the orders have the keys of the serde.
func (r *joinRun) answer(line string) string {
	if _, rest, asks := strings.Cut(line, "the records of the new store "); asks {
		return "--store=" + strings.Fields(rest)[0] + "=key-value"
	}
	resize := "--input=" + r.topicOf("orders") + "=resize"
	return flagIf(offers(line, resize), resize)
}

func (*joinRun) declaration(string) string { return "" }
