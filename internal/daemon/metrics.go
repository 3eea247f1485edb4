package daemon

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/wire"
)

type registry = prometheus.Registry

func newRegistry(dropped func() uint64) *registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if dropped != nil {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_dropped_log_lines_total", Help: "Log lines dropped because the log's reader was too slow.",
		}, func() float64 { return float64(dropped()) }))
	}
	return reg
}

// Bounds of the table of request counters: above every key and version that Kafka has.
const (
	countedKeys     = 128
	countedVersions = 32
)

// gatewayMetrics implements gateway.Metrics. Counting is on the path of every request: a counter is found without a map.
type gatewayMetrics struct {
	connections prometheus.Gauge
	accepted    prometheus.Counter
	plaintext   prometheus.Counter
	in, out     prometheus.Counter
	requests    *prometheus.CounterVec
	byVersion   [countedKeys][countedVersions]atomic.Pointer[prometheus.Counter]
	unknown     prometheus.Counter
}

func newGatewayMetrics(reg prometheus.Registerer) *gatewayMetrics {
	bytes := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "coordinatord_client_bytes_total", Help: "Bytes read from (in) and written to (out) clients.",
	}, []string{"direction"})
	m := &gatewayMetrics{
		connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "coordinatord_connections", Help: "Open client connections.",
		}),
		accepted: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "coordinatord_connections_accepted_total", Help: "Client connections accepted.",
		}),
		plaintext: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "coordinatord_plaintext_connections_total", Help: "Client connections without TLS while TLS is optional. Once this stops rising, TLS can be required.",
		}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coordinatord_requests_total", Help: "Client requests, both served locally and forwarded to Kafka, by API and version.",
		}, []string{"api", "version"}),
		in:  bytes.WithLabelValues("in"),
		out: bytes.WithLabelValues("out"),
	}
	m.unknown = m.requests.WithLabelValues("unknown", "")
	reg.MustRegister(m.connections, m.accepted, m.plaintext, m.requests, bytes)
	return m
}

func (m *gatewayMetrics) Request(key, version int16) {
	if key < 0 || key >= countedKeys || version < 0 || version >= countedVersions || !wire.KnownKey(key) {
		m.unknown.Inc() // values chosen by clients must not create new series
		return
	}
	p := m.byVersion[key][version].Load()
	if p == nil {
		c := m.requests.WithLabelValues(kmsg.NameForKey(key), strconv.Itoa(int(version)))
		p = &c
		m.byVersion[key][version].Store(p)
	}
	(*p).Inc()
}

func (m *gatewayMetrics) Bytes(in, out int) {
	m.in.Add(float64(in))
	m.out.Add(float64(out))
}

func (m *gatewayMetrics) Connections(delta int) {
	m.connections.Add(float64(delta))
	if delta > 0 {
		m.accepted.Add(float64(delta))
	}
}

// Plaintext implements gateway.PlaintextMetrics.
func (m *gatewayMetrics) Plaintext() { m.plaintext.Inc() }

// logMetrics implements raftstore.Observer.
type logMetrics struct {
	batches, commands, bytes prometheus.Counter
	batchCommands            prometheus.Histogram
	synced, committed        prometheus.Histogram
	written                  prometheus.Histogram
}

func newLogMetrics(reg prometheus.Registerer, shard string) *logMetrics {
	labels := prometheus.Labels{"shard": shard}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "coordinatord_log_" + name, Help: help, ConstLabels: labels})
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: "coordinatord_log_" + name, Help: help, ConstLabels: labels, Buckets: buckets})
	}
	seconds := prometheus.ExponentialBuckets(0.0001, 2, 16) // 0.1 ms to 3.3 s
	m := &logMetrics{
		batches:       counter("batches_total", "Batches handed to Raft."),
		commands:      counter("commands_total", "Commands in the batches handed to Raft."),
		bytes:         counter("bytes_total", "Bytes of the batches handed to Raft."),
		batchCommands: histogram("batch_commands", "Commands in one batch.", prometheus.ExponentialBuckets(1, 2, 14)),
		synced:        histogram("append_seconds", "Duration of an append to the Raft log, including fsync.", seconds),
		committed:     histogram("commit_seconds", "Time from handing a batch to Raft until it is applied.", seconds),
		written:       histogram("write_behind_seconds", "Duration of an update of the materialised copy.", prometheus.ExponentialBuckets(0.001, 2, 14)),
	}
	reg.MustRegister(m.batches, m.commands, m.bytes, m.batchCommands, m.synced, m.committed, m.written)
	return m
}

func (m *logMetrics) Proposed(commands, bytes int) {
	m.batches.Inc()
	m.commands.Add(float64(commands))
	m.bytes.Add(float64(bytes))
	m.batchCommands.Observe(float64(commands))
}
func (m *logMetrics) Synced(_ int, d time.Duration)       { m.synced.Observe(d.Seconds()) }
func (m *logMetrics) Committed(d time.Duration)           { m.committed.Observe(d.Seconds()) }
func (m *logMetrics) Materialised(_ int, d time.Duration) { m.written.Observe(d.Seconds()) }

// registerStatus adds the metrics of the Raft state, which are read at each scrape.
func registerStatus(reg prometheus.Registerer, shard string, status func() raftstore.Status) {
	gauge := func(name, help string, f func(raftstore.Status) float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_raft_" + name, Help: help, ConstLabels: prometheus.Labels{"shard": shard},
		}, func() float64 { return f(status()) }))
	}
	gauge("term", "Raft's term.", func(s raftstore.Status) float64 { return float64(s.Term) })
	gauge("leader_id", "The leader's node id; 0: none known.", func(s raftstore.Status) float64 { return float64(s.LeaderID) })
	gauge("last_index", "Index of the log's last entry.", func(s raftstore.Status) float64 { return float64(s.LastIndex) })
	gauge("applied_index", "Index of the last entry applied.", func(s raftstore.Status) float64 { return float64(s.Applied) })
	gauge("snapshot_index", "Index of the newest snapshot.", func(s raftstore.Status) float64 { return float64(s.Snapshot) })
	gauge("materialised_index", "Index of the materialised copy.", func(s raftstore.Status) float64 { return float64(s.Materialised) })
	gauge("queued_bytes", "Bytes of commands that wait to be proposed.", func(s raftstore.Status) float64 { return float64(s.QueuedBytes) })
	gauge("log_disk_bytes", "Size of the log on disk.", func(s raftstore.Status) float64 { return float64(s.LogBytes) })
	counter := func(name, help string, f func(raftstore.Status) uint64) {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_raft_" + name, Help: help, ConstLabels: prometheus.Labels{"shard": shard},
		}, func() float64 { return float64(f(status())) }))
	}
	counter("elections_total", "Times that this node became a candidate.", func(s raftstore.Status) uint64 { return s.Elections })
	counter("spurious_elections_total", "Elections that this node won although the previous leader was alive.", func(s raftstore.Status) uint64 { return s.Spurious })
	counter("leader_changes_total", "Leader changes that this node has observed.", func(s raftstore.Status) uint64 { return s.LeaderChanges })
	counter("votes_withheld_total", "Vote requests refused because this node has no vote.", func(s raftstore.Status) uint64 { return s.VotesWithheld })
	gauge("voteless", "1 while this node has no vote because it may have lost acknowledged entries, or has not been added yet.", func(s raftstore.Status) float64 {
		if s.Voteless {
			return 1
		}
		return 0
	})
	gauge("state_disk_bytes", "Size of the materialised copy on disk.", func(s raftstore.Status) float64 { return float64(s.StateBytes) })
}
