package topologies

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const testdata = "test/interop/topologies/testdata/"

// A host is the JVM of all applications of a test.
type host struct {
	url     string
	program jvm.Program
}

func startHost(t *testing.T) host {
	program := jvm.Compile(t, testdata+"Host.java", testdata+"Composer.java", testdata+"Keys.java",
		testdata+"Examples.java", testdata+"Joins.java", testdata+"Spans.java", testdata+"StoreKeys.java", "test/interop/drivers/java/Streams.java")
	o := jvm.Options{Disk: t.TempDir(), Log: filepath.Join(testbed.LogDir(t), "applications.log"), Patience: *patience}
	port := program.With("-Xms512m", "-Xmx1g", jvm.LogAsInTestdata).Run(t, o).Ask("port")
	return host{"http://127.0.0.1:" + port, program}
}

// storeKeys returns a program for --store-key: StoreKeys.java with an argument.
func (h host) storeKeys(layout string) string {
	return fmt.Sprintf("'%s' %s", strings.Join(h.program.WithMain("StoreKeys"), "' '"), layout)
}

// An application has one instance in the host.
type application struct {
	*output
	host, id    string
	inputPrefix string
	settings    map[string]any
	groups      *kadm.Client // of its coordinator
	started     bool
}

type status struct {
	State, Failure string
	Rebalances     int
	Assigned       []string // the topic of each partition of each active task
}

func (r *pair) newApplication(name, bootstrap, protocol string) *application {
	a := &application{output: r.newOutput(r.prefix + "results-" + name), host: r.host.url, id: r.prefix + name, inputPrefix: r.inputPrefix()}
	a.groups = kadm.NewClient(testbed.NewClient(r.T, bootstrap))
	a.settings = map[string]any{
		"application.id": a.id, "bootstrap.servers": bootstrap, "group.protocol": protocol, "processing.guarantee": r.config.guarantee,
		"default.key.serde": "Keys", "key.encoding": r.config.encoding, "default.value.serde": "org.apache.kafka.common.serialization.Serdes$LongSerde",
		"dsl.store.suppliers.class": "org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$" + r.config.stores + "DslStoreSuppliers",
		"state.dir":                 r.T.TempDir(), "commit.interval.ms": 500, "repartition.purge.interval.ms": 1000, "metric.reporters": "",
		// Windows close by event time alone.
		"__emit.interval.ms.kstreams.windowed.aggregation__": 0, "__emit.interval.ms.kstreams.outer.join.spurious.results.fix__": 0,
		// A busy broker refuses a transaction's first batch, and the producer takes very long to sort out those behind it.
		"producer.max.in.flight.requests.per.connection": 1, "producer.transaction.timeout.ms": 60_000,
	}
	if protocol == "classic" {
		a.settings["consumer.heartbeat.interval.ms"] = 500
	}
	if !r.config.cached {
		a.settings["statestore.cache.max.bytes"] = 0
	}
	r.T.Cleanup(a.stop)
	return a
}

// call sends a request to the host, and requires that the application has not failed.
func (a *application) call(verb string, request any) (s status) {
	a.T.Helper()
	body, err := json.Marshal(request)
	require.NoError(a.T, err)
	client := http.Client{Timeout: *patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Post(a.host+"/"+verb+"/"+a.id, "application/json", bytes.NewReader(body))
	require.NoError(a.T, err)
	defer response.Body.Close()
	require.NoError(a.T, json.NewDecoder(response.Body).Decode(&s))
	require.Empty(a.T, s.Failure, "%s has failed", a.id)
	return s
}

// start takes the nodes of a generated topology, the name of one in Examples.java, or the options of Joins.java.
func (a *application) start(topology any) {
	a.call("start", a.request(topology))
	a.started = true
}

// saveDescription writes that of a topology which does not run, as the build of a release can.
func (a *application) saveDescription(topology any) { a.call("describe", a.request(topology)) }

func (a *application) request(topology any) map[string]any {
	return map[string]any{"Settings": a.settings, "Topology": topology, "InputPrefix": a.inputPrefix, "Results": a.topic}
}

func (a *application) stop() {
	if a.started {
		a.started = false
		a.call("stop", nil)
	}
}

// replaceDisk gives the next start an empty state directory.
func (a *application) replaceDisk() { a.settings["state.dir"] = a.T.TempDir() }

func (a *application) status() status { return a.call("status", nil) }

// sources returns the topics that its active tasks read.
func (s status) sources() []string { return slices.Compact(slices.Sorted(slices.Values(s.Assigned))) }

// tasks has the number of tasks that read each topic.
type tasks map[string]int

func (s status) tasks() tasks {
	counts := tasks{}
	for _, topic := range s.Assigned {
		counts[topic]++
	}
	return counts
}

// runs returns an error unless it has these tasks. It may read further topics.
func (s status) runs(want tasks) error {
	have := s.tasks()
	for topic, n := range want {
		if s.State != "RUNNING" || have[topic] != n {
			return fmt.Errorf("it is %s with %d of %d tasks for %s", s.State, have[topic], n, topic)
		}
	}
	return nil
}

// drained returns an error unless an unscaled application has committed all records of its inputs and repartition topics. Its results
// are then final, because a task flushes its caches and its producer before it commits.
func (a *application) drained() error {
	s := a.status()
	if s.State != "RUNNING" || len(s.Assigned) == 0 {
		return fmt.Errorf("it is %+v", s)
	}
	committed, err := a.groups.FetchOffsets(a.T.Context(), a.id)
	if err := errors.Join(err, committed.Error()); err != nil {
		return err
	}
	ends := a.EndOffsets(s.sources()...)
	var rest kadm.Offsets
	for _, end := range ends.Offsets().Sorted() {
		at, _ := committed.Lookup(end.Topic, end.Partition)
		switch from := max(at.At, 0); {
		case from >= end.At:
		case strings.HasPrefix(end.Topic, a.inputPrefix):
			return fmt.Errorf("it is at %d of %d in %s", from, end.At, end.Topic)
		default:
			rest.AddOffset(end.Topic, end.Partition, from, -1)
		}
	}
	return a.onlyMarkers(rest, ends)
}

// onlyMarkers returns an error if partitions have other records than the markers of transactions from some offsets on.
func (r rig) onlyMarkers(from kadm.Offsets, ends kadm.ListedOffsets) error {
	reader := testbed.NewClient(r.T, r.Kafka.Bootstrap(), kgo.ConsumePartitions(from.KOffsets()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
	defer cancel()
	for len(from) > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if !record.Attrs.IsControl() {
				return fmt.Errorf("offset %d of %s is not committed", record.Offset, record.Topic)
			}
			if record.Offset+1 >= ends[record.Topic][record.Partition].Offset {
				from.Delete(record.Topic, record.Partition)
			}
		}
	}
	return nil
}
