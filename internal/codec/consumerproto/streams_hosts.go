package consumerproto

import (
	"encoding/binary"
	"math"
	"slices"
)

// StreamsHosts is the part of an assignment of Kafka Streams that says which host has which partitions. An instance finds the host of a key
// in it, for interactive queries. The zero value has no host.
type StreamsHosts struct {
	topics          []byte // the encoded list of names, to which the hosts refer by number; nil: it is empty
	active, standby []streamsHost
}

type streamsHost struct {
	name       string
	port       int32
	partitions []byte // pairs of a topic's number and a partition
}

const hostPartitionBytes = 4 + 4

// ReadStreamsHosts returns no host for an assignment that cannot be read, has another version than [StreamsVersion], or has named
// topologies. The result shares memory with the assignment.
func ReadStreamsHosts(assignment []byte) StreamsHosts {
	outer := reader{b: assignment}
	outer.int16() // all versions have the same fields
	outer.partitionSets(math.MaxInt32, math.MaxInt32)
	r := reader{b: outer.nullableBytes()}
	if r.int32() != StreamsVersion {
		return StreamsHosts{}
	}
	r.next(4) // the version that all members support
	task := func() {
		r.next(8) // the sub-topology and the partition
		if nameLength := r.int32(); nameLength != 0 {
			r.fail()
		}
	}
	for range r.count(math.MaxInt32, 12) { // the active tasks
		task()
	}
	for range r.count(math.MaxInt32, 16) { // the standby tasks, each with its partitions
		task()
		for range r.count(math.MaxInt32, 6) {
			r.topic()
			r.next(4)
		}
	}
	from := r.b
	for range r.count(math.MaxInt32, 6) {
		r.next(4)
		r.topic()
	}
	h := StreamsHosts{topics: from[:len(from)-len(r.b)], active: r.streamsHosts(), standby: r.streamsHosts()}
	if r.failed {
		return StreamsHosts{}
	}
	return h
}

func (r *reader) streamsHosts() (hosts []streamsHost) {
	for range r.count(math.MaxInt32, 10) {
		hosts = append(hosts, streamsHost{r.topic(), r.int32(), r.next(hostPartitionBytes * r.count(math.MaxInt32, hostPartitionBytes))})
	}
	return hosts
}

// Empty reports whether no host has an active partition.
func (h StreamsHosts) Empty() bool {
	return !slices.ContainsFunc(h.active, func(host streamsHost) bool { return len(host.partitions) > 0 })
}

// with returns the hosts with one more, unless it is among them.
func (h StreamsHosts) with(name string, port int32) StreamsHosts {
	if !slices.ContainsFunc(h.active, func(host streamsHost) bool { return host.name == name && host.port == port }) {
		h.active = append(slices.Clip(h.active), streamsHost{name: name, port: port})
	}
	return h
}

func (h StreamsHosts) appendTo(dst []byte) []byte {
	if h.topics == nil {
		dst = binary.BigEndian.AppendUint32(dst, 0)
	}
	dst = append(dst, h.topics...)
	for _, hosts := range [][]streamsHost{h.active, h.standby} {
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(hosts)))
		for _, host := range hosts {
			dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(host.name))), host.name...)
			dst = binary.BigEndian.AppendUint32(dst, uint32(host.port))
			dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(host.partitions)/hostPartitionBytes)), host.partitions...)
		}
	}
	return dst
}
