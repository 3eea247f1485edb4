package guardmember

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Kafka refuses a newcomer that shares no protocol with the guard member, and most clients then exit. So the guard member speaks the
// dialect of the members for which it stands. In the classic dialects but that of consumers, it holds off a newcomer by not rejoining.
// They differ in what a newcomer can read if the guard member does rejoin, as after an election:
//
//	members          protocol type  protocols                       the newcomer gets
//	consumers        consumer       theirs, and the standard ones   no partitions
//	Kafka Streams    consumer       stream                          no tasks, in the format of Kafka Streams
//	Kafka Connect    connect        theirs, and Connect's three     nothing: its SyncGroup waits
//	any other        theirs         theirs                          likewise

// Protocol types, besides that of consumers.
const (
	ConnectType = "connect"
	StreamsType = "streams" // of the streams protocol (KIP-1071), which has no classic members
)

// connectProtocols are those that a worker offers by default.
var connectProtocols = []string{"sessioned", "compatible", "default"}

// A dialect is fixed for a session. The zero value is that of consumers.
type dialect struct {
	otherType string             // the protocol type, unless it is that of consumers or StreamsType
	hasTasks  bool               // the members are instances of Kafka Streams
	topology  *topology.Topology // not nil if they use the streams protocol
}

func (d dialect) equal(other dialect) bool {
	return d.otherType == other.otherType && d.hasTasks == other.hasTasks && d.topology.Equal(other.topology)
}

// dialectOf returns the dialect for a spec. At brokers without the streams protocol an instance can only start with the classic one.
func (p *Pool) dialectOf(spec *Spec) dialect {
	switch {
	case spec.Type == StreamsType && p.hasStreams():
		return dialect{hasTasks: true, topology: spec.Topology}
	case spec.Type == StreamsType:
		return dialect{hasTasks: true}
	case spec.Type != "" && spec.Type != consumerproto.Type:
		return dialect{otherType: spec.Type}
	}
	return dialect{hasTasks: slices.Contains(spec.Assignors, consumerproto.StreamsAssignor)}
}

// spokenIn returns the dialect of the members of Kafka's group. It is d as far as the description does not tell.
func (d dialect) spokenIn(g *Group) dialect {
	switch {
	case len(g.Members) == 0:
		return d
	case g.Streams:
		return dialect{hasTasks: true, topology: cmp.Or(d.topology, g.topology)}
	case g.ProtocolType != consumerproto.Type:
		return dialect{otherType: g.ProtocolType}
	case g.Consumer && !g.hasClassicGuard():
		return dialect{}
	case g.Consumer, g.Protocol == "":
		return dialect{hasTasks: d.hasTasks}
	}
	return dialect{hasTasks: g.Protocol == consumerproto.StreamsAssignor}
}

func (g *Group) hasClassicGuard() bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.IsGuard() && !m.consumer })
}

func (d dialect) protocolType() string { return cmp.Or(d.otherType, consumerproto.Type) }

// protocols returns the names to offer, given those of the members.
func (d dialect) protocols(preferred []string) (all []string) {
	var usual []string
	switch {
	case d.hasTasks:
		return []string{consumerproto.StreamsAssignor}
	case d.otherType == ConnectType:
		usual = connectProtocols
	case d.otherType == "":
		usual = consumerproto.StandardAssignors()
	}
	for _, name := range slices.Concat(preferred, usual) {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// A newcomer reads the guard member's metadata if it has joined an empty group first, and so leads it. It would exit at an error.

// userData returns that of a consumer's subscription. For Kafka Streams it describes an instance without state, endpoint or tags.
func (d dialect) userData() []byte {
	if !d.hasTasks {
		return nil
	}
	const processID, zeros = "coordinatord    ", 4 + 4 + 1 + 4 + 4
	b := binary.BigEndian.AppendUint32(nil, consumerproto.StreamsVersion)
	b = binary.BigEndian.AppendUint32(b, consumerproto.StreamsVersion) // the latest version that it knows
	return append(append(b, processID...), make([]byte, zeros)...)
}

// workerMetadata describes a worker of Kafka Connect without a URL, configs or tasks. The generation follows where no worker reads.
func workerMetadata(generation int32) []byte {
	b := make([]byte, 2+2)                               // the version, and the length of the URL
	b = binary.BigEndian.AppendUint64(b, math.MaxUint64) // an offset of -1 in the config topic
	b = binary.BigEndian.AppendUint32(b, math.MaxUint32) // a length of -1: no assignment
	return binary.BigEndian.AppendUint32(b, uint32(generation))
}

// workerGeneration reads the generation of [workerMetadata].
func workerGeneration(metadata []byte) int32 {
	if len(metadata) != len(workerMetadata(0)) {
		return noGeneration
	}
	return int32(binary.BigEndian.Uint32(metadata[len(metadata)-4:]))
}

// assignsToOthers reports whether the dialect has an assignment without work. A worker of Kafka Connect would need the leader's URL and
// configs. Without an assignment the group stays in its rebalance, where Kafka refuses commits; but such a group has no offsets.
func (d dialect) assignsToOthers() bool { return d.otherType == "" }

// emptyAssignment returns the assignment without work for a member with some metadata.
func (d dialect) emptyAssignment(metadata []byte) []byte {
	if !d.hasTasks {
		return consumerproto.EncodeAssignment(nil)
	}
	// An instance with a later version falls back to this one. One with an earlier version exits, and is held off again at its restart.
	s, _ := consumerproto.ReadStreams(metadata)
	s.Shutdown = false
	return s.PausedAssignment(consumerproto.StreamsHosts{})
}
