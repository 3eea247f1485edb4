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

// NamedAfter returns the repartition topics that the DSL would name after the aggregation or join with this changelog.
func NamedAfter(changelog string) []string {
	store := strings.TrimSuffix(changelog, "-changelog")
	topics := []string{store + "-repartition"}
	for _, suffix := range []string{"-this-join-store", "-outer-this-join-store"} {
		if join, ok := strings.CutSuffix(store, suffix); ok {
			topics = append(topics, join+"-left-repartition", join+"-right-repartition")
		}
	}
	return topics
}
