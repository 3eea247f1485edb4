package scale

import (
	"regexp"
	"strings"
)

// foreignKeyTopic matches the two repartition topics of a foreign-key join, with a given or a generated name.
var foreignKeyTopic = regexp.MustCompile(`-(?:subscription-(?:registration|response)|SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d+)-topic$`)

// IsForeignKeyTopic reports whether a topic's name ends like that of the subscriptions or the responses of a foreign-key join.
func IsForeignKeyTopic(topic string) bool { return foreignKeyTopic.MatchString(topic) }

// HasRepartitionSuffix reports whether a topic's name ends like that of a repartition topic of Kafka Streams.
func HasRepartitionSuffix(topic string) bool {
	return strings.HasSuffix(topic, "-repartition") || foreignKeyTopic.MatchString(topic)
}

// IsRepartitionTopic reports whether a topic has the name that Kafka Streams gives to a repartition topic of an application.
func IsRepartitionTopic(application, topic string) bool {
	return strings.HasPrefix(topic, application+"-") && HasRepartitionSuffix(topic)
}

// IsInternalTopic reports whether a topic has the name of a changelog or a repartition topic of an application.
func IsInternalTopic(application, topic string) bool {
	return IsRepartitionTopic(application, topic) || strings.HasPrefix(topic, application+"-") && strings.HasSuffix(topic, "-changelog")
}
