package image

import (
	"encoding/binary"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func appendStreamsUpdate(dst []byte, r *StreamsUpdate) []byte {
	dst = binary.AppendUvarint(codec.AppendString(dst, r.Group), r.Sequence)
	dst = appendFlag(appendStreamsState(codec.AppendVarint(dst, r.Time), &r.StreamsState), r.Begin)
	if dst = appendFlag(dst, r.Topology != nil); r.Topology != nil {
		dst = appendTopology(dst, r.Topology)
	}
	return appendList(appendStrings(dst, r.Removed), r.Members, appendStreamsMember)
}

func readStreamsUpdate(r *reader) *StreamsUpdate {
	u := &StreamsUpdate{Group: r.Name(), Sequence: r.Uvarint(), Time: r.Varint(), StreamsState: readStreamsState(r), Begin: r.flag()}
	if r.flag() {
		u.Topology = readCheckedTopology(r)
	}
	u.Removed, u.Members = r.strings(), readList(r, readStreamsMember)
	return u
}

// appendStreamsImage appends a streams group. It may have a split partition left from a time with lanes.
func appendStreamsImage(dst []byte, g *GroupImage) []byte {
	if dst = appendFlag(dst, g.Shared.isSplit()); g.Shared.isSplit() {
		return appendStreams(appendSplitImage(dst, g), g.Streams)
	}
	return appendStreams(appendStagedImage(dst, g), g.Streams)
}

func readStreamsImage(r *reader) *GroupImage {
	read := readStagedImage
	if r.flag() {
		read = readSplitImage
	}
	g := read(r)
	g.Streams = &Streams{StreamsState: readStreamsState(r), Topology: readCheckedTopology(r), Members: readList(r, readStreamsMember)}
	return g
}

func appendStreams(dst []byte, s *Streams) []byte {
	return appendList(appendTopology(appendStreamsState(dst, &s.StreamsState), s.Topology), s.Members, appendStreamsMember)
}

func appendStreamsState(dst []byte, s *StreamsState) []byte {
	dst = appendInts(appendEpochs(dst, s.ConsumerEpochs), s.Settings.Standbys, s.Settings.Warmups)
	dst = appendStrings(codec.AppendVarint(dst, s.Settings.AcceptableLag), s.Settings.RackTags)
	dst = appendList(dst, s.Inputs, func(dst []byte, in *StreamsInput) []byte {
		if dst = appendInts(append(codec.AppendString(dst, in.Topic), in.ID[:]...), in.Since); in.Since != 0 {
			dst = append(dst, in.Former[:]...)
		}
		return dst
	})
	return codec.AppendString(binary.AppendUvarint(appendInts(dst, s.EndpointEpoch), s.EndpointsHash), s.ShutdownBy)
}

func readStreamsState(r *reader) StreamsState {
	return StreamsState{
		ConsumerEpochs: readEpochs(r),
		Settings:       StreamsSettings{Standbys: r.Int32(), Warmups: r.Int32(), AcceptableLag: r.Varint(), RackTags: r.strings()},
		Inputs: readList(r, func(r *reader) StreamsInput {
			in := StreamsInput{Topic: r.Name(), ID: r.ID(), Since: r.Int32()}
			if in.Since != 0 {
				in.Former = r.ID()
			}
			return in
		}),
		EndpointEpoch: r.Int32(), EndpointsHash: r.Uvarint(), ShutdownBy: r.Name(),
	}
}

func appendStreamsMember(dst []byte, m *StreamsMember) []byte {
	dst = codec.AppendString(codec.AppendString(appendMember(dst, &m.Member), m.Process), m.Rack)
	if dst = appendFlag(dst, m.Endpoint != nil); m.Endpoint != nil {
		dst = binary.AppendUvarint(codec.AppendString(dst, m.Endpoint.Host), uint64(m.Endpoint.Port))
	}
	dst = appendList(dst, m.Tags, func(dst []byte, t *ClientTag) []byte {
		return codec.AppendString(codec.AppendString(dst, t.Key), t.Value)
	})
	dst = appendInts(appendFlag(appendInts(dst, m.TopologyEpoch), m.Away), m.Epoch, m.Previous)
	for _, roles := range [...]*tasks.Roles{&m.Target, &m.Assigned, &m.Revoking} {
		for _, set := range roles {
			dst = appendTasks(dst, set)
		}
	}
	return appendInts(binary.AppendUvarint(dst, uint64(len(m.Since))), m.Since...)
}

func readStreamsMember(r *reader) (m StreamsMember) {
	readMember(r, &m.Member)
	m.Process, m.Rack = r.Name(), r.Name()
	if r.flag() {
		host, port := r.Name(), r.Uvarint()
		if port > math.MaxUint16 {
			r.Fail(codec.ErrRange)
		}
		m.Endpoint = &Endpoint{host, uint16(port)}
	}
	m.Tags = readList(r, func(r *reader) ClientTag { return ClientTag{r.Name(), r.Name()} })
	m.TopologyEpoch = r.Int32()
	m.Away = r.flag()
	m.Epoch = r.Int32()
	m.Previous = r.Int32()
	for _, roles := range [...]*tasks.Roles{&m.Target, &m.Assigned, &m.Revoking} {
		for role := range roles {
			roles[role] = readTasks(r)
		}
	}
	m.Since = readList(r, (*reader).Int32)
	if len(m.Since) != len(m.ActiveTasks()) {
		r.Fail(codec.ErrRange)
	}
	return m
}

// appendTasks writes the id of a sub-topology only where it differs from the previous task's.
func appendTasks(dst []byte, set tasks.Set) []byte {
	last := ""
	return appendList(dst, set, func(dst []byte, id *tasks.ID) []byte {
		if dst = appendFlag(dst, id.Subtopology != last); id.Subtopology != last {
			dst, last = codec.AppendString(dst, id.Subtopology), id.Subtopology
		}
		return appendInts(dst, id.Partition)
	})
}

func readTasks(r *reader) tasks.Set {
	last := ""
	set := readList(r, func(r *reader) tasks.ID {
		if r.flag() {
			last = r.Name()
		}
		return tasks.ID{Subtopology: last, Partition: r.Int32()}
	})
	for i := 1; i < len(set); i++ {
		if set[i-1].Compare(set[i]) >= 0 {
			r.Fail(codec.ErrRange)
		}
	}
	return set
}

// TopologySize returns how many bytes a topology takes in a record.
func TopologySize(t *topology.Topology) int { return len(appendTopology(nil, t)) }

// appendTopology leaves out regexes, which a stored topology does not have.
func appendTopology(dst []byte, t *topology.Topology) []byte {
	indexes := func(dst []byte, list []int16) []byte {
		return appendList(dst, list, func(dst []byte, i *int16) []byte { return codec.AppendVarint(dst, int64(*i)) })
	}
	return appendList(appendInts(dst, t.Epoch), t.Subtopologies, func(dst []byte, s *topology.Subtopology) []byte {
		dst = appendList(appendStrings(codec.AppendString(dst, s.ID), s.Sources), s.Changelogs, appendInternalTopic)
		dst = appendList(appendStrings(dst, s.RepartitionSinks), s.RepartitionSources, appendInternalTopic)
		return appendList(dst, s.Copartitions, func(dst []byte, c *topology.Copartition) []byte {
			return indexes(indexes(dst, c.Sources), c.RepartitionSources)
		})
	})
}

func readTopology(r *reader) *topology.Topology {
	return &topology.Topology{Epoch: r.Int32(), Subtopologies: readList(r, func(r *reader) topology.Subtopology {
		return topology.Subtopology{
			ID: r.Name(), Sources: r.strings(), Changelogs: readList(r, readInternalTopic),
			RepartitionSinks: r.strings(), RepartitionSources: readList(r, readInternalTopic),
			Copartitions: readList(r, func(r *reader) topology.Copartition {
				return topology.Copartition{Sources: readList(r, (*reader).int16), RepartitionSources: readList(r, (*reader).int16)}
			}),
		}
	})}
}

// readCheckedTopology takes an index that is out of range for damage. It applies none of the bounds of a join, which may change.
func readCheckedTopology(r *reader) *topology.Topology {
	t := readTopology(r)
	check := func(indexes []int16, length int) {
		for _, i := range indexes {
			if i < 0 || int(i) >= length {
				r.Fail(codec.ErrRange)
			}
		}
	}
	for _, s := range t.Subtopologies {
		for _, c := range s.Copartitions {
			check(c.Sources, len(s.Sources))
			check(c.RepartitionSources, len(s.RepartitionSources))
		}
	}
	return t
}

func appendInternalTopic(dst []byte, t *topology.InternalTopic) []byte {
	dst = appendInts(codec.AppendString(dst, t.Name), t.Partitions, int32(t.ReplicationFactor))
	return appendList(dst, t.Configs, func(dst []byte, c *topology.Config) []byte {
		return codec.AppendString(codec.AppendString(dst, c.Key), c.Value)
	})
}

func readInternalTopic(r *reader) topology.InternalTopic {
	return topology.InternalTopic{
		Name: r.Name(), Partitions: r.Int32(), ReplicationFactor: r.int16(),
		Configs: readList(r, func(r *reader) topology.Config { return topology.Config{Key: r.Name(), Value: r.Name()} }),
	}
}

func appendInts(dst []byte, numbers ...int32) []byte {
	for _, n := range numbers {
		dst = codec.AppendVarint(dst, int64(n))
	}
	return dst
}

func (r *reader) int16() int16 {
	n := r.Int32()
	if n < math.MinInt16 || n > math.MaxInt16 {
		r.Fail(codec.ErrRange)
	}
	return int16(n)
}

func appendList[T any](dst []byte, list []T, element func([]byte, *T) []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for i := range list {
		dst = element(dst, &list[i])
	}
	return dst
}

// withCopy reads through a copy of the reader. [readList] makes its reader escape to the heap, which must not cost every commit an allocation.
func withCopy[T any](r *reader, read func(*reader) T) T {
	own := *r
	value := read(&own)
	*r = own
	return value
}

// readList allocates only for the elements that are there, whatever the count says. An empty list is nil.
func readList[T any](r *reader, element func(*reader) T) (list []T) {
	for left := r.Count(1); left > 0 && r.Err == nil; left-- {
		list = append(list, element(r))
	}
	return list
}
