package lane

import (
	"slices"
	"strings"
)

// Some frameworks send a failed record to another topic under its own partition number, which may be a lane's. Such a dead-letter topic
// gets a table with blank numbers only, so that the producer finds the number.

// ProducersAt returns the scoped client that stands for all producers on a host. Their client ids need not resemble those of the members.
func ProducersAt(host string) Client { return Client{ID: "*producers", Host: host} }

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
