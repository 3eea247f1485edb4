// Package split divides the record batches of a real partition by key.
//
// A [Splitter] decompresses a record set, a chunk at a time, and hashes each key once. A chunk then takes one of two forms:
//   - Under a [fetch.Rule], [Splitter.Bucket] encodes the finished batches of each bucket. They serve any number of readers without a
//     copy, and can be freed bucket by bucket.
//   - Without a rule, [Splitter.Index] keeps the records beside their slots, and an [Encoder] selects a reader's key ranges at each
//     fetch. Ranges can change without a new read.
//
// In both forms the records of consecutive batches are merged, and then compressed once with the codec that they had, never with another
// one, since not every client has every codec. Offsets, timestamps, keys, values and headers are unchanged. The offsets have holes, as
// those of a compacted topic have, and a batch ends at its last record.
//
// The package holds no goroutine, clock or I/O.
package split
