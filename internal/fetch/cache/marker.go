package cache

import (
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	headerBytes    = split.HeaderBytes
	maxMarkerBytes = headerBytes + 17 // with commitRecord
)

// Marker is a kind of batch without data, and no transaction marker. A client that reads one goes on after it, although it got no record from there: so it comes to the end
// of a log whose last records are another partition's.
type Marker int

// The markers that clients take.
const (
	NoMarker Marker = iota
	// EmptyBatch has no records, as compaction leaves batches behind.
	EmptyBatch
	// EmptyControlBatch is for librdkafka. When responses hold nothing but other batches without records, it takes them for cut off and
	// requests twice as much each time; the tenth time it tells its application that a record is too large.
	EmptyControlBatch
	// CommitBatch is the control batch that ends a transaction, of no producer. It is for unknown clients: many cannot read empty batches,
	// and all meet this one on real topics. An application that keeps control records sees it.
	CommitBatch
	// progressBatch is the control batch of filtered fetch. A client library passes an empty batch in silence, and a worker must learn how
	// far its key ranges are read.
	progressBatch
)

// commitRecord is a control record of type COMMIT and coordinator epoch 0: length, attributes, two deltas, key, value, no headers.
var commitRecord = []byte{32, 0, 0, 0, 8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 0, 0, 0}

// progressRecord is a control record of the type [krframe.ControlTypeProgress], with an empty value.
var progressRecord = []byte{20, 0, 0, 0, 8, 0, 0, krframe.ControlTypeProgress >> 8, krframe.ControlTypeProgress & 0xff, 0, 0}

// Append appends the marker of an offset, whose batch in the log was written under leaderEpoch.
func (m Marker) Append(dst []byte, offset int64, leaderEpoch int32) []byte {
	switch m {
	case EmptyBatch:
		return split.AppendBatch(dst, offset, leaderEpoch, 0, nil)
	case EmptyControlBatch:
		return split.AppendBatch(dst, offset, leaderEpoch, split.Control, nil)
	case CommitBatch:
		return split.AppendBatch(dst, offset, leaderEpoch, split.Transactional|split.Control, commitRecord)
	case progressBatch:
		return split.AppendBatch(dst, offset, leaderEpoch, split.Control, progressRecord)
	case NoMarker:
	}
	return dst
}
