// Package fencing runs one daemon's part in the fence of lanes, whose rules are in package mark.
//
//   - gateway.go admits the fetches of this daemon's clients, and notes what they are served.
//   - report.go sends those runs to the leader as they come, so that a commit seldom has to wait for them.
//   - leader.go decides claims, and proves the offsets above a mark: it collects the runs of all daemons, and searches the log.
//   - stop.go keeps the runs across a graceful restart.
package fencing

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	// peerTimeout is how long a frozen daemon holds up a request for runs.
	peerTimeout = 2 * time.Second
	// listBytes bounds the runs or claims of a message, as [mark.Ledger] counts them. It leaves room for base64 in a frame.
	listBytes = admin.MaxFrame / 8
)

// Node is what the package needs of its daemon.
type Node interface {
	ID() uint64
	Clustered() bool
	ClusterVersion() version.Version
	Membership() (*nodes.Image, []raftstore.Member)
	ClientOf(id uint64) *admin.Client
	Peers() []*admin.Client // the other daemons, except those known to be down
}

// Machine is the state machine of this daemon. Its methods fail unless it leads.
type Machine interface {
	LanesServed(ev event.LanesServed) (term uint64, err error)
	ClaimLanes(ctx context.Context, claims []mark.Claim, final bool) (event.ClaimLanesResult, error)
}

// Config configures a [Service].
type Config struct {
	Admin *admin.Server
	// Machine and Leader are called only once the log is open. Leader returns the id of a node; 0: none is known.
	Machine func() Machine
	Leader  func() uint64
	// CutOff reports whether this daemon has been without a leader for longer than an election takes.
	CutOff   func() bool
	LookUp   func(ctx context.Context, queries []cursor.Query) []cursor.Result
	DataDir  string
	SaveFile func(name string, data []byte) // in DataDir
	Logger   *zap.Logger
}

// Service implements serve.Fence on any node, and coordinator.Prover on the leader.
type Service struct {
	node Node
	cfg  Config
	due  chan struct{} // is signalled when the ledger has runs to report; capacity 1
	// delays logs once in silencePatience, since clients retry at once.
	delays *zap.Logger

	mu     sync.Mutex // also guards the tracks of all connections
	ledger *mark.Ledger
	term   uint64 // the highest in which a leader has collected the runs

	collector collector
}

// New loads the runs that the daemon has left at its last stop, and registers the service's peer operations.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg, due: make(chan struct{}, 1), ledger: mark.NewLedger(time.Now())}
	svc.delays = cfg.Logger.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, silencePatience, 1, 0)
	}))
	svc.load()
	opReport.Handle(cfg.Admin, svc.serveReport)
	opRuns.Handle(cfg.Admin, svc.serveRuns)
	opClaim.Handle(cfg.Admin, svc.serveClaim)
	opIdle.Handle(cfg.Admin, svc.serveIdle)
	return svc
}
