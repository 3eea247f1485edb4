package coordinator

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// Metrics are the coordinator's Prometheus metrics. None has a label per group: there may be a hundred thousand of them.
type Metrics struct {
	requests *prometheus.CounterVec
	byKey    [maxKey]atomic.Pointer[byCode]

	proposal     prometheus.Histogram
	inputs       prometheus.Counter
	rounds       prometheus.Counter
	lag          prometheus.Gauge
	maxLag       time.Duration // since the gauges were last set
	notices      *prometheus.CounterVec
	topicsFailed prometheus.Counter
	endsFailed   prometheus.Counter

	groups     *prometheus.GaugeVec
	tasks      *prometheus.GaugeVec
	members    prometheus.Gauge
	offsets    prometheus.Gauge
	parked     prometheus.Gauge
	waiting    prometheus.Gauge
	proposals  prometheus.Gauge
	leading    prometheus.Gauge
	lastStates []string

	ranges  rangeMetrics
	txns    txnMetrics
	refused *prometheus.CounterVec
}

// rangeMetrics are the metrics of range groups. Ages and sizes are the maximum over all partitions.
type rangeMetrics struct {
	groups, workers, partitions         prometheus.Gauge
	drains, drainAge, lowAge            prometheus.Gauge
	mostSteps, mostRanges, widestSpread prometheus.Gauge
}

const (
	maxKey   = 90  // above every key of our own
	codeBase = 1   // UNKNOWN_SERVER_ERROR is -1
	maxCode  = 140 // above every code of our own
)

type byCode [maxCode]atomic.Pointer[prometheus.Counter]

// NewMetrics makes the metrics and registers them.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "coordinatord_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "coordinatord_" + name, Help: help})
	}
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coordinatord_group_requests_total",
			Help: "Group requests served, by API and by the first error code in the response (0: none).",
		}, []string{"api", "code"}),
		proposal: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "coordinatord_proposal_seconds",
			Help:    "Time from proposing a record to having applied it.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}),
		inputs: counter("loop_inputs_total", "Inputs that the coordinator's loop has handled: requests, committed batches and others."),
		rounds: counter("loop_rounds_total", "Rounds of the coordinator's loop; inputs per round show how busy it is."),
		lag:    gauge("loop_lag_seconds", "Longest wait of an input for the coordinator's loop, in the last second of work."),
		notices: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coordinatord_group_events_total", Help: "Events of groups, by kind.",
		}, []string{"event"}),
		topicsFailed: counter("topic_questions_failed_total", "Failed Metadata requests for topics."),
		endsFailed:   counter("log_end_questions_failed_total", "Requests for a log end offset that failed or timed out, for a commit of a range group."),
		groups: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "coordinatord_groups", Help: "Groups, by state.",
		}, []string{"state"}),
		tasks: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "coordinatord_streams_tasks", Help: "Tasks that are assigned in streams groups, by role.",
		}, []string{"role"}),
		members:   gauge("group_members", "Members of all groups."),
		offsets:   gauge("group_offsets", "Committed offsets of all groups."),
		parked:    gauge("parked_requests", "JoinGroup and SyncGroup requests that wait for other members."),
		waiting:   gauge("waiting_requests", "Requests without a response yet, including parked ones."),
		proposals: gauge("proposals_in_flight", "Records proposed and not yet committed."),
		leading:   gauge("leading", "1 while this node is the coordinator."),
		txns:      newTxnMetrics(reg),
		ranges: rangeMetrics{
			groups:       gauge("shared_groups", "Groups whose workers share partitions by key ranges."),
			workers:      gauge("shared_workers", "Workers of shared groups; a plain member is one."),
			partitions:   gauge("shared_partitions", "Partitions of shared groups that have a frontier."),
			drains:       gauge("shared_drains", "Key ranges that are being revoked and that their workers have not released yet."),
			drainAge:     gauge("shared_drain_age_seconds", "Longest time for which a worker has kept a key range that it was asked to release."),
			lowAge:       gauge("shared_low_watermark_age_seconds", "Longest time for which a low watermark has not moved while other keys of its partition advanced."),
			mostSteps:    gauge("shared_frontier_steps", "Largest number of steps in a frontier."),
			mostRanges:   gauge("shared_partition_ranges", "Largest number of key ranges in a partition."),
			widestSpread: gauge("shared_spread", "Largest distance between the lowest and the highest committed offset in a partition: at most so many records repeat if it is read whole."),
		},
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coordinatord_refused_ranges_total",
			Help: "Key ranges of commits that were refused, by error code.",
		}, []string{"code"}),
	}
	for _, code := range []image.Code{image.RebalanceInProgress, image.IllegalGeneration, image.OffsetOutOfRange, image.CoordinatorLoadInProgress} {
		m.refused.WithLabelValues(strconv.Itoa(int(code))) // exported from the start, so that rate() works
	}
	reg.MustRegister(m.requests, m.proposal, m.inputs, m.rounds, m.lag, m.notices, m.topicsFailed, m.endsFailed, m.groups, m.tasks, m.members, m.offsets,
		m.parked, m.waiting, m.proposals, m.leading, m.refused,
		m.ranges.groups, m.ranges.workers, m.ranges.partitions, m.ranges.drains, m.ranges.drainAge, m.ranges.lowAge,
		m.ranges.mostSteps, m.ranges.mostRanges, m.ranges.widestSpread)
	return m
}

