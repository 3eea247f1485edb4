// Package taskmeta reads and merges the metadata that the tasks of Kafka Streams commit with their offsets.
package taskmeta

import (
	"encoding/base64"
	"encoding/binary"
	"maps"
	"slices"
)

// UnknownTime is version 1 and the time -1.
const UnknownTime = "Af//////////"

// Metadata is the metadata that Kafka Streams commits with an offset.
type Metadata struct {
	time int64 // the stream time of the partition; -1: unknown
	// Emitted holds, by store, the time up to which EmitStrategy.onWindowClose() has emitted final results.
	Emitted map[string]int64
}

// Parse returns false for metadata that is not of Kafka Streams. The format is base64 of a version, 1 or 2, the time, and in
// version 2 optionally a count and that many pairs of a name and a time.
func Parse(metadata string) (Metadata, bool) {
	b, err := base64.StdEncoding.DecodeString(metadata)
	if err != nil || len(b) < 1+8 || b[0] != 1 && b[0] != 2 {
		return Metadata{}, false
	}
	m := Metadata{time: int64(binary.BigEndian.Uint64(b[1:])), Emitted: map[string]int64{}}
	for b = b[min(len(b), 1+8+4):]; len(b) > 0; {
		if len(b) < 4+8 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4-8) {
			return Metadata{}, false
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		m.Emitted[string(b[4:end])] = int64(binary.BigEndian.Uint64(b[end:]))
		b = b[end+8:]
	}
	return m, true
}

// encode returns version 2 of the format.
func (m Metadata) encode() string {
	b := binary.BigEndian.AppendUint64([]byte{2}, uint64(m.time))
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Emitted)))
	for _, store := range slices.Sorted(maps.Keys(m.Emitted)) {
		b = binary.BigEndian.AppendUint32(b, uint32(len(store)))
		b = append(b, store...)
		b = binary.BigEndian.AppendUint64(b, uint64(m.Emitted[store]))
	}
	return base64.StdEncoding.EncodeToString(b)
}

// LatestEmits returns the latest time of each store in some metadata.
func LatestEmits(all []string) map[string]int64 {
	latest := map[string]int64{}
	for _, metadata := range all {
		m, _ := Parse(metadata)
		for store, emitted := range m.Emitted {
			if known, ok := latest[store]; !ok || emitted > known {
				latest[store] = emitted
			}
		}
	}
	return latest
}

// WithEmits returns the metadata with other times for its stores.
func WithEmits(metadata string, emitted map[string]int64) string {
	m, ok := Parse(metadata)
	if maps.Equal(m.Emitted, emitted) {
		return metadata
	}
	if !ok {
		m.time = -1
	}
	m.Emitted = emitted
	return m.encode()
}

// Valid reports whether an offset's metadata was written by Kafka Streams.
func Valid(metadata string) bool {
	_, ok := Parse(metadata)
	return ok
}

// Merge returns the metadata for a task that takes over keys of several: the latest stream time, and for each store the earliest time up to
// which they have emitted final results. It is exact if those times are equal. Otherwise it repeats results, where a later time would omit some.
func Merge(all []string) (merged string, exact bool) {
	var newest Metadata
	var earliest map[string]int64
	exact = true
	for _, metadata := range all {
		m, ok := Parse(metadata)
		if !ok || m.time < 0 && len(m.Emitted) == 0 { // the task has processed nothing
			continue
		}
		if merged == "" {
			merged, newest, earliest = metadata, m, m.Emitted
		}
		if m.time > newest.time {
			merged, newest = metadata, m
		}
		exact = exact && maps.Equal(m.Emitted, earliest)
		for store, emitted := range earliest {
			if other, ok := m.Emitted[store]; ok {
				earliest[store] = min(emitted, other)
			} else {
				delete(earliest, store)
			}
		}
	}
	return WithEmits(merged, earliest), exact
}
