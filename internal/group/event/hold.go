package event

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Holdings are the partitions that no member of Kafka's group can have, and that the daemon's group may therefore assign. A value is never
// changed once it is passed on.
type Holdings struct {
	Topics map[string]Held // by the names to which members subscribe
	Open   bool            // it may also assign all partitions of the topics that are not listed
}

// Held is the part of [Holdings] in one topic.
type Held struct {
	ID         image.TopicID // zero: any topic of this name
	Partitions []int32       // ascending
	All        bool          // there is no limit in this topic
}

// Has reports whether a partition may be assigned. A zero id matches any.
func (h Holdings) Has(topic string, id image.TopicID, partition int32) bool {
	held, listed := h.Topics[topic]
	if !listed {
		return h.Open
	}
	_, found := slices.BinarySearch(held.Partitions, partition)
	return held.All || found && (held.ID == id || held.ID == image.TopicID{} || id == image.TopicID{})
}

// Equal reports whether two values list the same.
func (h Holdings) Equal(other Holdings) bool {
	same := func(a, b Held) bool {
		return a.ID == b.ID && a.All == b.All && slices.Equal(a.Partitions, b.Partitions)
	}
	return h.Open == other.Open && maps.EqualFunc(h.Topics, other.Topics, same)
}

// Unlimited reports whether every partition may be assigned.
func (h Holdings) Unlimited() bool { return h.Open && len(h.Topics) == 0 }

// Hold sets the partitions that a group may assign, until the next Hold or the end of leadership. It may be repeated, and the group need not
// exist. The response is a [HoldResult].
type Hold struct {
	Req      ReqID
	Group    string
	Holdings Holdings
	// Starts are the secured positions at which members are to begin partitions without a commit. The holdings take effect only once the
	// image has them all.
	Starts []image.Position
}

// HoldResult answers [Hold].
type HoldResult struct {
	Code    image.Code
	Pending bool // starts are being stored, so the event has to be repeated
}

func (Hold) event()        {}
func (HoldResult) result() {}
