package report

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	homeservice "github.com/coordinatord/coordinatord/internal/home/service"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
	streamsservice "github.com/coordinatord/coordinatord/internal/streams/service"
	viewservice "github.com/coordinatord/coordinatord/internal/view/service"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	Leads() bool
	Context() context.Context
	Loop() *coordinator.Loop // nil early in the start
	Store() *raftstore.Store // nil until the log is open
	Announcements() *nodes.Image
	ClientOf(id uint64) *admin.Client // the log must be open
	Refusal(id uint64) string         // why the daemon has lately refused another one
}

// Config has what is known when HTTP starts.
type Config struct {
	Bootstrap        func() string // this daemon's advertised address
	Commands         func() httpapi.Commands
	Reasons          func() []string         // why the daemon is not ready
	Directory        func() *kafka.Directory // returns nil early in the start
	LaneGroups       func(group string) bool // a daemon's --lanes-groups names the group
	Adopts           func() bool             // Kafka's groups are listed too
	RaftListen, Rack string
	LagInterval      time.Duration // 0: lag is measured on request only
	LagMaxGauges     int
}

// Parts are the components that start after HTTP.
type Parts struct {
	Source  *source.Source
	Watch   *watch.Watch
	Meter   *lag.Meter
	Fetches *fetches.Service
	Homes   *homeservice.Service
	Lanes   *laneservice.Service
	Streams *streamsservice.Service
	Views   *viewservice.Service
}

// Reporter implements [httpapi.Source].
type Reporter struct {
	node  Node
	cfg   Config
	parts Parts        // may be read once the daemon has its loop
	lag   *lag.Monitor // likewise
	list  kafkaList
}

// New returns a reporter that says that the daemon is starting, until that has its loop.
func New(node Node, cfg Config) *Reporter { return &Reporter{node: node, cfg: cfg} }

// Attach adds the parts, and the metrics of lag. It must be called before the daemon has its loop.
func (rep *Reporter) Attach(parts Parts, metrics prometheus.Registerer) {
	rep.parts = parts
	rep.lag = &lag.Monitor{
		Meter:    parts.Meter,
		Interval: rep.cfg.LagInterval,
		Groups:   func(ctx context.Context) ([]lag.Group, error) { return rep.progress(ctx) },
	}
	metrics.MustRegister(lagCollector{rep.lastLag, rep.cfg.LagMaxGauges}, parkedCollector{rep.lastLag, rep.retentionOf}, retriesCollector{rep})
}

// Run measures lag until ctx ends.
func (rep *Reporter) Run(ctx context.Context) { rep.lag.Run(ctx) }

// Reasons implements httpapi.Source.
func (rep *Reporter) Reasons() []string { return rep.cfg.Reasons() }

// Views implements httpapi.Source.
func (rep *Reporter) Views() ([]httpapi.View, bool) {
	if rep.node.Store() == nil {
		return nil, false
	}
	return rep.parts.Views.Describe(), true
}

// Kafka implements httpapi.Source.
func (rep *Reporter) Kafka() httpapi.Kafka {
	directory := rep.cfg.Directory()
	if directory == nil {
		return httpapi.Kafka{}
	}
	table, err := directory.Table(), directory.Err()
	k := httpapi.Kafka{ClusterID: table.ClusterID(), Reachable: err == nil && (len(table.IDs()) > 0 || table.Lacking() != ""), Brokers: table.IDs(), Problem: table.Lacking()}
	if err != nil {
		k.Error = err.Error()
	} else if unusable := directory.Unusable(); unusable != nil {
		k.Problem = unusable.Error()
	}
	return k
}

// refreshTimeout is how long a scrape waits for the loop, which may be blocked by a stalled disk.
const refreshTimeout = 2 * time.Second

// MetricsHandler serves the metrics, after refreshing the gauges.
func (rep *Reporter) MetricsHandler(reg *prometheus.Registry) http.Handler {
	serve := promhttp.HandlerFor(reg, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 30 * time.Second})
	refreshLanes := laneGauges(reg, rep.Lanes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if loop := rep.node.Loop(); loop != nil {
			ctx, cancel := context.WithTimeout(r.Context(), refreshTimeout)
			loop.RefreshMetrics(ctx)
			refreshLanes(ctx)
			cancel()
		}
		serve.ServeHTTP(w, r)
	})
}
