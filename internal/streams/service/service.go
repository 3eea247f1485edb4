package service

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scaling"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	ClusterVersion() version.Version
	Leads() bool
	Loop() *coordinator.Loop // nil early in the start
	Store() *raftstore.Store // nil until the log is open
	CaughtUp() (bool, <-chan struct{})
	Membership() (*nodes.Image, []raftstore.Member)
	ClientOf(id uint64) *admin.Client
}

// Gateway is what the package needs of this daemon's gateway.
type Gateway interface {
	ResetHeld(app string)
	TaskStarts(app, input string) scale.Starts
	StreamsVersions(app string) []scale.Sighting
}

// Config configures a [Service].
type Config struct {
	Admin     *admin.Server
	Directory *kafka.Directory
	Watch     *watch.Watch
	Gateway   func() (Gateway, bool) // false until it exists
	Mirror    func() *migrate.Mirror
	Adopts    func() bool // Kafka's group is checked before a group starts
	Fail      func(error) // shuts the daemon down
	Logger    *zap.Logger
}

// Service implements gateway.Scaling, gateway.ScaleAdmin and scaling.Cluster, once the log is open.
type Service struct {
	node   Node
	cfg    Config
	driver *scaling.Driver
	fence  scaleFence
}

// New registers the service's peer operations. Attach, Start and Run follow.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg}
	opScale.Handle(cfg.Admin, svc.serveScale)
	opSeal.Handle(cfg.Admin, svc.serveSeal)
	opStarts.Handle(cfg.Admin, svc.serveStarts)
	opVersions.Handle(cfg.Admin, svc.serveVersions)
	return svc
}

// Attach makes the driver, and adds the metrics.
func (svc *Service) Attach(loop *coordinator.Loop, metrics prometheus.Registerer) {
	svc.driver = &scaling.Driver{Loop: loop, Cluster: svc, Logger: svc.cfg.Logger.Named("scaling")}
	metrics.MustRegister(scalingCollector{svc})
}

// Start notes whether the replica is new. It must precede the first client.
func (svc *Service) Start(store *raftstore.Store) { svc.fence.newReplica.Store(store.CatchingUp()) }

// Run works until ctx ends.
func (svc *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	workers.Go(func() { svc.settleNewReplica(ctx) })
	workers.Go(func() { svc.watchInputs(ctx) })
	svc.driver.Run(ctx)
	workers.Wait()
}
