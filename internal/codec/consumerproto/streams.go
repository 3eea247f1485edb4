package consumerproto

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
)

const (
	// StreamsAssignor is that of Kafka Streams under the classic protocol.
	StreamsAssignor = "stream"
	// StreamsVersion is the only version of its user data that this package knows.
	StreamsVersion = 11

	// Error codes of that assignor.
	incompleteSourceTopicMetadata = 1
	shutdownRequested             = 4

	// pausedSuffix follows the fields of the user data, where the client no longer reads.
	pausedSuffix = "paused by coordinatord"
)

// StreamsSubscription is the metadata of a Kafka Streams member.
type StreamsSubscription struct {
	Endpoint string // application.server; "": none
	Owns     bool   // the member has partitions while it joins
	Shutdown bool   // it asks all members to stop
}

// ReadStreams returns false for metadata that cannot be read, or has another version than [StreamsVersion].
func ReadStreams(metadata []byte) (s StreamsSubscription, ok bool) {
	outer := reader{b: metadata}
	subscription := outer.subscription(MaxTopics, math.MaxInt32)
	for _, set := range subscription.Owned {
		s.Owns = s.Owns || len(set.Partitions) > 0
	}
	r := reader{b: subscription.UserData}
	if outer.failed || r.int32() != StreamsVersion {
		return s, false
	}
	r.next(4 + 16) // the latest version, the process id
	s.Endpoint = string(r.nullableBytes())
	for range r.count(math.MaxInt32, 18) {
		r.next(16)                     // a task and its offset
		r.next(max(int(r.int16()), 0)) // the name of its topology
	}
	r.next(1) // a counter
	s.Shutdown = r.int32() == shutdownRequested
	return s, !r.failed && len(s.Endpoint) <= math.MaxInt16
}

// PausedAssignment returns an assignment without tasks. It lists the member's endpoint, or the member would ask for another rebalance.
// It keeps the last hosts, so that a query fails at the store as in any rebalance. Without a host for a key, applications answer that the
// key does not exist.
func (s StreamsSubscription) PausedAssignment(last StreamsHosts) []byte {
	var data []byte
	put := func(numbers ...int) {
		for _, n := range numbers {
			data = binary.BigEndian.AppendUint32(data, uint32(n))
		}
	}
	put(StreamsVersion, StreamsVersion, 0, 0) // no active or standby task
	if host, port, ok := splitEndpoint(s.Endpoint); ok {
		last = last.with(host, int32(port))
	}
	data = last.appendTo(data)
	code := 0
	if s.Shutdown {
		code = shutdownRequested
	}
	put(code)
	data = binary.BigEndian.AppendUint64(data, math.MaxInt64) // the time of the next rebalance
	data = append(data, pausedSuffix...)
	b := EncodeAssignment(nil)
	binary.BigEndian.PutUint32(b[len(b)-4:], uint32(len(data)))
	return append(b, data...)
}

// splitEndpoint drops a scheme and the brackets of an IPv6 address, as the client does.
func splitEndpoint(endpoint string) (host string, port int, ok bool) {
	if _, rest, found := strings.Cut(endpoint, "://"); found {
		endpoint = rest
	}
	at := strings.LastIndexByte(endpoint, ':')
	port, err := strconv.Atoi(endpoint[at+1:])
	return strings.Trim(endpoint[:max(at, 0)], "[]"), port, at >= 0 && err == nil
}

// IsPaused reports whether an assignment is a [StreamsSubscription.PausedAssignment].
func IsPaused(assignment []byte) bool {
	return string(assignment[max(len(assignment)-len(pausedSuffix), 0):]) == pausedSuffix
}

// ReportsMissingSources reports whether an assignment has no tasks and the error INCOMPLETE_SOURCE_TOPIC_METADATA, which stops its member.
func ReportsMissingSources(assignment []byte) bool {
	outer := reader{b: assignment}
	outer.int16() // the version
	if topics := outer.int32(); topics != 0 {
		return false
	}
	r := reader{b: outer.nullableBytes()}
	if r.int32() != StreamsVersion {
		return false
	}
	r.int32()     // the latest version
	for range 5 { // the counts of active tasks, standby tasks, topics, hosts, and hosts with standby tasks
		if r.int32() != 0 {
			return false
		}
	}
	return r.int32() == incompleteSourceTopicMetadata
}
