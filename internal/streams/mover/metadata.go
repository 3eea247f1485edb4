package mover

import (
	"encoding/base64"
	"encoding/binary"
	"maps"
	"slices"
)

// unknownTime is version 1 and the time -1.
const unknownTime = "Af//////////"

// taskMetadata is the metadata that Kafka Streams commits with an offset.
type taskMetadata struct {
	time int64 // the stream time of the partition; -1: unknown
	// emitted holds, by store, the time up to which EmitStrategy.onWindowClose() has emitted final results.
	emitted map[string]int64
}

// parseMetadata returns false for metadata that is not of Kafka Streams. The format is base64 of a version, 1 or 2, the time, and in
// version 2 optionally a count and that many pairs of a name and a time.
func parseMetadata(metadata string) (taskMetadata, bool) {
	b, err := base64.StdEncoding.DecodeString(metadata)
	if err != nil || len(b) < 1+8 || b[0] != 1 && b[0] != 2 {
		return taskMetadata{}, false
	}
	m := taskMetadata{time: int64(binary.BigEndian.Uint64(b[1:])), emitted: map[string]int64{}}
	for b = b[min(len(b), 1+8+4):]; len(b) > 0; {
		if len(b) < 4+8 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4-8) {
			return taskMetadata{}, false
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		m.emitted[string(b[4:end])] = int64(binary.BigEndian.Uint64(b[end:]))
		b = b[end+8:]
	}
	return m, true
}

// encode returns version 2 of the format.
func (m taskMetadata) encode() string {
	b := binary.BigEndian.AppendUint64([]byte{2}, uint64(m.time))
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.emitted)))
	for _, store := range slices.Sorted(maps.Keys(m.emitted)) {
		b = binary.BigEndian.AppendUint32(b, uint32(len(store)))
		b = append(b, store...)
		b = binary.BigEndian.AppendUint64(b, uint64(m.emitted[store]))
	}
	return base64.StdEncoding.EncodeToString(b)
}

// latestEmits returns the latest time of each store in some metadata.
func latestEmits(all []string) map[string]int64 {
	latest := map[string]int64{}
	for _, metadata := range all {
		m, _ := parseMetadata(metadata)
		for store, emitted := range m.emitted {
			if known, ok := latest[store]; !ok || emitted > known {
				latest[store] = emitted
			}
		}
	}
	return latest
}

// withEmits returns the metadata with other times for its stores.
func withEmits(metadata string, emitted map[string]int64) string {
	m, ok := parseMetadata(metadata)
	if maps.Equal(m.emitted, emitted) {
		return metadata
	}
	if !ok {
		m.time = -1
	}
	m.emitted = emitted
	return m.encode()
}

// isStreamsMetadata reports whether an offset's metadata was written by Kafka Streams.
func isStreamsMetadata(metadata string) bool {
	_, ok := parseMetadata(metadata)
	return ok
}

// mergeMetadata returns the metadata for a task that takes over keys of several: that with the latest stream time. It returns false
// if they have emitted final results up to different times, since any one time would repeat or omit some.
func mergeMetadata(all []string) (string, bool) {
	merged, newest := "", taskMetadata{time: -1}
	for _, metadata := range all {
		m, ok := parseMetadata(metadata)
		if !ok || m.time < 0 && len(m.emitted) == 0 { // the task has processed nothing
			continue
		}
		if merged != "" && !maps.Equal(m.emitted, newest.emitted) {
			return "", false
		}
		if merged == "" || m.time > newest.time {
			merged, newest = metadata, m
		}
	}
	return merged, true
}
