package streams

import (
	"encoding/base64"
	"encoding/binary"
	"maps"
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
