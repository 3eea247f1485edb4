package clients

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Library describes a client library: how it is recognised, and the traits to which the gateway adapts. It is never changed.
type Library struct {
	// How it is recognised. A known name decides all traits. The client id and the versions are weaker evidence: see identify.go.

	// names are its software names in ApiVersions (KIP-511).
	names []string
	// defaultID is its client id unless the application sets one. idPrefix begins a default id that varies.
	defaultID, idPrefix string
	// skipsName: it does not name itself on each connection, so its default id must tell how it refreshes Metadata.
	skipsName bool
	// newest has its highest versions of some APIs, which tell it from other clients without a name.
	newest map[kmsg.Key]int16
	// fetchesAfterV0 has the versions of Fetch that tell it from the other libraries that begin with ApiVersions v0. They decide its
	// traits for fetches.
	fetchesAfterV0 versions

	// Fetches.

	// marker is the kind of batch with which the client advances over offsets that hold no record for it.
	marker cache.Marker
	// allCodecs: it decompresses snappy, lz4 and zstd as it is installed. Where these are optional packages or features, the client gets
	// such batches uncompressed.
	allCodecs bool

	// Offsets.

	// StartsAtUnstable is set if the client may start a partition at the offset that comes with UNSTABLE_OFFSET_COMMIT.
	StartsAtUnstable bool

	// Failover (ADR 22).

	// Aliases is set if the client may keep a coordinator's old address while the broker id stays the same. It is given aliases.
	Aliases bool
	// StandbyAliases is set if the client is slow to leave the only broker that it knows. Java keeps dialling that broker instead of the
	// bootstrap servers; franz-go dials it between any two of them, and doubles its backoff each time.
	StandbyAliases bool
	// LookupsAfterFetches is set if the client may send FindCoordinator on a connection that also carries its long polls.
	LookupsAfterFetches bool
	// RetriesAdmin is set if the client is known to repeat the description or deletion of a group after NOT_COORDINATOR.
	RetriesAdmin bool
	// RestatesAfterAnyError is set if the client states all fields of a ConsumerGroupHeartbeat after any error (D40).
	RestatesAfterAnyError bool

	// How a member learns of its lanes.

	// refresh is when a consumer learns of further partitions.
	refresh lane.Refresh
	// signs tell the leader how its members read Metadata.
	signs lane.Signs
	// refreshesAsLeader: only as its group's leader does it read Metadata before it hands an assignment to the application. So it is made
	// the leader of a group of one.
	refreshesAsLeader bool
	// decoyTopicID: with the consumer protocol it reads Metadata only for an unknown topic id. So its assignment names one.
	decoyTopicID bool
	// decoySubscription: it asks a random broker for Metadata, on a connection that shows no role. So it leads a group of one that
	// subscribes to a decoy, which it then names in each request.
	decoySubscription bool

	// Which of its requests are shown lanes.

	// distinct: its consumers can be told from its producers. All requests of other libraries are shown lanes: a Java consumer, for one,
	// may ask for ever on a connection that carries nothing else.
	distinct bool
	// combines: one client object can both consume and produce, so a fetch does not rule out a producer.
	combines bool
	// forbidsAutoCreation: by default its consumers send allow_auto_topic_creation=false, and its producers do not.
	forbidsAutoCreation bool
	// shownWhileRejoining: its members name their topics in Metadata before they join, and its producers only after an error. So such a
	// request is shown lanes while a member rejoins.
	shownWhileRejoining bool
	// spareConnection: its consumers ask for Metadata on an idle connection, which they open beside each one for fetches.
	spareConnection bool
	// unqueued: its producers queue no records by partition, so their partition count may fall outside a transaction.
	unqueued bool

	// How a producer learns of the numbers of a dead-letter topic.

	// awaitsPartitions: its producer reads Metadata until it finds a partition that it does not know.
	awaitsPartitions bool
	// refreshesAtClose: its producer keeps a connection open, and reads Metadata when it loses one.
	refreshesAtClose bool
	// keepsConnection: it keeps the connection on which it has read Metadata for as long as it runs.
	keepsConnection bool
	// copyAge is how long it uses a Metadata response by default, if that is longer than usual.
	copyAge time.Duration
	// readsAllTopics: its producer may take a topic from a response for all topics.
	readsAllTopics bool
	// copiesAtStart: it does so at its start, before the daemon knows its host for a member's. So the members' client ids count on any host.
	copiesAtStart bool
}

