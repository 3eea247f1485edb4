package resolver

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// Topic is a topic's name, id and partition count.
type Topic = protocol.Topic

// Topics is the cache of Kafka's topics. [Source] implements it.
type Topics interface {
	// ByName and ByID read only the cache, and never block.
	ByName(name string) (Topic, bool)
	ByID(id image.TopicID) (Topic, bool)
	// Fresh reports whether Kafka has confirmed a cached topic within the given time. It is also true for a topic that is not cached
	// or has no id.
	Fresh(name string, within time.Duration) bool
	// Refresh fetches topics that the cache lacks, or whose partition count may have grown, and caches those that exist. An error
	// means that the request failed, and says nothing about the topics.
	Refresh(ctx context.Context, names []string, ids []image.TopicID) error
	// Gone queries up to two brokers, and is true only if each returns UNKNOWN_TOPIC_ID for the id.
	Gone(ctx context.Context, id image.TopicID) (bool, error)
	// Patience extends a timeout by a few of Kafka's recent response times. It never blocks.
	Patience(base time.Duration) time.Duration
}

// Offsets lists the offsets of partitions. [Source] implements it.
type Offsets interface {
	// List returns a response for each request, in the same order, at the latest when ctx ends. It does not retain the requests.
	List(ctx context.Context, requests []event.Ask) []event.ListedOffset
	// KnownEnd returns the last known high watermark, or [image.EndUnknown]. It takes no exclusive lock, and does not allocate.
	KnownEnd(topic string, id image.TopicID, partition int32) int64
}

// Clock is a resolver's only source of time.
type Clock interface {
	Now() time.Time
	NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool)
}

// Groups is the coordinator as a [Resolver] sees it. Its methods are called from any goroutine.
type Groups interface {
	// Leading reports whether this node leads.
	Leading() bool
	// AllTopics returns the topics of the image, and those in which any group has offsets.
	AllTopics() (known, held []Topic)
	// HeldBy returns the topics in which these groups have offsets; none unless this node leads.
	HeldBy(groups []string) []Topic
	// AssignsAny reports whether there is a range group or a consumer group.
	AssignsAny() bool
	// Subscribed returns the topics that members of such groups subscribe to.
	Subscribed() []string
	// SubscriptionsChanged receives a value when the result of Subscribed may have changed.
	SubscriptionsChanged() <-chan struct{}
	// TopicSeen reports a topic that is new to the image, has grown or has a new id. A topic without partitions means that Kafka
	// reports its id as unknown.
	TopicSeen(t Topic)
	// TopicGone reports a deleted topic, whose offsets are to be dropped.
	TopicGone(t Topic)
}

// Timing has a resolver's timeouts and intervals. Zero values get their defaults. A slow Kafka extends the timeouts.
type Timing struct {
	MetadataTimeout time.Duration // how long a request waits for the metadata of an unknown topic; default 3 s
	EndTimeout      time.Duration // how long a commit waits for log end offsets; default 1 s
	TopicFollow     time.Duration // how often the subscribed topics of range and consumer groups are refreshed; default 5 s
	RetryInterval   time.Duration // how often a failed Metadata request is retried; default 5 s
	TopicCheck      time.Duration // how often the topics of the image are compared with Kafka's; default 30 s
	TopicGone       time.Duration // least time between the two responses that prove a topic deleted; default 30 s
}

func (c *Timing) setDefaults() {
	if c.MetadataTimeout == 0 {
		c.MetadataTimeout = 3 * time.Second
	}
	if c.EndTimeout == 0 {
		c.EndTimeout = time.Second
	}
	if c.TopicFollow == 0 {
		c.TopicFollow = 5 * time.Second
	}
	if c.RetryInterval == 0 {
		c.RetryInterval = Backoff
	}
	if c.TopicCheck == 0 {
		c.TopicCheck = 30 * time.Second
	}
	if c.TopicGone == 0 {
		c.TopicGone = 30 * time.Second
	}
}

// Config configures a [Resolver]. Everything but Timing is required.
type Config struct {
	Topics  Topics
	Offsets Offsets
	Groups  Groups
	Image   *ImageTopics
	Clock   Clock
	Logger  *zap.Logger

	TopicFailed func() // counts a failed Metadata request
	EndFailed   func() // counts a failed or timed-out request for a log end offset

	Timing
}

// Resolver looks up the topics and log end offsets of group requests, and keeps the topics of the image in step with Kafka's. It
// decides when cached data suffices and how long a request waits for Kafka. It is safe for concurrent use.
type Resolver struct {
	cfg        Config
	ctx        context.Context
	metadata   *kafkaTopics
	health     kafkaHealth
	renewals   renewals
	failedEnds failedEnds

	// Methods that are bound once, so that a commit does not allocate them.
	isFresh    func(name string) bool
	endsOf     func(group string, topics []image.OffsetTopic, offsets []int64)
	cachedEnds func(topic *image.RangeTopic) bool
}

// New returns a resolver whose requests to Kafka end with ctx.
func New(ctx context.Context, cfg Config) *Resolver {
	cfg.setDefaults()
	r := &Resolver{
		cfg: cfg, ctx: ctx, failedEnds: failedEnds{at: make(map[event.Ask]time.Time)},
		metadata: &kafkaTopics{Topics: cfg.Topics},
		health:   kafkaHealth{retry: make(chan metadataRequest, 1)},
		renewals: renewals{names: make(map[string]struct{}), wake: make(chan struct{}, 1)},
	}
	r.isFresh = r.fresh
	r.endsOf = r.FindEnds
	r.cachedEnds = r.fillEnds
	return r
}

// Run does the background work, and returns when the resolver's context has ended.
func (r *Resolver) Run() {
	var running sync.WaitGroup
	running.Go(r.watchTopics)
	running.Go(r.awaitKafka)
	running.Go(r.renewTopics)
	running.Go(r.followTopics)
	running.Wait()
}

// Known returns the cached topics.
func (r *Resolver) Known() protocol.DeletedLookup { return r.metadata }

func (r *Resolver) withPatience(base time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx, r.cfg.Topics.Patience(base))
}
