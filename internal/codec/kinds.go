package codec

import "errors"

// Format is the format byte that this release writes.
const Format = 1

// The type bytes of the records in the Raft log and in snapshots. They are part of the format (docs/internals/format.md). A record that an older
// release must not misread gets a type of its own.
const (
	KindOffsetCommit = 1
	KindOffsetDelete = 2
	KindGroupMeta    = 3 // generation, members and assignments of a classic group
	KindGroupDelete  = 4
	KindTopicUpsert  = 5  // name, id and partition count of a topic
	KindTopicDrop    = 6  // deletes a topic's offsets in all groups
	KindGroupImage   = 7  // the whole state of a group, in snapshots
	KindRangeUpdate  = 8  // changes the members of a range group, and their key ranges
	KindRangeCommit  = 9  // commits offsets of key ranges
	KindRangeImage   = 10 // a GroupImage with key ranges
	KindNodes        = 11 // all daemons of the cluster
	KindViews        = 12 // all views
	KindOffsetRest   = 13 // advances committed offsets of a view past the records of other virtual partitions
	KindViewsUpdated = 14 // all views, after one was renumbered or bound to a recreated topic; also changes committed offsets
	KindLink         = 15 // whether a group's offsets are mirrored to Kafka's own group of that name
	KindOffsetAdopt  = 16 // creates a group with the offsets of Kafka's own group of that name
	KindTxnStage     = 17 // pending offsets of a TxnOffsetCommit
	KindTxnEnd       = 18 // commits or aborts pending offsets
	KindStagedImage  = 19 // a GroupImage with pending offsets

	KindConsumerUpdate = 20 // changes a KIP-848 consumer group
	KindConsumerImage  = 21 // a GroupImage of such a group
	KindViewsExtended  = 22 // all views, if any has added partitions or a config; may change committed offsets
	KindSummaries      = 23 // the offsets at which virtual partitions have records
	KindOffsetSet      = 24 // as KindOffsetRest, but may also create or lower offsets

	KindLaneTable  = 25 // the partition numbers and the scope of a topic's lanes
	KindLaneSwitch = 26 // the lane mode of a group
	KindSplitImage = 27 // a GroupImage with a partition that is split into lanes

	KindStreamsUpdate = 28 // changes a KIP-1071 streams group
	KindStreamsImage  = 29 // a GroupImage of such a group

	KindAdvance = 30 // as KindOffsetSet, with the origin of each advance; or a GroupImage that has such origins

	KindLaneDiff          = 31 // changes a lane table, or creates one
	KindLaneTableExtended = 32 // a lane table that KindLaneTable cannot hold
	KindLaneOptions       = 33 // as KindLaneSwitch, with options
	KindLaneTrust         = 34 // the standing of a group's lanes, and its findings

	KindLaneCommitImage = 35 // a GroupImage with verbatim commits of lanes

	KindHome = 36 // whether Kafka or the daemon coordinates a group

	KindScaledApp   = 37 // a Kafka Streams application that is scaled in place; may change committed offsets
	KindParkUpdate  = 39 // parks, retries or skips slots of a group
	KindParkImage   = 40 // a GroupImage with parked slots
	KindParkOptions = 41 // as KindLaneOptions, with the time after which a stalled group is probed

	KindTaggedImage    = 44 // a GroupImage with tagged sections
	KindPositionUpdate = 45 // the positions of a group's partitions without a commit

	KindLevelSwitch = 47 // as KindParkOptions, for lanes that are off and merge only once they are level
	KindLaneLevel   = 48 // raises the lanes of a stopped group to the foremost one

	KindOffsetReset = 51 // an OffsetCommit that raises no parked slot

	KindLaneTrustStarts = 49 // as KindLaneTrust, with where members begin, and the splits that are being undone

	KindMarkedHome = 54 // as KindHome, with the mark of the group's guard members
	KindViewStarts = 55 // where a group has begun in the real partitions of views

	KindSwitchV2 = 56 // as KindParkOptions, with the options that v0.5.0 does not have

	KindLaneOrder    = 57 // the rule by which the records of a group get their slots
	KindOrderedDiff  = 58 // as KindLaneDiff, with the rule of each new number
	KindOrderedTable = 59 // as KindLaneTableExtended, with the rule of each number

	KindPauseUpdate = 61 // begins, renews or ends the pause of a group
	KindRetryUpdate = 64 // as KindParkUpdate, with the attempts of the policy for bad records
	KindToldTrust   = 65 // as KindLaneTrustStarts, with the offsets that challenges have told

	KindCheckedApp = 67 // as KindScaledApp, with the traits of the application's releases
)

// ErrFormat means that a record was written by a newer release.
var ErrFormat = errors.New("a record has a format that this release does not know")
