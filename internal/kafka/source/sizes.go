package source

import (
	"encoding/binary"
	"sync"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// The layout of a record batch's header.
const (
	batchPrefix       = 12 // the base offset and the length of the rest
	magicAt           = 16
	lastOffsetDeltaAt = 23
	batchHeader       = 61
)

// batches describes the records of one partition in a response.
type batches struct {
	next     int64 // the offset after the last whole batch
	lastSize int64 // bytes of that batch; 0: there is none
	nextSize int64 // bytes that the batch which is cut off has in full; 0: not known
}

func scanBatches(records []byte) (b batches) {
	for len(records) >= batchPrefix {
		size := batchPrefix + int64(binary.BigEndian.Uint32(records[8:]))
		if size > int64(len(records)) {
			b.nextSize = size
			break
		}
		// In the message formats before 2 the offset is that of the last record.
		b.next, b.lastSize = int64(binary.BigEndian.Uint64(records))+1, size
		if size >= batchHeader && records[magicAt] >= 2 {
			b.next += int64(int32(binary.BigEndian.Uint32(records[lastOffsetDeltaAt:])))
		}
		records = records[size:]
	}
	return b
}

const (
	// maxEstimate bounds the bytes that a wrong estimate wastes. Larger batches are worth a request of their own.
	maxEstimate = 256 << 10
	// maxSizes bounds the maps of batchSizes, which are cleared beyond it.
	maxSizes = 1 << 16
)

// batchSizes lets reads of a single batch share a request. A broker exceeds a partition's limit only for the first batch of a response,
// so the other partitions must name a limit that their batch fits; bytes beyond the batch are cut off and read again. A cut-off batch
// shows its size, however. A limit of that size plus batchPrefix returns the batch and the size of the next one, and so on.
type batchSizes struct {
	mu      sync.Mutex
	next    map[position]nextBatch
	byTopic map[string]int32 // the estimate for a position that no read has led to
}

type position struct {
	fetch.Log
	offset int64
}

type nextBatch struct {
	limit int32
	exact bool
}

// limit returns the partition's limit for a request, which is at least maxBytes.
func (s *batchSizes) limit(log fetch.Log, offset int64, maxBytes int32) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, ok := s.next[position{log, offset}]
	if !ok {
		next.limit = s.byTopic[log.Topic]
	}
	if next.exact || maxBytes < batchHeader {
		maxBytes = max(maxBytes, next.limit)
	}
	return min(max(maxBytes, 1), maxResponseBytes)
}

// note records the batches that a read at an offset has returned.
func (s *batchSizes) note(log fetch.Log, offset int64, b batches) {
	estimate := b.lastSize + b.lastSize/8 + batchPrefix
	if estimate > maxEstimate {
		estimate = 0
	}
	next := nextBatch{limit: int32(estimate)}
	if b.nextSize > 0 {
		next = nextBatch{limit: int32(min(b.nextSize+batchPrefix, maxResponseBytes)), exact: true}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil || len(s.next) >= maxSizes || len(s.byTopic) >= maxSizes {
		s.next, s.byTopic = map[position]nextBatch{}, map[string]int32{}
	}
	delete(s.next, position{log, offset})
	s.next[position{log, b.next}], s.byTopic[log.Topic] = next, int32(estimate)
}
