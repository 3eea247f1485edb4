// Package cache answers fetches of views. It reads the real partitions behind them, each part of a log once for all readers, and caches
// the records divided among the virtual partitions.
//
// A [Feed] is the cache of one real partition as a rule divides it. It never blocks: it hands out what it has, and has the rest read in
// the background, so that a [Fetch] of many partitions waits once for all of them.
//
// The cache must not speak for a log that has changed. Three rules see to that (bounds.go):
//   - Nothing is served unless the leader has confirmed its epoch and the log start offset within [MaxStale].
//   - A response puts a reader at the end of the log only by a log end that was requested from Kafka after the fetch arrived.
//   - Records leave the cache after [MaxAge], since compaction erases them without notice.
package cache
