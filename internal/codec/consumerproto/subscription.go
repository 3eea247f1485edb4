package consumerproto

import (
	"encoding/binary"
	"errors"
	"math"
)

// Type is the protocol type of consumers. The metadata of other types is opaque.
const Type = "consumer"

// Subscription is the metadata of a consumer's protocol.
//
//	v0  topics, user data
//	v1  partitions that are still held (KIP-429)
//	v2  generation (KIP-792)
//	v3  rack (KIP-881)
//
// No version is flexible. Some clients declare a version but omit its fields, so a subscription may end after the topics or the user data.
type Subscription struct {
	Topics   []string
	UserData []byte // part of the bytes that were read; nil if null or left out
	Owned    []PartitionSet
}

// MaxTopics bounds the topics of a subscription in all group protocols. Kafka has no such bound.
const MaxTopics = 100_000

// ErrSubscription means that a subscription cannot be read.
var ErrSubscription = errors.New("the consumer protocol subscription ends too early, or a length in it is wrong")

// ReadSubscription reads a subscription that lists at most maxOwned partitions as held.
func ReadSubscription(b []byte, maxOwned int) (Subscription, error) {
	r := reader{b: b, strict: true}
	s := r.subscription(MaxTopics, maxOwned)
	if r.failed {
		return Subscription{}, ErrSubscription
	}
	return s, nil
}

// ReadOwned returns the partitions that a subscription lists as held; none if it cannot be read.
func ReadOwned(b []byte) []PartitionSet {
	r := reader{b: b}
	return r.subscription(math.MaxInt32, math.MaxInt32).Owned
}

// ReadGeneration returns the generation that a subscription names; at most 0 if it has none or cannot be read.
func ReadGeneration(b []byte) int32 {
	if version := (&reader{b: b}).int16(); version < 2 {
		return 0
	}
	r := reader{b: b}
	r.subscription(math.MaxInt32, math.MaxInt32)
	return r.int32()
}

// ReadRack returns the rack that a subscription names; "" if it has none or cannot be read.
func ReadRack(b []byte) string {
	if version := (&reader{b: b}).int16(); version < 3 {
		return ""
	}
	r := reader{b: b}
	r.subscription(math.MaxInt32, math.MaxInt32)
	r.int32() // the generation
	return string(r.next(int(r.int16())))
}

// CountTopics returns the length of a subscription's list of topics without reading it; 0 if its bytes cannot hold so many.
func CountTopics(b []byte) int {
	r := reader{b: b}
	r.int16()
	return r.count(math.MaxInt32, 2)
}

// ReadTopics adds the topics of a subscription to a set, and reports whether they could be read. Like Kafka it reads nothing else.
func ReadTopics(b []byte, into map[string]struct{}) bool {
	r := reader{b: b}
	r.int16()
	for _, topic := range r.topics(math.MaxInt32) {
		into[topic] = struct{}{}
	}
	return !r.failed
}

func (r *reader) subscription(maxTopics, maxOwned int) Subscription {
	version := r.int16()
	if version < 0 {
		r.fail()
	}
	s := Subscription{Topics: r.topics(maxTopics)}
	if len(r.b) > 0 {
		s.UserData = r.nullableBytes()
	}
	if version >= 1 && len(r.b) > 0 {
		s.Owned = r.partitionSets(maxTopics, maxOwned)
	}
	return s
}

// EncodeSubscription writes a subscription in version 0, without user data.
func EncodeSubscription(topics []string) []byte {
	b := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(len(topics)))
	for _, topic := range topics {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(topic))), topic...)
	}
	return binary.BigEndian.AppendUint32(b, math.MaxUint32) // a length of -1: null
}
