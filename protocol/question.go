package protocol

import (
	"math"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Questioner is a [Request] that needs topic metadata from Kafka. Its Question is the metadata lookup and its Answer the result; its
// event is available only after that lookup.
type Questioner interface {
	Request
	// Question fills q, which is empty. isRange reports whether a group is a range group, whose requests are read differently.
	// For a JoinGroup it has to be true of consumer groups too.
	Question(q *Question, isRange func(group string) bool)
	// Accept takes the lookup's result and sorts the request's partitions: those that exist make up the event, the others are
	// rejected. It is called once, after Question and before Event.
	Accept(a Answer)
}

// Question is the topic metadata lookup that a request needs. Its strings may point into the request.
type Question struct {
	Purpose     Purpose
	Topics      []TopicRef
	WholeGroups []string  // groups whose offsets are fetched for all topics
	Refused     []Refusal // parts of the request that cannot be read, for the log
	Uncached    bool      // with ToStore: Kafka is asked even for topics that it has just confirmed
	OnlyLanes   bool      // with ToFetch: the request names no real partition

	// Lanes is set by the caller, before the request fills the rest; nil: no topic has lanes.
	Lanes *lane.Tables
	// Apps is set likewise: the applications that are scaled in place.
	Apps scale.Apps
}

// Purpose is the use that a request makes of its topics. It decides how fresh the metadata must be.
type Purpose uint8

// The purposes of a [Question].
const (
	ToDelete Purpose = iota // offsets are deleted: a cached topic will do
	ToStore                 // offsets or assignments are stored under topic ids, which must be recent
	ToFetch                 // offsets are handed out: Kafka has to confirm the topic ids first
)

// TopicRef is a topic as a request names it.
type TopicRef struct {
	Name string
	ID   image.TopicID // not zero: the request names the topic by this id, and Name does not count

	// The least partition counts with which any, and all, of the request's partitions exist.
	needAny, needAll int64
}

// Refusal is a part of a request that is rejected before it reaches the state machine.
type Refusal struct{ Group, Reason string }

// Answer is the result of the metadata lookup that a [Question] describes.
type Answer struct {
	Topics Lookup
	// Absent is the error code for a partition that Topics lacks because the lookup in Kafka failed. None means that Kafka has
	// confirmed the absence: UNKNOWN_TOPIC_OR_PARTITION for a name, UNKNOWN_TOPIC_ID for an id.
	Absent image.Code
	// Ends looks up log end offsets for a commit of a range group, and may wait for Kafka. offsets has the highest committed offset of
	// each partition of topics, in order; each is replaced by the log end offset or by image.EndUnknown. nil: none is known.
	Ends func(group string, topics []image.OffsetTopic, offsets []int64)
	// CachedEnds avoids the call of Ends for a compact commit. Each partition has its highest committed offset as its End, which is replaced
	// by a cached log end offset at or above it. False means that some partition has none; Ends is then called, with the ends that were
	// found in the place of their offsets. May be nil.
	CachedEnds func(topic *image.RangeTopic) bool
}

// partitionsOf returns a reference that names no partition yet; see include.
func partitionsOf(name string, id image.TopicID) TopicRef {
	return TopicRef{Name: name, ID: id, needAny: math.MaxInt64}
}

func (r *TopicRef) include(partition int32) {
	need := int64(uint32(partition)) + 1 // a negative partition needs more than any topic has
	r.needAny, r.needAll = min(r.needAny, need), max(r.needAll, need)
}

// Find looks the topic up, by id or by name.
func (r *TopicRef) Find(metadata Lookup) (Topic, bool) {
	if r.ID != noTopicID {
		return metadata.ByID(r.ID)
	}
	return metadata.ByName(r.Name)
}

// Uses reports whether the request subscribes to t or names a partition that t has.
func (r *TopicRef) Uses(t Topic) bool { return r.needAny <= int64(t.Partitions) }

// Fits reports whether t has every partition that the request names.
func (r *TopicRef) Fits(t Topic) bool { return r.needAll <= int64(t.Partitions) }

// Reset empties q and keeps its memory for the next request.
func (q *Question) Reset() {
	clear(q.Topics)
	*q = Question{Topics: q.Topics[:0]}
}

// Missing returns the topics that known lacks, or knows with too few partitions: a topic may have grown. Both results are nil
// in the ordinary case.
func (q *Question) Missing(metadata Lookup) (names []string, ids []image.TopicID) {
	for i := range q.Topics {
		r := &q.Topics[i]
		switch t, ok := r.Find(metadata); {
		case ok && r.Fits(t):
		case r.ID != noTopicID:
			ids = append(ids, r.ID)
		case q.Purpose != ToFetch: // a fetch is answered for any name
			names = append(names, r.Name)
		}
	}
	return names, ids
}

// Stale returns the topics that are not fresh, named as in the request. Ids that known lacks are left to Missing.
func (q *Question) Stale(metadata Lookup, fresh func(name string) bool) (names []string, ids []image.TopicID) {
	for i := range q.Topics {
		r := &q.Topics[i]
		if r.ID == noTopicID {
			if !fresh(r.Name) {
				names = append(names, r.Name)
			}
		} else if t, ok := metadata.ByID(r.ID); ok && !fresh(t.Name) {
			ids = append(ids, r.ID)
		}
	}
	return names, ids
}
