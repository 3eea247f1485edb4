package service

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/home/homes"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	ClusterVersion() version.Version
	Leads() bool
	HasLeader() bool
	Loop() *coordinator.Loop // nil early in the start
	Store() *raftstore.Store // nil until the log is open
	Membership() (*nodes.Image, []raftstore.Member)
	ClientOf(id uint64) *admin.Client
	Peers() []*admin.Client // the other daemons, except those known to be down
}

// Gateway says what this daemon has seen of its clients.
type Gateway interface {
	ClientsHaveOwnACLs() bool
	RefreshOf(c lane.Client) lane.Refresh
	Activity(c lane.Client, topic string, id [16]byte) lane.Activity
	ProducesInScope(c lane.Client, topic string, id [16]byte, narrow bool) bool
	StaleProducers(id [16]byte, reconnect []lane.Client) []lane.StaleProducer
}

// Homes says where a group runs, and takes it from Kafka when one of its keys is to be parked.
type Homes interface {
	StoredRoute(group string) transit.Route
	Driver() *homes.Driver
	FetchesOf(ctx context.Context, log fetch.Log, clientID string, within time.Duration) []readers.Run
}

// Reports is the part of [httpapi.Source] that operators also read through the gateway. Only the leader's is available.
type Reports interface {
	Lanes(ctx context.Context) (laneconfig.Groups, error)
	CheckLanes(ctx context.Context, group string) (laneconfig.Report, error)
	GroupTopics(ctx context.Context, group string) (topics []string, offsets []event.FetchedTopic)
	ParkedKeys(ctx context.Context, group string) (laneconfig.Keys, error)
	ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error)
}

// Config configures a [Service].
type Config struct {
	Admin       *admin.Server
	Directory   *kafka.Directory
	Source      *source.Source
	Watch       *watch.Watch
	Cache       *cache.Cache
	Cursors     *cursor.Loop
	Truncations *truncation.Guard
	Meter       *lag.Meter
	Fetches     *fetches.Service
	Homes       Homes
	Reports     Reports
	ForwardHTTP func(ctx context.Context, target string) (status int, body []byte, err error) // to the leader
	Gateway     func() (Gateway, bool)                                                        // false until it exists
	Group       *group.Config
	LaneGroups  func(group string) bool // a daemon's --lanes-groups names the group
	DataDir     string
	SaveFile    func(name string, data []byte) // in DataDir
	Logger      *zap.Logger
}

// Service implements gateway.LaneAdmin on any node, and the loop's LaneSource and Inspector on the leader.
type Service struct {
	node    Node
	cfg     Config
	keys    source.KeyFinder
	intact  intactGroups
	doubter atomic.Pointer[doubter] // nil: a single node, or one that does not serve yet

	placements placements
	sampling   chan struct{} // has an element for each sample that is being read

	copyFailures copyFailures
}

// New registers the service's peer operations.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg, sampling: make(chan struct{}, samplesAtOnce)}
	svc.placements.topics = make(map[[16]byte]*sampledTopic)
	handleSurvey(cfg.Admin, svc.ownSurvey)
	opStaleProducers.Handle(cfg.Admin, svc.serveStaleProducers)
	opSwitch.Handle(cfg.Admin, svc.serveSwitch)
	opKeyChange.Handle(cfg.Admin, svc.serveKeyChange)
	opPause.Handle(cfg.Admin, svc.servePause)
	opPassed.Handle(cfg.Admin, svc.servePassed)
	opVouch.Handle(cfg.Admin, svc.serveVouch)
	return svc
}
