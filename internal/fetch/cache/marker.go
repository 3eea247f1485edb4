package cache

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	// headerBytes is the size of a record batch without records.
	headerBytes    = 61
	maxMarkerBytes = headerBytes + 17 // with commitRecord
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Marker is a kind of batch without data, and no transaction marker. A client that reads one goes on behind it, although it got no record from there: so it comes to the end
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
	if m == NoMarker {
		return dst
	}
	const transactional, control = 0x10, 0x20
	start := len(dst)
	dst = append(dst, make([]byte, headerBytes)...)
	if m == CommitBatch {
		dst = append(dst, commitRecord...)
	}
	if m == progressBatch {
		dst = append(dst, progressRecord...)
	}
	b := dst[start:]
	binary.BigEndian.PutUint64(b, uint64(offset))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12)) // the length that follows
	binary.BigEndian.PutUint32(b[12:], uint32(leaderEpoch))
	b[16] = 2 // magic; the last offset's delta is 0
	if m == EmptyControlBatch {
		b[22] = control // of the attributes
	}
	if m == CommitBatch {
		b[22], b[60] = transactional|control, 1 // and the number of records
	}
	if m == progressBatch {
		b[22], b[60] = control, 1
	}
	for i := 27; i < 57; i++ {
		b[i] = 0xff // both timestamps, producer id, epoch and first sequence are -1
	}
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	return dst
}
