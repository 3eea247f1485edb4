package scale

import (
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
)

// HasRepartitionSuffix reports whether a topic's name ends like that of a repartition topic of Kafka Streams.
func HasRepartitionSuffix(topic string) bool {
	return strings.HasSuffix(topic, "-repartition") || fkjoin.IsRepartitionTopic(topic)
}

// IsRepartitionTopic reports whether a topic has the name that Kafka Streams gives to a repartition topic of an application.
func IsRepartitionTopic(application, topic string) bool {
	return strings.HasPrefix(topic, application+"-") && HasRepartitionSuffix(topic)
}

// IsInternalTopic reports whether a topic has the name of a changelog or a repartition topic of an application.
func IsInternalTopic(application, topic string) bool {
	return IsRepartitionTopic(application, topic) || strings.HasPrefix(topic, application+"-") && strings.HasSuffix(topic, "-changelog")
}