// versions includes both bounds. The zero value is empty.
type versions struct{ from, to int16 }

func (v versions) has(version int16) bool { return v.to > 0 && v.from <= version && version <= v.to }

// libraries has a row for each known client library.
var libraries = []*Library{
	{
		names:  []string{"apache-kafka-java"},
		marker: cache.EmptyBatch, allCodecs: true,
		StandbyAliases: true, RetriesAdmin: true, RestatesAfterAnyError: true,
		refresh: lane.RefreshOnDemand, signs: lane.AsksAfterJoin, awaitsPartitions: true,
	},
	{
		names:     []string{"librdkafka", "confluent-kafka-dotnet", "confluent-kafka-go", "confluent-kafka-javascript", "confluent-kafka-python"},
		defaultID: "rdkafka",
		marker:    cache.EmptyControlBatch, allCodecs: true, StartsAtUnstable: true,
		Aliases: true, LookupsAfterFetches: true,
		refresh: lane.RefreshOnDemand, signs: lane.Declares | lane.AsksAfterJoin, refreshesAsLeader: true, decoyTopicID: true,
		distinct: true, forbidsAutoCreation: true,
		refreshesAtClose: true,
	},
	{
		names: []string{"kgo"}, defaultID: "kgo", // franz-go
		marker: cache.EmptyBatch, allCodecs: true,
		Aliases: true, StandbyAliases: true, RetriesAdmin: true,
		refresh: lane.RefreshThrottled, signs: lane.AsksAgain | lane.AsksAfterJoin, decoySubscription: true,
		distinct: true, combines: true,
	},
	{
		names: []string{"sarama"}, defaultID: "sarama",
		marker: cache.EmptyBatch, allCodecs: true,
		refresh: lane.RefreshOnDemand, signs: lane.AsksBeforeJoin,
		distinct: true, combines: true, shownWhileRejoining: true,
		keepsConnection: true, copyAge: 10 * time.Minute, readsAllTopics: true, copiesAtStart: true,
	},
	{
		defaultID: "kafkajs", skipsName: true, newest: map[kmsg.Key]int16{kmsg.Produce: 7, kmsg.Fetch: 11, kmsg.Metadata: 6},
		refresh: lane.RefreshOnDemand, signs: lane.AsksAfterJoin,
		distinct: true, spareConnection: true, unqueued: true,
		keepsConnection: true,
	},
	{
		names: []string{"kafka-python"}, idPrefix: "kafka-python-", skipsName: true, marker: cache.EmptyBatch, refresh: lane.RefreshOnDemand,
		refreshesAtClose: true, readsAllTopics: true,
	},
	// aiokafka names itself only from 0.15 on.
	{
		names: []string{"aiokafka"}, fetchesAfterV0: versions{11, math.MaxInt16}, marker: cache.CommitBatch, refresh: lane.RefreshOnDemand,
		refreshesAtClose: true, readsAllTopics: true,
	},
	// kafka-go takes an empty batch for the start of the log, and hands control records to its application.
	{fetchesAfterV0: versions{10, 10}, marker: cache.NoMarker, allCodecs: true},
	// The consumer of rskafka advances by records only.
	{names: []string{"rskafka"}, marker: cache.NoMarker, Aliases: true, LookupsAfterFetches: true},
	{names: []string{kafka.SoftwareName}, marker: cache.EmptyBatch, allCodecs: true},
}

// A client without a known name gets the traits that are safe for each library that it may be.
var (
	// renamed has any other name. Applications can rename most libraries, so it may be librdkafka or franz-go.
	renamed = &Library{marker: cache.CommitBatch, StartsAtUnstable: true, Aliases: true, LookupsAfterFetches: true, refreshesAsLeader: true}
	// unnamed has sent no name, or no ApiVersions: kafkajs sends that on its first connection only. It may also be kafka-go.
	unnamed = &Library{marker: cache.NoMarker}
	// unnamedV0 has sent ApiVersions v0, as kafka-go and aiokafka do.
	unnamedV0 = &Library{marker: cache.NoMarker, refresh: lane.RefreshOnDemand, refreshesAtClose: true, readsAllTopics: true}
)
