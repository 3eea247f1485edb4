package service

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	Leads() bool
	HasGateway() bool
	Context() context.Context
	Loop() *coordinator.Loop // nil early in the start
	Store() *raftstore.Store // nil until the log is open
	Membership() (*nodes.Image, []raftstore.Member)
	ClientOf(id uint64) *admin.Client
}

// Config configures a [Service].
type Config struct {
	Admin       *admin.Server
	Directory   *kafka.Directory
	Source      *source.Source
	Cache       *cache.Cache
	Cursors     *cursor.Loop
	Fetches     *fetches.Service
	Summaries   *replicated.Value[summary.Image] // from [NewSummaries]
	ScaledViews func() []view.View               // those of scaled applications
	Draining    <-chan struct{}                  // closed when the daemon's stop begins
	Fatal       func(error)                      // ends the process
	Logger      *zap.Logger

	SeparateOffsets bool // see [coordinator.Advancer]
}

// Service has this node's replicas of the views and of their summaries.
type Service struct {
	Registry *registry.Registry

	node       Node
	cfg        Config
	advancer   *coordinator.Advancer
	publishing sync.Mutex // held while summaries are published
	full       sync.Once  // warns of summary.MaxBytes
}

// New registers the service's peer operations. Handler, Start and Run follow.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg}
	svc.Registry = svc.newRegistry()
	opChange.Handle(cfg.Admin, svc.serveChange)
	opSummaries.Handle(cfg.Admin, svc.serveSummaries)
	opRefusals.Handle(cfg.Admin, svc.serveRefusals)
	return svc
}

// Handler returns a log handler that applies the records of views and summaries, and passes all others to rest.
func (svc *Service) Handler(rest raftstore.Handler) raftstore.Handler {
	return svc.Registry.Handler(svc.cfg.Summaries.Handler(rest))
}

// Start gives the service its log, once that is open.
func (svc *Service) Start(store *raftstore.Store) {
	svc.Registry.Start(store)
	svc.cfg.Summaries.Start(store)
}

// Run works until ctx ends.
func (svc *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	workers.Go(func() { svc.keepSummaries(ctx) })
	svc.growViews(ctx)
	workers.Wait()
}
