// Package image is the replicated state of groups: the records of the Raft log, their encoding, and the [State] that applying them builds.
//
// [State.ApplyAt] runs on every node in the order of the log. It is total and deterministic, and reads nothing but the record and
// the state. A record was decided on an older state, so it is checked again: its precondition or sequence may have become stale, and the
// group may have changed its kind.
//
// Terms: an image is committed state, as in Kafka's MetadataImage. A slot is the 32-bit hash of a record's key. A frontier is the committed
// offset of each slot of a partition. A lease is the fencing token under which a worker owns a range of slots. Staged offsets are
// Kafka's pending transactional offsets.
//
// The rule of positions: an offset or a frontier moves forward, or is removed, only because
//  1. a member has committed it,
//  2. no record of these keys lies between,
//  3. an operator has named the records, or
//  4. Kafka would have done the same.
//
// The code that proposes a record must have one of these reasons, and is listed under it in docs/internals/positions.md.
//
// The exported fields of the state are for reading. Only records change them.
//
// To read the package: record.go and range_record.go (the records), state.go and group.go (the state), apply.go. The files range_*.go hold
// the ownership and progress of key ranges, and codec*.go the encoding (docs/internals/format.md).
package image
