package source

import (
	"sync"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

const (
	// maxEstimate bounds the bytes that a wrong estimate wastes. Larger batches are worth a request of their own.
	maxEstimate = 256 << 10
	// maxSizes bounds the maps of batchSizes, which are cleared beyond it.
	maxSizes = 1 << 16
)

// batchSizes lets reads of a single batch share a request. A broker exceeds a partition's limit only for the first batch of a response,
// so the other partitions must name a limit that their batch fits; bytes beyond the batch are cut off and read again. A cut-off batch
// shows its size, however. A limit of that size plus split.PrefixBytes returns the batch and the size of the next one, and so on.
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
	if next.exact || maxBytes < split.HeaderBytes {
		maxBytes = max(maxBytes, next.limit)
	}
	return min(max(maxBytes, 1), maxResponseBytes)
}

// note records the batches that a read at an offset has returned.
func (s *batchSizes) note(log fetch.Log, offset int64, b split.Extent) {
	estimate := b.LastSize + b.LastSize/8 + split.PrefixBytes
	if estimate > maxEstimate {
		estimate = 0
	}
	next := nextBatch{limit: int32(estimate)}
	if b.NextSize > 0 {
		next = nextBatch{limit: int32(min(b.NextSize+split.PrefixBytes, maxResponseBytes)), exact: true}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil || len(s.next) >= maxSizes || len(s.byTopic) >= maxSizes {
		s.next, s.byTopic = map[position]nextBatch{}, map[string]int32{}
	}
	delete(s.next, position{log, offset})
	s.next[position{log, b.Next}], s.byTopic[log.Topic] = next, int32(estimate)
}
