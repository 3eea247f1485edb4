package service

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/homes"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	ClusterVersion() version.Version
	HasLeader() bool
	Loop() *coordinator.Loop // nil early in the start
	Store() *raftstore.Store // nil until the log is open
	Announcements() *nodes.Image
	Membership() (*nodes.Image, []raftstore.Member)
	Peers() []*admin.Client // the other daemons, except those known to be down
}

// Gateway reports the members of a group that use this daemon, and makes slow ones revoke.
type Gateway interface {
	Transit(group string) []transit.Member
	Follow(transit.Order)
}

// Settings has the flags that apply, which are the leader's.
type Settings interface {
	Adopts() bool         // Kafka's group is checked before a group starts
	Right() migrate.Right // what the proof of a group asks for
	MirrorsAll() bool     // the groups that began on the daemon are mirrored too
	Mirrors() bool        // and that by an explicit flag
}

// Config configures a [Service].
type Config struct {
	Admin          *admin.Server
	Directory      *kafka.Directory
	Watch          *watch.Watch
	Fetches        *fetches.Service
	Gateway        func() (Gateway, bool) // false until it exists
	Settings       Settings
	Selected       func(group string) bool // a flag gives the group to the daemon
	Named          func(group string) bool // and not by matching all groups
	GroupConfig    func() *group.Config    // as it applies now
	MayBeStale     func() bool             // the replica has not caught up since the start, a freeze or the loss of its leader
	Leaderless     func() time.Duration    // for how long no leader has been known
	MirrorInterval time.Duration
	Logger         *zap.Logger
}

// Service implements gateway.Homes, once the daemon has its loop.
type Service struct {
	node   Node
	cfg    Config
	driver *homes.Driver
	mirror *migrate.Mirror
}

// New registers the service's peer operations. Open, Attach and Run follow.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg}
	handleTransit(cfg.Admin, svc.ownMembers)
	svc.handleOrders()
	opProve.Handle(cfg.Admin, svc.serveProve)
	return svc
}

// Driver returns the driver of hand-overs; nil before Open.
func (svc *Service) Driver() *homes.Driver { return svc.driver }

// Mirror returns the mirror of offsets; nil before Attach.
func (svc *Service) Mirror() *migrate.Mirror { return svc.mirror }

// Open makes the driver, and returns the adopter for the loop.
func (svc *Service) Open(metrics prometheus.Registerer) (_ *migrate.Bridge, err error) {
	svc.driver, err = homes.New(homes.Config{
		Directory:      svc.cfg.Directory,
		Logger:         svc.cfg.Logger.Named("homes"),
		Metrics:        metrics,
		Enabled:        svc.cfg.Settings.Adopts,
		Mirrors:        svc.cfg.Settings.MirrorsAll,
		Selected:       svc.Takes,
		Named:          svc.cfg.Named,
		ClusterVersion: svc.node.ClusterVersion,
		Order:          svc.order,
		QueryMembers:   svc.queryMembers,
		Limits:         svc.limits,
		Starts:         svc.startOffsets,
	})
	if err != nil {
		return nil, err
	}
	return svc.newBridge(metrics), nil
}

func (svc *Service) limits() handover.Limits {
	g := svc.cfg.GroupConfig()
	return handover.Limits{
		MinSession: g.MinSessionTimeout, MaxSession: g.MaxSessionTimeout, MaxSize: g.MaxSize, ConsumerMaxSize: g.Consumer.MaxSize,
		MaxMetadata: g.OffsetMetadataMaxBytes,
	}
}

func (svc *Service) newBridge(metrics prometheus.Registerer) *migrate.Bridge {
	return migrate.New(migrate.Config{
		Directory:  svc.cfg.Directory,
		Watch:      svc.cfg.Watch,
		Clock:      coordinator.SystemClock{},
		Adopts:     svc.cfg.Settings.Adopts,
		Right:      svc.cfg.Settings.Right,
		Unproved:   svc.driver.Unproved,
		Mirrors:    svc.cfg.Settings.Mirrors,
		FollowsAll: svc.cfg.Settings.MirrorsAll,
		Guard:      svc.driver.Guard,
		Owns:       svc.driver.Owns,
		Follows:    svc.driver.Follows,
		OnKafka:    svc.driver.OnKafka,
		Adopted:    svc.driver.Adopted,
		Reread:     svc.reread,
		AtKafka:    func(group string) bool { return svc.node.Loop().Home(group).Phase.AtKafka() },
		Retention:  func() time.Duration { return svc.cfg.GroupConfig().OffsetsRetention },
		Interval:   svc.cfg.MirrorInterval,
		Metrics:    metrics,
		Logger:     svc.cfg.Logger.Named("migration"),
	})
}

// Attach connects the service to the loop that has the adopter from Open.
func (svc *Service) Attach(loop *coordinator.Loop, adopter *migrate.Bridge) {
	svc.mirror = adopter.Mirror(loop)
	svc.driver.Attach(loop, svc.mirror)
}

// Run works until ctx ends.
func (svc *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	workers.Go(func() { svc.mirror.Run(ctx) })
	workers.Go(func() { svc.mirror.Patrol(ctx) })
	svc.driver.Run(ctx)
	workers.Wait()
}
