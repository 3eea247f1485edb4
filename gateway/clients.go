package gateway

import (
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// clientTraits are the properties of a client library that the gateway adapts to. ADR 22 explains those that concern failover.
type clientTraits struct {
	// marker is the kind of batch with which the client advances over offsets that hold no record for it.
	marker cache.Marker
	// aliases: the client may keep a coordinator's old address while the broker id stays the same, so it is given aliases.
	aliases bool
	// standbyAliases: the client is slow to leave the only broker that it knows. Java keeps dialling that broker instead of the bootstrap
	// servers; franz-go dials it between any two of them, and doubles its backoff each time.
	standbyAliases bool
	// lookupsBehindFetches: the client may send FindCoordinator on a connection that also carries its long polls.
	lookupsBehindFetches bool
	// retriesDeleteGroups: the client is known to repeat DeleteGroups after NOT_COORDINATOR.
	retriesDeleteGroups bool
}

var librdkafka = &clientTraits{marker: cache.EmptyControlBatch, aliases: true, lookupsBehindFetches: true}

// knownClients is keyed by the client software name of ApiVersions (KIP-511).
var knownClients = map[string]*clientTraits{
	// No name, or no ApiVersions request yet. kafka-go takes an empty batch for the start of the log, and hands control records to its
	// application.
	"": {marker: cache.NoMarker},

	"apache-kafka-java": {marker: cache.EmptyBatch, standbyAliases: true, retriesDeleteGroups: true},
	"kgo":               {marker: cache.EmptyBatch, aliases: true, standbyAliases: true, retriesDeleteGroups: true},
	"sarama":            {marker: cache.EmptyBatch},
	"kafka-python":      {marker: cache.EmptyBatch},
	"aiokafka":          {marker: cache.CommitBatch},
	"rskafka":           {marker: cache.NoMarker, aliases: true, lookupsBehindFetches: true}, // its consumer advances by records only
	kafka.SoftwareName:  {marker: cache.EmptyBatch},

	"librdkafka":                 librdkafka,
	"confluent-kafka-dotnet":     librdkafka,
	"confluent-kafka-go":         librdkafka,
	"confluent-kafka-javascript": librdkafka,
	"confluent-kafka-python":     librdkafka,
}

// unknownClient is for every other name. Applications can rename most libraries, so it may be librdkafka or franz-go.
var unknownClient = &clientTraits{marker: cache.CommitBatch, aliases: true, lookupsBehindFetches: true}

func traitsOf(software string) *clientTraits {
	if traits, ok := knownClients[software]; ok {
		return traits
	}
	return unknownClient
}
