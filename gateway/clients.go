package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// clientTraits are the properties of a client library that the gateway adapts to. ADR 22 explains the traits that affect failover.
type clientTraits struct {
	// marker is the kind of batch with which the client advances over offsets that hold no record for it.
	marker cache.Marker
	// library is nil unless its consumers can be told from its producers.
	library *library
	// java: it is Apache Kafka's own client.
	java bool
	// allCodecs: the library decompresses snappy, lz4 and zstd as it is installed. In kafkajs, kafka-python, aiokafka and rskafka they are
	// optional packages or features; those clients, and all that may be one of them, get such batches uncompressed.
	allCodecs bool
	// maybeKafkaGo: the client has sent ApiVersions v0, as kafka-go and aiokafka do. Only kafka-go continues with Fetch v10.
	maybeKafkaGo bool
	// refresh is when a consumer learns of further partitions.
	refresh lane.Refresh
	// refreshesAsLeader: only as its group's leader does it read Metadata before it hands an assignment to the application.
	refreshesAsLeader bool
	// aliases: the client may keep a coordinator's old address while the broker id stays the same, so it is given aliases.
	aliases bool
	// standbyAliases: the client is slow to leave the only broker that it knows. Java keeps dialling that broker instead of the bootstrap
	// servers; franz-go dials it between any two of them, and doubles its backoff each time.
	standbyAliases bool
	// lookupsAfterFetches: the client may send FindCoordinator on a connection that also carries its long polls.
	lookupsAfterFetches bool
	// retriesAdmin: the client is known to repeat the description or deletion of a group after NOT_COORDINATOR.
	retriesAdmin bool
}

// kafkaGoFetch is the highest Fetch version of kafka-go's consumer.
const kafkaGoFetch = 10

var librdkafka = &clientTraits{library: libRdkafka, marker: cache.EmptyControlBatch, allCodecs: true, aliases: true, lookupsAfterFetches: true, refresh: lane.RefreshOnDemand, refreshesAsLeader: true}

// knownClients is keyed by the client software name of ApiVersions (KIP-511).
var knownClients = map[string]*clientTraits{
	"apache-kafka-java": {java: true, marker: cache.EmptyBatch, allCodecs: true, standbyAliases: true, retriesAdmin: true, refresh: lane.RefreshOnDemand},
	"kgo":               {library: libFranz, marker: cache.EmptyBatch, allCodecs: true, aliases: true, standbyAliases: true, retriesAdmin: true, refresh: lane.RefreshThrottled},
	"sarama":            {library: libSarama, marker: cache.EmptyBatch, allCodecs: true, refresh: lane.RefreshOnDemand},
	"kafka-python":      {marker: cache.EmptyBatch, refresh: lane.RefreshOnDemand},
	"aiokafka":          {marker: cache.CommitBatch, refresh: lane.RefreshOnDemand},
	"rskafka":           {marker: cache.NoMarker, aliases: true, lookupsAfterFetches: true}, // its consumer advances by records only
	kafka.SoftwareName:  {marker: cache.EmptyBatch, allCodecs: true},

	"librdkafka":                 librdkafka,
	"confluent-kafka-dotnet":     librdkafka,
	"confluent-kafka-go":         librdkafka,
	"confluent-kafka-javascript": librdkafka,
	"confluent-kafka-python":     librdkafka,
}

// unknownClient is for every other name. Applications can rename most libraries, so it may be librdkafka or franz-go.
var unknownClient = &clientTraits{marker: cache.CommitBatch, aliases: true, lookupsAfterFetches: true, refreshesAsLeader: true}

// Clients without a name, or without an ApiVersions request on the connection: kafkajs sends one on its first connection only. They get
// no marker, because kafka-go takes an empty batch for the start of the log, and hands control records to its application.
var (
	unnamedClient   = &clientTraits{marker: cache.NoMarker}
	unnamedClientV0 = &clientTraits{marker: cache.NoMarker, maybeKafkaGo: true, refresh: lane.RefreshOnDemand}
)

func traitsOf(req *kmsg.ApiVersionsRequest) *clientTraits {
	switch traits, ok := knownClients[req.ClientSoftwareName]; {
	case ok:
		return traits
	case req.Version == 0:
		return unnamedClientV0
	case req.ClientSoftwareName == "":
		return unnamedClient
	}
	return unknownClient
}

// markerFor returns the marker for a Fetch response of a version.
func (c *clientTraits) markerFor(fetchVersion int16) cache.Marker {
	if c.maybeKafkaGo && fetchVersion > kafkaGoFetch { // aiokafka, which names itself only from 0.15 on
		return cache.CommitBatch
	}
	return c.marker
}

// lacks returns the codecs that the client may be unable to decompress in a Fetch response of a version.
func (c *clientTraits) lacks(fetchVersion int16) split.Codecs {
	switch {
	case !c.allCodecs && (!c.maybeKafkaGo || fetchVersion != kafkaGoFetch):
		return split.Snappy | split.LZ4 | split.Zstd
	case fetchVersion < versionFetchZstd:
		return split.Zstd
	}
	return 0
}
