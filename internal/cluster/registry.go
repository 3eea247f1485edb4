package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Store is the part of raftstore.Store that the registry needs.
type Store interface {
	Propose(ref raftstore.Ref, cmd []byte) error
	Members() []raftstore.Member
	Refuses(id uint64) bool
}

// Config configures a [Registry].
type Config struct {
	Alone bool // this daemon is a single voter: the registry plans and writes nothing

	// Publish is called with every new image, in the order of the log; it must not block. May be nil.
	Publish func(im *nodes.Image)
	// Brokers returns the ids that Kafka lists, ascending.
	Brokers func() []int32
	// Racks returns the racks of the brokers, for the next placement of an image. May be nil.
	Racks func(im *nodes.Image) nodes.Racks
	// Announcement fetches a daemon's current announcement.
	Announcement func(ctx context.Context, m raftstore.Member) (nodes.Node, error)
	// Fatal ends the process; see raftstore.Config.
	Fatal func(err error)

	// HeartbeatTimeout is Raft's; a node that is silent for several times as long is marked as gone.
	HeartbeatTimeout time.Duration
	// ReturnDelay is how long a node must have been back before it is advertised again.
	ReturnDelay time.Duration
	Logger      *zap.Logger
}

// ErrRefused is the error of a daemon that must not serve as it is.
var ErrRefused = errors.New("refused")

// errNoMember is the error of a daemon that is not in the Raft configuration, perhaps not yet.
var errNoMember = errors.New("the node is not a member of the cluster")

// Registry is one node's replica of the registry.
type Registry struct {
	cfg       Config
	store     atomic.Pointer[Store]
	image     *replicated.Value[nodes.Image]
	createdAt time.Time

	mu           sync.Mutex
	leadingSince time.Time                   // when this node began to lead
	since        map[uint64]time.Time        // since when each other node has responded without interruption
	replacedAt   map[formerAddress]time.Time // since when another address is advertised

	kick chan struct{} // capacity 1: the image may have to change
	stop context.CancelFunc
	ctx  context.Context
	done sync.WaitGroup
}

// New returns a registry without nodes.
func New(cfg Config) *Registry {
	if cfg.Racks == nil {
		cfg.Racks = func(*nodes.Image) nodes.Racks { return nil }
	}
	r := &Registry{cfg: cfg, createdAt: time.Now(), since: map[uint64]time.Time{}, kick: make(chan struct{}, 1)}
	r.image = replicated.New(kind, r.publish, cfg.Fatal)
	r.ctx, r.stop = context.WithCancel(context.Background())
	return r
}

// Start gives the registry its open log, and starts the planning that runs while this node leads.
func (r *Registry) Start(s Store) {
	r.store.Store(&s)
	r.image.Start(s)
	if !r.cfg.Alone {
		r.done.Go(r.run)
	}
}

// Close stops the planning. The handler keeps applying records.
func (r *Registry) Close() {
	r.stop()
	r.done.Wait()
}

// Image returns the newest committed image that this node has, and a channel that is closed when there is another one.
func (r *Registry) Image() (im *nodes.Image, changed <-chan struct{}) { return r.image.Watch() }

// Replan makes the leader review the placement soon, as after a change of Kafka's brokers.
func (r *Registry) Replan() {
	select {
	case r.kick <- struct{}{}:
	default: // a review is pending already
	}
}

// publish is called with every new image.
func (r *Registry) publish(before, im *nodes.Image) {
	r.logChanges(before, im)
	if r.cfg.Publish != nil {
		r.cfg.Publish(im)
	}
}

// logChanges logs the broker ids for which another daemon is advertised.
func (r *Registry) logChanges(before, im *nodes.Image) {
	var moved []string
	for _, p := range im.Placement {
		was, known := before.Advertiser(p.Broker)
		now, ok := im.Advertiser(p.Broker)
		switch {
		case !ok || known && (now.ID == was.ID || now.SameAddresses(&was)):
		case known:
			moved = append(moved, fmt.Sprintf("%d from node %d to node %d", p.Broker, was.ID, now.ID))
		default:
			moved = append(moved, fmt.Sprintf("%d: node %d", p.Broker, now.ID))
		}
	}
	if moved != nil {
		r.cfg.Logger.Info("the advertised addresses have changed", zap.Strings("brokers", moved))
	}
}

// change commits the image that decide returns, if it differs from the current one. decide may be called again.
func (r *Registry) change(ctx context.Context, decide func(im *nodes.Image) (*nodes.Image, error)) error {
	return r.image.Change(ctx, func(im *nodes.Image) (*nodes.Image, error) {
		next, err := decide(im)
		if err != nil || next.Same(im) {
			return im, err
		}
		numbered := *next
		numbered.Sequence = im.Sequence + 1
		return &numbered, nil
	})
}
