package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/guardmember"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Config configures adoption and the mirror. All fields but Guard are required.
type Config struct {
	Directory *kafka.Directory
	Watch     *watch.Watch
	Clock     coordinator.Clock
	// Adopts and Mirrors report whether each is enabled now. Adopts is called for many requests and must be cheap.
	Adopts, Mirrors func() bool
	// Upgraded returns an error while a daemon of the cluster does not support the Link record.
	Upgraded func() error
	// Guard returns the guard member of a group whose home is the daemon. Such a group is mirrored whatever Mirrors says. It runs on the
	// loop, and must not block. Nil: no group has one.
	Guard    func(group string) (guardmember.Identity, bool)
	Interval time.Duration // between rounds of the mirror, positive
	Metrics  prometheus.Registerer
	Logger   *zap.Logger
}

// Bridge is the daemon's access to Kafka's own groups. It implements [coordinator.Adopter].
type Bridge struct {
	cfg      Config
	client   Client
	metrics  metrics
	warnings *zap.Logger               // sampled, since clients and the mirror retry without end
	timedOut atomic.Pointer[time.Time] // when a request to Kafka for an adoption last timed out
}

// New registers the metrics. It starts nothing.
func New(cfg Config) *Bridge {
	const linesPerMinute = 5
	sampled := zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Minute, linesPerMinute, 0)
	})
	return &Bridge{cfg: cfg, client: Client{cfg.Directory.Client()}, metrics: newMetrics(cfg.Metrics), warnings: cfg.Logger.WithOptions(sampled)}
}

var (
	errMembersOnKafka = errors.New("the group still has members on Kafka: stop them")
	errKafkaTimedOut  = errors.New("the last request to Kafka timed out")
)

// Enabled implements [coordinator.Adopter].
func (b *Bridge) Enabled() bool { return b.cfg.Adopts() }

// Upgraded implements [coordinator.Adopter].
func (b *Bridge) Upgraded() error { return b.cfg.Upgraded() }

// Adopted implements [coordinator.Adopter].
func (b *Bridge) Adopted(group string) {
	b.metrics.adopted.Inc()
	b.cfg.Logger.Info("the group begins at Kafka's offsets", zap.String("group", group))
}

// Offsets implements [coordinator.Adopter].
func (b *Bridge) Offsets(ctx context.Context, names []string, use coordinator.Use) (map[string][]image.OffsetTopic, error) {
	// A request that waits for Kafka blocks its connection, so after a timeout the next requests fail at once.
	if at := b.timedOut.Load(); at != nil && b.cfg.Clock.Now().Sub(*at) < resolver.ShortBackoff {
		return nil, b.postpone(names[0], errKafkaTimedOut)
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Directory.Patience(kafka.RequestTimeout))
	defer cancel()
	found := make(map[string][]image.OffsetTopic)
	for name, g := range b.client.Read(ctx, names...) {
		topics, err := b.adoptable(ctx, g, use)
		if err != nil {
			if ctx.Err() != nil {
				b.timedOut.Store(new(b.cfg.Clock.Now()))
			}
			return nil, b.postpone(name, err)
		}
		if len(topics) > 0 {
			found[name] = topics
		}
	}
	return found, nil
}

func (b *Bridge) postpone(group string, err error) error {
	b.metrics.postponed.Inc()
	b.warnings.Warn("a new group waits for Kafka's offsets", zap.String("group", group), zap.Error(err))
	return err
}

func (b *Bridge) adoptable(ctx context.Context, g *Group, use coordinator.Use) ([]image.OffsetTopic, error) {
	switch {
	case g.HasMembers && use == coordinator.ToConsume:
		return nil, errMembersOnKafka
	case g.HasMembers && use == coordinator.ToDelete:
		return nil, nil // the group is not the daemon's to delete
	case g.Err != nil || len(g.Offsets) == 0:
		return nil, g.Err
	}
	if use != coordinator.ToRead {
		if err := b.cfg.Upgraded(); err != nil {
			return nil, err
		}
	}
	if err := b.cfg.Directory.RefreshTopics(ctx, g.Offsets.Topics(), nil); err != nil {
		return nil, fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	// A broker may not know a topic yet, so its offsets stay. The daemon drops them later if the topic is really gone.
	g.Offsets.keepPresent(func(name string) (image.TopicID, bool) {
		id, _ := b.topicID(name)
		return id, true
	})
	return g.Offsets.byTopic(), nil
}

func (b *Bridge) topicID(name string) (image.TopicID, bool) {
	id, _, ok := b.cfg.Directory.LookupName(name)
	return id, ok
}
