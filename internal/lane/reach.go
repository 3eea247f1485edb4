package lane

import (
	"strconv"
	"time"
)

// Reach says which Metadata requests of a scoped client are shown the lanes. It is a set of flags, whose values are stored. The zero value means
// all requests; the other flags come only with Narrow.
type Reach uint8

// The flags of [Reach]. A connection has no role if it has carried no request of a consumer, and none of a producer.
const (
	// Narrow shows lanes only to the requests of consumers, in the libraries in which these can be told from those of producers.
	Narrow Reach = 1 << iota
	// HasProducer says that a producer of the topic has the scoped client's client id and host. It stays, since a producer may idle for long.
	HasProducer
	// Missed says that a member has asked on a connection without a role. Without HasProducer, such connections are shown lanes.
	Missed
	// Rejoining says that members are about to read Metadata once, on any connection, for their next assignment.
	Rejoining
)

// Has reports whether r includes all of some flags.
func (r Reach) Has(flags Reach) bool { return r&flags == flags }

// ReachOf returns the [ScopedClient.Reach] of a client; ok is false if it is outside the scope.
func (t *Table) ReachOf(c Client) (r Reach, ok bool) {
	_, r, ok = t.inScope(c)
	return r, ok
}

// Activity is the recent behaviour of the clients with one client id and host towards one topic. Daemons exchange it.
type Activity struct {
	Signs Signs `json:"signs,omitempty"`
	// HiddenAgo is the age of the last Metadata response without lanes that may have gone to a member. It counts only with Hidden.
	HiddenAgo time.Duration `json:"hidden_ago,omitempty"`
}

// Signs is a set of observations.
type Signs uint16

// The signs. The values are part of the peer protocol.
const (
	Produced       Signs = 1 << iota // a client has produced to the topic, perhaps hours ago
	ProducedToLane                   // one has produced to a number above the real partitions
	NeedsCount                       // and that one fails, or reorders keys, unless all its connections are shown the same count
	Shown                            // one was shown more than the real partitions
	Hidden                           // see [Activity.HiddenAgo]
	AsksAgain                        // a member repeats Metadata until it finds its partitions, and never forgets one
	AsksBeforeJoin                   // a member reads Metadata before it joins, and not afterwards
	Declares                         // a member's library tells consumers by allow_auto_topic_creation=false
	AutoCreates                      // and yet a consumer has sent true
	AsksAfterJoin                    // a member reads Metadata after its JoinGroup is answered, at the latest if it is assigned an unknown number
)

// Has reports whether s includes all of some signs.
func (s Signs) Has(signs Signs) bool { return s&signs == signs }

// Add merges the observations of another daemon.
func (a *Activity) Add(other Activity) {
	if other.Signs.Has(Hidden) && (!a.Signs.Has(Hidden) || other.HiddenAgo < a.HiddenAgo) {
		a.HiddenAgo = other.HiddenAgo
	}
	a.Signs |= other.Signs
}

// MayMiss reports whether a member may have been sent Metadata without its lanes.
func (s Signs) MayMiss() bool { return s.Has(Hidden) && (!s.Has(Declares) || s.Has(AutoCreates)) }

// MayCombine reports whether a member's own client may be the one that has produced. franz-go and sarama allow that.
func (a Activity) MayCombine() bool {
	return a.Signs.Has(Produced) && a.Signs&(AsksAgain|AsksBeforeJoin) != 0
}

// CauseProducer is that of a producer with a member's client id and host.
const CauseProducer Cause = "producer"

// SharedWithProducer returns a finding of [CauseProducer].
func SharedWithProducer(kind FindingKind, c Client, topic, effect string) Finding {
	text := "client id " + strconv.Quote(c.ID)
	if c.Host != "" {
		text += " on host " + c.Host
	}
	text += " also produces to topic " + topic + ": " + effect + "; produce with a separate client that has a client.id of its own"
	return Finding{Kind: kind, Cause: CauseProducer, Topic: topic, Text: text}
}
