package resolver

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// Topic is a topic's name, id and partition count.
type Topic = protocol.Topic

// Topics answers whether topics exist. [Source] implements it.
type Topics interface {
	// ByName and ByID look into the cache only and never block.
	ByName(name string) (Topic, bool)
	ByID(id image.TopicID) (Topic, bool)
	// Fresh reports whether Kafka has confirmed a cached topic within the given time. It is also true for a topic that is not cached
	// or has no id.
	Fresh(name string, within time.Duration) bool
	// Ask asks Kafka for names and ids that the cache lacks, or whose partition count may have grown, and fills the cache
	// with those that exist. An error means that Kafka could not be asked, which says nothing about the topics.
	Ask(ctx context.Context, names []string, ids []image.TopicID) error
	// Gone asks Kafka, at up to two different brokers, whether the id is unknown: true only if every one asked answered
	// UNKNOWN_TOPIC_ID.
	Gone(ctx context.Context, id image.TopicID) (bool, error)
}

// Offsets asks Kafka for offsets of partitions. [Source] implements it.
type Offsets interface {
	// List returns an answer for each ask, in their order, at the end of ctx at the latest. Asks are not kept.
	List(ctx context.Context, asks []event.Ask) []event.ListedOffset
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
	// TopicSeen reports a topic that is new to the image, has grown or has a new id; with no partitions, that Kafka calls its id unknown.
	TopicSeen(t Topic)
	// TopicGone reports a deleted topic, whose offsets are to be dropped.
	TopicGone(t Topic)
}

// Timing has a resolver's time-outs and intervals. Zero values get their defaults.
type Timing struct {
	AskTimeout  time.Duration // how long a request waits for Kafka to tell of an unknown topic; default 3 s
	EndTimeout  time.Duration // how long a commit waits for Kafka to tell where a log ends; default 1 s
	TopicFollow time.Duration // how often the subscribed topics of range and consumer groups are asked about; default 5 s
	AskAgain    time.Duration // how often Kafka is asked again while it does not answer; default 5 s
	TopicCheck  time.Duration // how often the topics of the image are compared with Kafka's; default 30 s
	TopicGone   time.Duration // least time between the two answers that make a topic gone; default 30 s
}

func (c *Timing) setDefaults() {
	if c.AskTimeout == 0 {
		c.AskTimeout = 3 * time.Second
	}
	if c.EndTimeout == 0 {
		c.EndTimeout = time.Second
	}
	if c.TopicFollow == 0 {
		c.TopicFollow = 5 * time.Second
	}
	if c.AskAgain == 0 {
		c.AskAgain = Backoff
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

	TopicFailed func() // counts a question about topics that failed
	EndFailed   func() // counts a log end that Kafka did not give in time

	Timing
}

// Resolver answers the questions of group requests about topics and log ends, and keeps the topics of the image in step with
// Kafka's. It decides when a cached answer will do and how long a request waits for Kafka. It is safe for concurrent use.
type Resolver struct {
	cfg      Config
	ctx      context.Context
	known    *kafkaTopics
	asked    askState
	renewals renewals
	ends     *logEnds

	// Methods that are bound once, so that a commit does not allocate them.
	isFresh    func(name string) bool
	endsOf     func(group string, topics []image.OffsetTopic, offsets []int64)
	cachedEnds func(topic *image.RangeTopic) bool
}

// New returns a resolver whose questions to Kafka end with ctx.
func New(ctx context.Context, cfg Config) *Resolver {
	cfg.setDefaults()
	r := &Resolver{
		cfg: cfg, ctx: ctx, ends: newLogEnds(),
		known:    &kafkaTopics{Topics: cfg.Topics},
		asked:    askState{again: make(chan topicQuestion, 1)},
		renewals: renewals{names: make(map[string]struct{}), wake: make(chan struct{}, 1)},
	}
	r.isFresh, r.endsOf, r.cachedEnds = r.fresh, r.FindEnds, r.ends.fill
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
func (r *Resolver) Known() protocol.DeletedLookup { return r.known }
