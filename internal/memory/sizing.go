package memory

// The terms of the formula in docs/guides/cluster.md#memory, in bytes. The rows "memory" of the benchmark check it.
const (
	baseBytes       = 96 << 20
	connectionBytes = 128 << 10
	// leastBytes is the smallest cache and the smallest budget that the daemon chooses by itself.
	leastBytes = 16 << 20
)

// Need returns the peak resident bytes of a daemon with little replicated state, by the bytes of its cache and of its budget.
func Need(cache, budget int64, connections int) int64 {
	return baseBytes + cache*3/2 + 3*budget + int64(connections)*connectionBytes
}

// BudgetFor returns the default bytes of the budget beside a cache.
func BudgetFor(cache int64) int64 { return max(cache/4, leastBytes) }

// CacheWithin returns the most bytes that the cache takes by default in a container with a limit.
func CacheWithin(limit int64) int64 { return max(limit/4, leastBytes) }

// BatchWithin returns the most uncompressed bytes of a record batch that fit into a container with a limit. A batch of one record is in memory
// four times at worst: decompressed, cached, encoded for a client, and as garbage.
func BatchWithin(limit int64) int64 { return limit / 6 }

// RuntimeLimit returns the Go runtime's part of a container's limit, in bytes. The cache lies outside the heap, and a tenth is left to the
// program's text and to the kernel. The floor keeps the collector from running all the time beside a cache that is too large.
func RuntimeLimit(limit, cache int64) int64 { return max(limit-limit/10-cache, limit/4, 64<<20) }
