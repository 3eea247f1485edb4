// Package reasontag is the tagged field in which the daemon says why it refuses a JoinGroup or an OffsetFetch. Their responses have no
// field for a message.
package reasontag

import "github.com/twmb/franz-go/pkg/kmsg"

// tag follows the daemon's other ones, far above those that Apache Kafka uses. Package worker reads it too.
const tag = 10002

// Put sets the field. In an OffsetFetch request it is empty, and says that the client needs the daemon to be the group's home.
func Put(tags *kmsg.Tags, reason string) { tags.Set(tag, []byte(reason)) }

// Get returns the text of the field; ok is false if there is none.
func Get(tags *kmsg.Tags) (reason string, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			reason, ok = string(value), true
		}
	})
	return reason, ok
}
