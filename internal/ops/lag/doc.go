// Package lag measures how many records a group has not processed, and how old the oldest one is.
//
// The distance between a committed offset and the log end is not that number. The offsets in between also belong to other virtual
// partitions or key ranges, to transaction markers, to aborted records, and to records that compaction has removed.
//
// A [Meter] takes bounds and arrival times from the watch, isolation levels from the tracker of readers, and next records from the
// cursor loop as far as that knows them. For counts and timestamps it reads samples of each log, which all groups share.
//
// It counts a small backlog whole. Of a large one it reads the
// oldest record and evenly spaced samples, adds samples where neighbours differ, and interpolates between them. It reads past the fetch
// cache, within a budget that does not depend on the number of groups. A [Monitor] measures all groups at an interval, and keeps the
// results for lists, gauges and plots.
package lag
