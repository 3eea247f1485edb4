package topicregex

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tag is the tagged field of a note in ConsumerGroupHeartbeat. The gateway removes it from clients' requests and responses.
const tag = 0x7265

// Note travels between a gateway and the coordinator. In a request it has the topics that Regex matches for the client, or is empty.
// The response to a request with a note has a note with the member's regex.
type Note struct {
	Regex  string
	Topics []string // legal names of topics, so without white space
}

// Put sets the note's field: the topics with spaces between them, a line feed, and the regex.
func (n Note) Put(tags *kmsg.Tags) {
	tags.Set(tag, []byte(strings.Join(n.Topics, " ")+"\n"+n.Regex))
}

// Get returns a copy of the note among tags; false if there is none.
func Get(tags *kmsg.Tags) (n Note, ok bool) {
	if tags.Len() == 0 {
		return n, false
	}
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			var topics string
			topics, n.Regex, ok = strings.Cut(string(value), "\n")
			n.Topics = strings.Fields(topics)
		}
	})
	return n, ok
}
