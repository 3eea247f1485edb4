package coordinator

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// txnMetrics are the metrics of staged offsets.
type txnMetrics struct {
	offsets, age prometheus.Gauge
	oldestAge    *prometheus.GaugeVec
	ended        *prometheus.CounterVec
	failed       prometheus.Counter
}

// namedAfter is the age from which the oldest staged offset is named. Ordinary transactions would make a new series at each scrape.
const namedAfter = 30 * time.Second

func newTxnMetrics(reg prometheus.Registerer) txnMetrics {
	m := txnMetrics{
		offsets: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "coordinatord_staged_offsets", Help: "Offsets that wait for the end of their transaction.",
		}),
		age: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "coordinatord_staged_age_seconds", Help: "Age of the oldest staged offset.",
		}),
		oldestAge: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "coordinatord_staged_oldest_info", Help: "Group and transactional id of the oldest staged offset; the labels are empty unless it is 30 s old.",
		}, []string{"group", "transactional_id"}),
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coordinatord_transaction_verdicts_total", Help: "Verdicts on staged offsets: committed, aborted, or unknown (dropped).",
		}, []string{"verdict"}),
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "coordinatord_transaction_questions_failed_total", Help: "Failed requests to Kafka for a transaction's state or markers.",
		}),
	}
	for _, verdict := range []image.Verdict{image.TxnCommitted, image.TxnAborted, image.TxnUnknown} {
		m.ended.WithLabelValues(verdict.String())
	}
	reg.MustRegister(m.offsets, m.age, m.oldestAge, m.ended, m.failed)
	return m
}

func (m *txnMetrics) set(staging []*image.Group, now time.Time) {
	var (
		offsets   int
		oldest    time.Duration
		group, id string
	)
	for _, g := range staging {
		for i := range g.Staged {
			s := &g.Staged[i]
			offsets += len(s.Partitions)
			if age := now.Sub(time.UnixMilli(s.Time)); age > oldest {
				oldest, group, id = age, g.Name, s.Txn.TransactionalID
			}
		}
	}
	if oldest < namedAfter {
		group, id = "", ""
	}
	m.offsets.Set(float64(offsets))
	m.age.Set(oldest.Seconds())
	m.oldestAge.Reset()
	m.oldestAge.WithLabelValues(strings.ToValidUTF8(group, "\uFFFD"), strings.ToValidUTF8(id, "\uFFFD")).Set(1)
}
