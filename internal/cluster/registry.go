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
	"github.com/coordinatord/coordinatord/internal/replicated"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Store is the log, as the registry needs it; raftstore.Store has this shape.
type Store interface {
	Propose(ref raftstore.Ref, cmd []byte) error
	Members() []raftstore.Member
	Refuses(id uint64) bool
}

// Config says what a [Registry] works with.
type Config struct {
	Alone bool // this daemon is and stays the only one: it decides and writes nothing

	// Publish is called with every new image, in the order of the log; it must not block. May be nil.
	Publish func(im *nodes.Image)
	// Brokers returns the ids that Kafka lists, ascending.
	Brokers func() []int32
	// Ask fetches a daemon's current announcement.
	Ask func(ctx context.Context, m raftstore.Member) (nodes.Node, error)
	// Fatal ends the process; see raftstore.Config.
	Fatal func(err error)

	// HeartbeatTimeout is Raft's; a node that is silent for several times as long has gone.
	HeartbeatTimeout time.Duration
	// ReturnDelay is how long a node that was away must have been back before clients are told its address again.
	ReturnDelay time.Duration
	Logger      *zap.Logger
}

// ErrRefused is the error of a daemon that must not serve as it is.
var ErrRefused = errors.New("refused")

// errNoMember is the error of a daemon that is not in the members' list, perhaps not yet.
var errNoMember = errors.New("it is no member of the cluster")

// Registry is one node's part of it.
type Registry struct {
	cfg     Config
	store   atomic.Pointer[Store]
	image   *replicated.Value[nodes.Image]
	created time.Time

	mu    sync.Mutex
	began time.Time            // when this node began to lead
	since map[uint64]time.Time // since when each other node has answered without a pause
	left  map[trace]time.Time  // since when clients are told another address

	kick chan struct{} // capacity 1: something may have to change
	stop context.CancelFunc
	ctx  context.Context
	done sync.WaitGroup
}

// New returns a registry without nodes.
func New(cfg Config) *Registry {
	r := &Registry{cfg: cfg, created: time.Now(), since: map[uint64]time.Time{}, kick: make(chan struct{}, 1)}
	r.image = replicated.New(kind, r.publish, cfg.Fatal)
	r.ctx, r.stop = context.WithCancel(context.Background())
	return r
}

// Start gives the registry its log, once that is open, and lets it decide whenever this node leads.
func (r *Registry) Start(s Store) {
	r.store.Store(&s)
	r.image.Start(s)
	if !r.cfg.Alone {
		r.done.Go(r.run)
	}
}

// Close ends what the registry does by itself. The handler goes on.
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
	default: // it will look
	}
}

// publish is told of every new image.
func (r *Registry) publish(before, im *nodes.Image) {
	r.logChanges(before, im)
	if r.cfg.Publish != nil {
		r.cfg.Publish(im)
	}
}

// logChanges says for which brokers clients are told another daemon's address.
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
		r.cfg.Logger.Info("clients are told other daemons' addresses", zap.Strings("brokers", moved))
	}
}

// change replaces the image by what decide makes of it, if that is something else, and returns once it is committed. decide
// may be called again.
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
