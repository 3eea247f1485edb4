package codec

import "errors"

// Format is the format byte that this release writes.
const Format = 1

// The kind bytes. They are part of the format.
const (
	KindOffsetCommit = 1
	KindOffsetDelete = 2
	KindGroupMeta    = 3
	KindGroupDelete  = 4
	KindTopicUpsert  = 5
	KindTopicDrop    = 6
	KindGroupImage   = 7
	KindRangeUpdate  = 8
	KindRangeCommit  = 9
	KindRangeImage   = 10 // a GroupImage with key ranges, which older releases must not ignore
	KindNodes        = 11 // the daemons of the cluster
	KindViews        = 12
	KindOffsetRest   = 13
	KindViewsUpdated = 14 // the views after an update of one, which concerns the offsets of groups too
	KindLink         = 15
	KindOffsetAdopt  = 16
	KindTxnStage     = 17
	KindTxnEnd       = 18
	KindStagedImage  = 19 // a GroupImage with staged offsets, which older releases must not ignore

	KindConsumerUpdate = 20
	KindConsumerImage  = 21 // a GroupImage of a consumer group
	KindViewsExtended  = 22 // the views, of which one has grown or has a setting; it may concern the offsets of groups too
	KindSummaries      = 23 // of the logs behind views
	KindOffsetSet      = 24 // an OffsetRest that also creates or lowers offsets, which older releases would not do
)

// ErrFormat means that a record was written by a newer release.
var ErrFormat = errors.New("a record has a format that this release does not know")
