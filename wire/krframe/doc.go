// Package krframe is the byte form of the extension of the Kafka protocol by which range members and the coordinator speak
// about key ranges (PROTOCOL.md). One binary frame travels in four places: as the UserData of a consumer protocol
// subscription (JoinGroup) and assignment (SyncGroup), as tagged field [Tag] of a partition in OffsetCommit and
// OffsetFetch, and, for clients that cannot set tagged fields, as the metadata string of a commit after the prefix
// [MetadataPrefix]. The same text form carries a [Filter] in the rack field of Fetch.
//
// Numbers are big-endian. A frame is
//
//	magic 0x4B52 | version 1 byte | kind 1 byte | hash id 1 byte | fields of the kind | tagged fields
//
// Nothing follows the last tagged field. The package only encodes and decodes; packages group and worker give frames their meaning.
package krframe

// Magic begins each frame: "KR".
const Magic = 0x4B52

// Version is the version of the frames that this package writes, and the only one that it reads.
const Version = 1

// Tag is the number of the tagged field that holds a frame in flexible versions of OffsetCommit and OffsetFetch. It is far
// above those that Apache Kafka uses.
const Tag = 10000

// MetadataPrefix begins a commit's metadata string or a fetch's rack that holds a frame, in base64url without padding (RFC 4648,
// section 5).
const MetadataPrefix = "KR1:"

// ProtocolName is the name of the protocol (the assignor) that a range member offers in JoinGroup.
const ProtocolName = "keyrange"

// Feature is the supported feature in ApiVersions by which a coordinator says that it knows these frames.
const Feature = "keyrange.version"

// Limits on the contents of a frame. A frame that exceeds one is not well-formed.
const (
	MaxWorkers   = 1024 // workers of one member
	MaxWorkerID  = 255  // bytes of a worker-id, at least 1
	MaxRanges    = 1024 // ranges of one partition
	MaxSteps     = 1024 // steps of one range, or of one partition's progress
	MaxWeight    = 1_000_000
	UsualWeight  = 100
	MaxSlotLoads = 32

	// MaxCommitRanges is the most ranges in one OffsetCommit request, over all its partitions. The partitions that exceed it are
	// refused.
	MaxCommitRanges = 16_384
)

// Kind is the type of a frame.
type Kind uint8

// The kinds of frames.
const (
	KindSubscription    Kind = 1 // JoinGroup request: a member's workers and leases
	KindAssignment      Kind = 2 // SyncGroup response: a member's ranges
	KindCommit          Kind = 3 // OffsetCommit request, of one partition
	KindCommitResult    Kind = 4 // OffsetCommit response, of one partition
	KindProgressRequest Kind = 5 // OffsetFetch request: asks for frames of kind 6
	KindProgress        Kind = 6 // OffsetFetch response, of one partition
	KindFilter          Kind = 7 // Fetch request, in the rack field
)
