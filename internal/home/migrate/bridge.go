package migrate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Config configures adoption and the mirror. All fields but Guard, Owns, OnKafka, Adopted and Reread are required.
type Config struct {
	Directory *kafka.Directory
	Watch     *watch.Watch
	Clock     coordinator.Clock
	// Adopts and Mirrors report whether each is enabled now. Adopts is called for many requests and must be cheap.
	Adopts, Mirrors func() bool
	// Right returns what the proof of a group asks for.
	Right func() Right
	// Unproved makes Kafka the home of a group whose proof has failed for a request that names topics. It may block.
	Unproved func(group string, missing proof.MissingACL, topics []string)
	// OnKafka is called when a client wants to use an empty group that has members on Kafka, and no guard member. It reports whether the
	// group's home is Kafka now, and may block. False or nil: the client waits.
	OnKafka func(group string) bool
	// Adopted is called when a group has taken Kafka's offsets in order to start. It may block.
	Adopted func(group string)
	// Reread answers each question by the fetches under some client ids since a time, with false in any doubt. It may block.
	Reread func(ctx context.Context, group string, clientIDs []string, since time.Time, questions []Rereading) []bool
	// Guard returns the guard member of a group whose home is the daemon. Such a group is mirrored whatever Mirrors says. It runs on the
	// loop, and must not block. Nil: no group has one.
	Guard func(group string) (guardmember.Identity, bool)
	// Owns reports whether a guard member is this installation's. It must not block. Nil: all are.
	Owns func(group, memberID string) bool
	// Follows reports whether a group is mirrored whatever Mirrors says, even without a guard member. It is called like Guard, and may be nil.
	Follows func(group string) bool
	// FollowsAll reports whether Follows is true for each group of the daemon.
	FollowsAll func() bool
	// AtKafka reports whether a group's home is Kafka. It must not block.
	AtKafka   func(group string) bool
	Retention func() time.Duration // of the daemon's offsets
	Interval  time.Duration        // between rounds of the mirror, positive
	Metrics   prometheus.Registerer
	Logger    *zap.Logger
}

// Bridge is the daemon's access to Kafka's own groups. It implements [coordinator.Adopter].
type Bridge struct {
	cfg        Config
	metrics    metrics
	warnings   *zap.Logger       // sampled, since clients and the mirror retry without end
	loop       *coordinator.Loop // set by [Bridge.Mirror], before the first request
	pool       *guardmember.Pool // set by [Bridge.Attach], before the first hand-over
	pace       *pace
	locks      groupLocks
	queues     queues   // of looks
	retentions sync.Map // broker id to brokerRetention
	topics     topicHistory
	epochs     sync.Map                        // group to logEpochs
	restores   sync.Map                        // group to *restore
	bothSides  atomic.Pointer[map[string]bool] // never nil
}

// New registers the metrics. It starts nothing.
func New(cfg Config) *Bridge {
	const linesPerMinute = 5
	sampled := zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Minute, linesPerMinute, 0)
	})
	b := &Bridge{
		cfg: cfg, metrics: newMetrics(cfg.Metrics), warnings: cfg.Logger.WithOptions(sampled), pace: newPace(), queues: queues{directory: cfg.Directory},
	}
	b.bothSides.Store(new(map[string]bool))
	return b
}

// Enabled implements [coordinator.Adopter].
func (b *Bridge) Enabled() bool { return b.cfg.Adopts() }

func (b *Bridge) client() Client { return Client{b.cfg.Directory.ClientFor(kafka.ForMirror)} }

// reading returns a reader to which the guard member of another installation is a member. groups have its baselines.
func (b *Bridge) reading(client Client, stable bool, groups ...coordinator.Standing) reading {
	return reading{Client: client, stable: stable, owns: b.cfg.Owns, baselines: b.baselinesOf(groups)}
}

// withIDs gives offsets the ids of their topics, which must have been looked up just now. A broker may not know a topic yet, so its
// offsets stay. The daemon drops them later if the topic is really gone.
func (b *Bridge) withIDs(offsets Offsets) []image.OffsetTopic {
	offsets.keepPresent(func(name string) (image.TopicID, bool) {
		id, _ := b.topicID(name)
		return id, true
	})
	return offsets.ByTopic()
}

func (b *Bridge) topicID(name string) (image.TopicID, bool) {
	id, _, ok := b.cfg.Directory.LookupName(name)
	return id, ok
}
