package topologies

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// An example is an application of Examples.java, and what its operator knows of it.
type example struct {
	name         string
	inputs       []string
	events       func(round int) []event
	librdkafka   bool     // the partitioner of its producers
	needsStreams bool     // the classic protocol cannot separate its parts
	truths       []string // the flags that the operator adds if a refusal offers them
	ownKeys      []string // the stores for which StoreKeys.java knows the record keys
	whole        []string // the ends of the names of the topics that keep their tasks. All others get the factor
}

var examples = []example{
	{
		name: "spans", inputs: []string{"spans"}, events: spans, ownKeys: []string{"spans", "deadlines"},
		truths: []string{"--store=spans=program", "--store=deadlines=program"},
	},
	{
		name: "sessions", inputs: []string{"clicks"}, events: clicks, librdkafka: true,
		truths: []string{"--store=visits=session", "--store=open-visits-store=session"},
	},
	{
		name: "change-data", inputs: []string{"orders", "customers"}, events: rowChanges,
		truths: []string{
			"--store=orders=key-value", "--store=customers=key-value", "--store=invoices=key-value", "--store=revenue=key-value", "--repartition=revenue=resize",
		},
	},
	{
		name: "fixed-repartition", inputs: []string{"builds"}, events: builds, whole: []string{"by-library-repartition"},
		truths: []string{"--store=builds=key-value"},
	},
	{
		name: "versioned-join", inputs: []string{"payments", "rates"}, events: payments, needsStreams: true, whole: []string{"rates", "by-currency-repartition"},
		truths: []string{
			"--accept-late-records", // a day of history covers any backlog
			"--store=statements=key-value", "--repartition=by-currency=resize", "--store=balances=key-value", "--repartition=balances=resize",
		},
	},
	{
		name: "deduplication", inputs: []string{"deliveries"}, events: deliveries, librdkafka: true,
		truths: []string{"--store=seen=window", "--store=totals=key-value", "--repartition=totals=resize"},
	},
}

// Each example is scaled twice under load, once with a killed command, and then restores all its state. Its results equal those on
// plain Kafka after each step.
func TestExamples(t *testing.T) {
	host := startHost(t)
	for row, e := range examples {
		for column, protocol := range protocols {
			t.Run(e.name+"/"+protocol, func(t *testing.T) {
				t.Parallel()
				r := &exampleRun{example: e}
				r.pair = newPair(t, host, e.name+"-"+protocol, setup{
					protocol: protocol, guarantee: []string{"exactly_once_v2", "at_least_once"}[(row+column)%2],
					encoding: "string", stores: "RocksDB", partitions: 2, cached: true,
				}, r)
				r.play(phases[(row+2*column)%len(phases)])
			})
		}
	}
}

type exampleRun struct {
	*pair
	example
}

func (r *exampleRun) play(killed scale.Phase) {
	r.truths = append([]string{"--assume-earliest", "--assume-no-stream-partitioner"}, r.truths...)
	for _, store := range r.ownKeys {
		r.truths = append(r.truths, "--store-key="+store+"="+r.host.storeKeys(store))
	}
	for _, input := range r.inputs {
		r.CreateTopic(r.inputPrefix()+"-"+input, testbed.Topic{Partitions: int32(r.config.partitions)})
	}
	r.begin()
	unscaled := r.tasks
	for _, s := range []scaling{{factor: 2, killed: killed}, {factor: 4}} {
		before := r.due(r.reference)
		plan, accepted := r.negotiate(s.factor)
		if r.needsStreams && r.config.protocol == "classic" {
			require.Contains(r.T, plan.refusal, "With group.protocol=streams")
			break
		}
		require.True(r.T, accepted, "it was refused")
		require.Equal(r.T, r.multiply(unscaled, s.factor), plan.tasks)
		r.execute(s, plan)
		require.Greater(r.T, len(r.due(r.subject)), len(before))
	}
	r.subject.replaceDisk()
	r.reference.replaceDisk() // on its old disk, a versioned store of Kafka Streams 4.4 finds no older version until its next write
	r.restartWithBacklog(12)
	r.compare("after the restore")
	r.T.Logf("its tasks went from %v to %v", unscaled, r.subject.status().tasks())
	r.finish()
}

func (e example) multiply(unscaled tasks, factor int) tasks {
	scaled := maps.Clone(unscaled)
	for topic := range scaled {
		if !slices.ContainsFunc(e.whole, func(end string) bool { return strings.HasSuffix(topic, end) }) {
			scaled[topic] *= factor
		}
	}
	return scaled
}

func (r *exampleRun) topology() any { return r.name }

func (r *exampleRun) stoppedRecords() []*kgo.Record { return nil }

func (r *exampleRun) roundRecords() (records []*kgo.Record) {
	for i, e := range r.events(r.round) {
		records = append(records, &kgo.Record{
			Topic: r.inputPrefix() + "-" + e.input, Partition: r.config.partition([]byte(e.key), r.librdkafka), Key: []byte(e.key), Value: e.value,
			Timestamp: r.epoch.Add(time.Duration(r.round+e.ahead)*time.Minute + time.Duration(i)*10*time.Millisecond),
		})
	}
	return records
}

func (r *exampleRun) answer(line string) string {
	return r.truth(func(flag string) bool { return offers(line, flag) })
}

func (r *exampleRun) declaration(store string) string {
	return r.truth(func(flag string) bool { return strings.HasPrefix(flag, "--store="+store+"=") })
}

// truth returns the first true flag that fits, or "".
func (e example) truth(fits func(flag string) bool) string {
	if i := slices.IndexFunc(e.truths, fits); i >= 0 {
		return e.truths[i]
	}
	return ""
}
