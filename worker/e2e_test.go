package worker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/leak"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// daemonBinary builds the daemon once for all tests.
var daemonBinary = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "coordinatord-worker")
	if err != nil {
		return "", err
	}
	buildDir = dir
	return lab.Build(context.Background(), dir)
})

var buildDir string

// withKafka enables the tests that start Apache Kafka.
var withKafka = os.Getenv("COORDINATORD_KAFKA") != ""

func TestMain(m *testing.M) {
	_ = os.Unsetenv("COORDINATORD_KAFKA") // The daemon knows no such setting.
	code := m.Run()
	if buildDir != "" {
		_ = os.RemoveAll(buildDir)
	}
	os.Exit(leak.Verify(code))
}

// dev is a daemon with its stand-in for Kafka, a process of its own.
type dev struct {
	t         *testing.T
	bootstrap string
	cl        *kgo.Client
}

// quickRebalances are flags of the daemon.
var quickRebalances = []string{
	"--group.min.session.timeout.ms", "500", "--group.keyrange.rebalance.pause.ms", "100", "--group.keyrange.log.check.ms", "500",
}

func newDev(t *testing.T, topics string, flags ...string) *dev {
	t.Helper()
	bootstrap := startDaemon(t, slices.Concat([]string{"dev", "--topics", topics}, quickRebalances, flags)...)
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	return &dev{t, bootstrap, cl}
}

// startDaemon runs a command of the daemon with ports and a data directory of its own, and returns where it listens.
func startDaemon(t *testing.T, command ...string) (bootstrap string) {
	t.Helper()
	bin, err := daemonBinary()
	require.NoError(t, err)
	return startBinary(t, bin, command...)
}

func startBinary(t *testing.T, bin string, command ...string) (bootstrap string) {
	t.Helper()
	ports, err := realkafka.ReservePorts(3)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	p := ports.Numbers
	var log bytes.Buffer
	d, err := lab.StartDaemon(t.Context(), bin, &log, append(command,
		"--data-dir", t.TempDir(), "--listen", fmt.Sprintf("127.0.0.1:%d", p[0]), "--advertise-host", "127.0.0.1",
		"--broker-ports", fmt.Sprintf("%d-%d", p[1], p[1]), "--http", "", "--raft-listen", fmt.Sprintf("127.0.0.1:%d", p[2]),
		"--group.initial.rebalance.delay.ms", "0",
	)...)
	require.NoError(t, err, "%s", &log)
	t.Cleanup(func() {
		_ = d.Stop(10 * time.Second)
		if t.Failed() {
			t.Logf("the daemon's log:\n%s", tail(log.Bytes(), 20_000))
		}
	})
	return d.Bootstrap
}

func tail(b []byte, n int) []byte { return b[max(0, len(b)-n):] }

func (d *dev) produce(topic string, partition int32, keys ...string) {
	d.t.Helper()
	var recs []*kgo.Record
	for i, k := range keys {
		recs = append(recs, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(k), Value: fmt.Appendf(nil, "%d", i)})
	}
	require.NoError(d.t, d.cl.ProduceSync(context.Background(), recs...).FirstErr())
}

// committed waits until the group has committed the offset in the partition.
func (d *dev) committed(group, topic string, partition int32, offset int64) {
	d.t.Helper()
	adm := kadm.NewClient(d.cl)
	deadline := time.After(time.Minute)
	for {
		offsets, err := adm.FetchOffsets(context.Background(), group)
		o, ok := offsets.Lookup(topic, partition)
		if err == nil && ok && o.At == offset {
			return
		}
		select {
		case <-deadline:
			require.FailNowf(d.t, "it is not committed", "%s-%d: %d instead of %d (%v)", topic, partition, o.At, offset, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (d *dev) config(group string, log *runs, workers ...string) Config {
	cfg := Config{
		Brokers: []string{d.bootstrap}, Group: group, Topics: []string{"t"}, Trace: log.trace,
		Handler:        func(context.Context, *kgo.Record) error { return nil },
		SessionTimeout: 10 * time.Second, HeartbeatInterval: 100 * time.Millisecond, CommitInterval: 200 * time.Millisecond,
	}
	for _, w := range workers {
		cfg.Workers = append(cfg.Workers, Worker{ID: w})
	}
	return cfg
}

// workers returns which workers have handled a record.
func (r *runs) workers() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string]int{}
	for _, x := range r.all {
		if !x.End.IsZero() {
			out[x.Worker]++
		}
	}
	return out
}

func TestTwoProcessesShareAPartition(t *testing.T) {
	t.Parallel()
	d := newDev(t, "t:1")
	d.produce("t", 0, keys(400, 40)...)
	log := newRuns()
	a := start(t, d.config("g", log, "a1", "a2"))
	log.await(t, 400)
	d.committed("g", "t", 0, 400)

	slow := d.config("g", log, "b1", "b2")
	b := start(t, slow)
	require.Eventually(t, func() bool { return len(b.Status().Ranges) > 0 }, time.Minute, 20*time.Millisecond)
	d.produce("t", 0, keys(400, 40)...)
	log.await(t, 800)
	d.committed("g", "t", 0, 800)
	require.ElementsMatch(t, []string{"a1", "a2", "b1", "b2"}, sortedKeys(log.workers()))

	require.NoError(t, a.stop())
	d.produce("t", 0, keys(400, 40)...)
	log.await(t, 1200)
	d.committed("g", "t", 0, 1200)
	require.NoError(t, b.stop())
	log.orderly(t)
	log.once(t)
}

// once checks that no record was handled twice.
func (r *runs) once(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[string]bool{}
	for _, x := range r.all {
		if x.End.IsZero() {
			k := fmt.Sprint(x.Topic, x.Partition, "@", x.Offset)
			require.False(t, seen[k], "%s was handled twice", k)
			seen[k] = true
		}
	}
}

// startKafka starts one broker of Apache Kafka, and returns its address.
func startKafka(t *testing.T) string {
	t.Helper()
	if !withKafka {
		t.Skip("starts Apache Kafka: set COORDINATORD_KAFKA=1, as make interop SUITE=worker and make interop SUITE=worker-releases do")
	}
	cluster, err := realkafka.Start(t.Context(), realkafka.Options{Brokers: 1, Heap: "512m", Dir: t.TempDir(), Properties: map[string]string{
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "300", "auto.create.topics.enable": "false",
		"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = cluster.Close() })
	return cluster.Bootstrap()
}
