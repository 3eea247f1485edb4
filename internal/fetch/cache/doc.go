// Package cache serves fetches of a part of a real partition's keys: a bucket of a rule, or some key ranges. It reads each part of a log
// once for all readers.
//
// The records of a real partition are cached in segments, a list for each bucket; key ranges share one list of indexed segments. The cache
// knows each reader's position. It encodes only the buckets that a reader has yet to reach, evicts the segments that all readers have
// passed, and then those that a reader will need last. With a [Spill] those go to disk instead.
//
// A [Fetch] never blocks on one partition: it takes the cached records and has the rest read in the background, so it waits once for all
// its partitions. Only fetches start reads, so reading ends with the last consumer.
//
// The cache must not serve a log that has changed. Three rules ensure that (bounds.go, end.go):
//   - No record is served unless the leader has confirmed its epoch and the log start offset within [MaxStale].
//   - A response puts a reader at the end of the log only by a log end offset that was requested after the fetch arrived.
//   - Records of a topic that may be compacted leave the cache after [MaxAge], since compaction erases them without notice.
package cache
