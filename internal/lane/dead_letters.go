package lane

import (
	"slices"
	"strings"
	"time"
)

// Some frameworks send a failed record to another topic under its own partition number, which may be a lane's. Such a dead-letter topic
// gets a table with blank numbers only, so that the producer finds the number.

const anyProducers = "*any-producers"

// AnyProducersAt returns the scoped client that stands for all producers on a host. Their client ids need not resemble those of the members.
func AnyProducersAt(host string) Client { return Client{ID: anyProducers, Host: host} }

// ProducersAt is [AnyProducersAt] for Java's producers, and those with its client ids. Daemons before cluster version 2 know only this one.
func ProducersAt(host string) Client { return Client{ID: "*producers", Host: host} }

// ProducersNamed returns the scoped client that stands for the producers with a client id on any host, if they read the metadata of all
// topics at their start. A new member's host is not known that early.
func ProducersNamed(id string) Client {
	return Client{ID: "*producers of " + id[:min(len(id), maxNamedID)]}
}

// maxNamedID keeps the id of [ProducersNamed] within the length of a client id.
const maxNamedID = 255

// HighestCountOf returns the highest [ScopedClient.Count] that a client can be shown, be it as a producer of dead letters.
func (t *Table) HighestCountOf(c Client) int32 {
	if t == nil {
		return 0
	}
	return max(t.CountOf(c), t.CountOf(AnyProducersAt(c.Host)), t.CountOf(ProducersAt(c.Host)), t.CountOf(ProducersNamed(c.ID)))
}

// TakesDeadLetters reports whether a table shows its numbers to [AnyProducersAt] any host.
func (t *Table) TakesDeadLetters() bool {
	return t != nil && slices.ContainsFunc(t.Scope, func(v ScopedClient) bool { return v.ID == anyProducers })
}

// CountAhead returns the count of a dead-letter topic whose topic's members are shown a count. It covers the lanes of their next one too.
func CountAhead(count int32) int32 { return min(count+maxHeadroom, MaxNumbers) }

// StaleProducer is a possible producer whose copy of the metadata of a dead-letter topic has fewer numbers than it would be shown now.
type StaleProducer struct {
	Client
	Count      int32         // the [ScopedClient.Count] of its copy, or 0
	For        time.Duration // how much longer it may use that
	Reconnects bool          // it would replace the copy sooner if its connections were closed
}

// isSpringSuffix reports whether a suffix is a default of Spring Kafka. A retry topic may end in a delay, an index, or both.
func isSpringSuffix(suffix string) bool {
	if numbers, ok := strings.CutPrefix(suffix, "-retry-"); ok {
		return strings.Trim(numbers, "-0123456789") == ""
	}
	return suffix == ".DLT" || suffix == "-dlt" || suffix == "-retry"
}

// maxDeadLetterTopics bounds the topics with a default name that follow one topic.
const maxDeadLetterTopics = 64

// CloudStreamDeadLetters returns the default name of the dead-letter topic in Spring Cloud Stream.
func CloudStreamDeadLetters(topic, group string) string { return "error." + topic + "." + group }

// SpringDeadLetters returns those of some sorted names to which Spring Kafka by default sends the failed records of a topic. Those of a
// retry topic go on to the other topics of its main topic.
func SpringDeadLetters(topic string, names []string) (found []string) {
	mains := []string{topic}
	if at := strings.LastIndex(topic, "-retry"); at > 0 && isSpringSuffix(topic[at:]) {
		mains = append(mains, topic[:at])
	}
	for _, main := range mains {
		first, _ := slices.BinarySearch(names, main)
		for _, name := range names[first:] {
			suffix, ok := strings.CutPrefix(name, main)
			if !ok || len(found) == maxDeadLetterTopics {
				break
			}
			if name != topic && isSpringSuffix(suffix) {
				found = append(found, name)
			}
		}
	}
	return found
}
