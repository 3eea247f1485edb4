package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// DrainPolicy decides the owner of a range that is not released in time.
type DrainPolicy string

// The drain policies.
const (
	DrainWait  DrainPolicy = "wait"  // the range stays with its owner; other ranges still move
	DrainSteal DrainPolicy = "steal" // the range is reassigned at the committed frontier: duplicates and a short overlap are possible
)

// PlainJoin says how a plain member gets a partition that range members share.
type PlainJoin string

// The policies of plain joins.
const (
	PlainAlign  PlainJoin = "align"  // all ranges are first brought to one offset: nothing is repeated
	PlainLW     PlainJoin = "lw"     // at once, from the low watermark: records above it are repeated
	PlainReject PlainJoin = "reject" // a plain member cannot join a range group
	PlainTake   PlainJoin = "take"   // as align, and plain members may take the last partition of range members
)

// Config holds the settings of the group coordinator under Kafka's own names. Apply reads none: records carry the values that it needs.
// So nodes may differ, and the leader's settings apply.
type Config struct {
	MinSessionTimeout      time.Duration // group.min.session.timeout.ms, default 6000
	MaxSessionTimeout      time.Duration // group.max.session.timeout.ms, default 1800000
	InitialRebalanceDelay  time.Duration // group.initial.rebalance.delay.ms, default 3000
	MaxSize                int           // group.max.size, default 2147483647, at least 1
	OffsetMetadataMaxBytes int           // offset.metadata.max.bytes, default 4096, counted in UTF-16 code units
	OffsetsRetention       time.Duration // offsets.retention.minutes, default 10080
	RetentionCheckInterval time.Duration // offsets.retention.check.interval.ms, default 600000
	OffsetCommitTimeout    time.Duration // offsets.commit.timeout.ms, default 5000

	// The settings of range groups.
	Assign          assignment.Func // computes the target assignment; nil: range members are refused
	DrainTimeout    time.Duration   // group.keyrange.drain.timeout.ms, default 60000
	DrainPolicy     DrainPolicy     // group.keyrange.drain.policy, default wait
	PlainJoin       PlainJoin       // group.keyrange.plain.join, default align
	AlignTimeout    time.Duration   // group.keyrange.align.timeout.ms, default 60000: how long a hand-over to a plain member may be prepared
	MaxSteps        int             // group.keyrange.max.steps, default 256: the most steps in a partition's frontier
	MaxRanges       int             // group.keyrange.max.ranges, default 256: the most ranges in a partition
	MaxOwners       int             // group.keyrange.max.owners.per.partition, default 32
	ReadCommitted   bool            // group.keyrange.isolation=read_committed; default read_uncommitted
	HotSlotPerMille int             // group.keyrange.hot.slot.permille, default 300: the share of its worker's time beyond which a slot gets a range of its own; 0: never
	RebalancePause  time.Duration   // group.keyrange.rebalance.pause.ms, default 3000: least time between two decisions that take ranges from live workers
	SplitByCounts   bool            // group.keyrange.split.by=counts; default work: a backlog splits a partition, and weighs workers
	LogCheck        time.Duration   // group.keyrange.log.check.ms, default 30000: how often log start and end offsets are looked up

	Consumer ConsumerConfig
	Streams  StreamsConfig
	Lanes    LaneConfig

	// IsView reports whether a topic is a view, whose partitions have no key ranges; nil: none is. It must not block.
	IsView func(topic string) bool
	// TopicOfView returns the topic that a view shows, or "" for another name; nil: not known. It must not block.
	TopicOfView func(name string) string
	// ClusterVersion returns the version that all daemons have; nil: the current one. It must not block.
	ClusterVersion func() version.Version
}

// Reached reports whether the records of a version may be written. A daemon below that version would exit at the first of them.
func (c *Config) Reached(v version.Version) bool {
	return c.ClusterVersion == nil || c.ClusterVersion() >= v
}

// LaneConfig holds the settings of lanes. Its functions must not block.
type LaneConfig struct {
	Enabled bool                    // the machine's owner answers [event.LaneLookups]; otherwise no group gets lanes
	Groups  func(group string) bool // group.lanes.groups: the groups that have lanes unless their own mode says otherwise; nil: none
	AnyHost bool                    // group.lanes.scope=client-id: a member's client id is shown lanes from any host
	// AllRequests is group.lanes.shown.to=all: producers with a member's client id are shown lanes too.
	AllRequests bool
	// Inspects says that the machine's owner answers [event.Inspection]. Otherwise all members count as fit for lanes.
	Inspects bool
	// Fenced says that the machine's owner passes [event.LanesServed] and [event.ClaimLanes], and looks into the unproven offsets of each
	// commit first. Otherwise a member may commit any offset of its lanes.
	Fenced bool
	// RateUse returns the measurement of a group with a rate limit, or nil. It must not block. If it is nil, such a group counts as at its limit.
	RateUse func(group string) *lane.RateUse
	// SharedRates returns each [lane.RateUse.SharedClientID], by group. It must not block, and may be nil.
	SharedRates func() map[string]string
}

// NewMemberJoinTimeout is how long a new member may take to finish its first join (Kafka: not configurable).
const NewMemberJoinTimeout = 5 * time.Minute

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout:      6 * time.Second,
		MaxSessionTimeout:      30 * time.Minute,
		InitialRebalanceDelay:  3 * time.Second,
		MaxSize:                1<<31 - 1,
		OffsetMetadataMaxBytes: 4096,
		OffsetsRetention:       7 * 24 * time.Hour,
		RetentionCheckInterval: 10 * time.Minute,
		OffsetCommitTimeout:    5 * time.Second,
		DrainTimeout:           time.Minute,
		DrainPolicy:            DrainWait,
		PlainJoin:              PlainAlign,
		AlignTimeout:           time.Minute,
		MaxSteps:               256,
		MaxRanges:              256,
		MaxOwners:              32,
		HotSlotPerMille:        300,
		RebalancePause:         3 * time.Second,
		LogCheck:               30 * time.Second,
		Consumer:               defaultConsumerConfig(),
		Streams:                defaultStreamsConfig(),
	}
}