// countResponse counts a response. It is on the path of every commit, so the counters are found without a map.
func (m *Metrics) countResponse(key int16, code image.Code) {
	if key == internalKey {
		return
	}
	k, c := int(key), int(code)+codeBase
	if k < 0 || k >= maxKey || c < 0 || c >= maxCode {
		m.counter(key, code).Inc()
		return
	}
	codes := m.byKey[k].Load()
	if codes == nil {
		m.byKey[k].CompareAndSwap(nil, new(byCode))
		codes = m.byKey[k].Load()
	}
	p := codes[c].Load()
	if p == nil {
		n := m.counter(key, code)
		p = &n
		codes[c].Store(p)
	}
	(*p).Inc()
}

func (m *Metrics) counter(key int16, code image.Code) prometheus.Counter {
	return m.requests.WithLabelValues(kmsg.NameForKey(key), strconv.Itoa(int(code)))
}

func (m *Metrics) proposed(d time.Duration) { m.proposal.Observe(d.Seconds()) }

func (m *Metrics) round(inputs int, lag time.Duration) {
	m.maxLag = max(m.maxLag, lag)
	m.rounds.Inc()
	m.inputs.Add(float64(inputs))
}

func (m *Metrics) gauges(s group.Stats, waiting, proposals int, leading bool) {
	for _, state := range m.lastStates {
		if _, ok := s.GroupsByState[state]; !ok {
			m.groups.WithLabelValues(state).Set(0)
		}
	}
	m.lastStates = m.lastStates[:0]
	for state, n := range s.GroupsByState {
		m.lastStates = append(m.lastStates, state)
		m.groups.WithLabelValues(state).Set(float64(n))
	}
	for role, n := range s.TasksByRole {
		m.tasks.WithLabelValues(tasks.Role(role).String()).Set(float64(n))
	}
	m.lag.Set(m.maxLag.Seconds())
	m.maxLag = 0
	m.members.Set(float64(s.Members))
	m.offsets.Set(float64(s.Offsets))
	m.parked.Set(float64(s.Delayed))
	m.waiting.Set(float64(waiting))
	m.proposals.Set(float64(proposals))
	m.leading.Set(0)
	if leading {
		m.leading.Set(1)
	}
}

// set sets the gauges of shared groups.
func (m *rangeMetrics) set(s *image.RangeStats, now time.Time) {
	age := func(since int64) float64 {
		if since == 0 {
			return 0
		}
		return max(0, now.Sub(time.UnixMilli(since)).Seconds())
	}
	m.groups.Set(float64(s.Groups))
	m.workers.Set(float64(s.Workers))
	m.partitions.Set(float64(s.Partitions))
	m.drains.Set(float64(s.Drains))
	m.drainAge.Set(age(s.OldestDrain))
	m.lowAge.Set(age(s.OldestLow))
	m.mostSteps.Set(float64(s.MostSteps))
	m.mostRanges.Set(float64(s.MostRanges))
	m.widestSpread.Set(float64(s.WidestGap))
}

// refusedRanges counts the refused ranges of a commit.
func (m *Metrics) refusedRanges(refused [][]image.RefusedRange) {
	for _, partition := range refused {
		for _, r := range partition {
			m.refused.WithLabelValues(strconv.Itoa(int(r.Code))).Inc()
		}
	}
}

// statPause is the least time between two settings of the gauges.
const statPause = time.Second

// gauge updates the gauges, at most once every statPause.
func (l *Loop) gauge(now time.Time) {
	if now.Sub(l.statsAt) < statPause {
		l.stale = true
		return
	}
	l.statsAt, l.stale = now, false
	l.cfg.Metrics.gauges(l.core.m.Stats(), l.core.waiting.len(), l.core.pending.len(), l.core.leading)
}
