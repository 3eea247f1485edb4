package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
)

// The layout of a record batch.
const (
	batchLengthAt = 8
	batchPrefix   = 12 // offset and length
	batchSummedAt = 21 // the checksum covers the rest
	batchMagic    = 2
	controlBit    = 1 << 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// parseMarkers returns the markers from offset on in the batches of a Fetch response, and the offset after the last whole batch.
// Other batches are skipped without being decompressed.
func parseMarkers(batches []byte, partition int32, offset int64) (markers []image.Marker, next int64, err error) {
	for next = offset; len(batches) >= batchPrefix; {
		size := batchPrefix + int64(binary.BigEndian.Uint32(batches[batchLengthAt:]))
		if size > int64(len(batches)) {
			break // a broker may truncate the last batch
		}
		raw := batches[:size]
		batches = batches[size:]
		var batch kmsg.RecordBatch
		if batch.ReadFrom(raw) != nil || batch.Magic != batchMagic || uint32(batch.CRC) != crc32.Checksum(raw[batchSummedAt:], castagnoli) ||
			batch.FirstOffset+int64(batch.LastOffsetDelta)+1 <= batch.FirstOffset {
			return nil, offset, fmt.Errorf("the batch at offset %d of %s-%d is damaged", next, OffsetsTopic, partition)
		}
		if batch.Attributes&controlBit != 0 && batch.NumRecords > 0 && batch.FirstOffset >= next { // compaction leaves empty batches
			kind, err := controlType(batch.Records)
			if err != nil {
				return nil, offset, fmt.Errorf("cannot decode the control record at offset %d of %s-%d: %w", batch.FirstOffset, OffsetsTopic, partition, err)
			}
			if kind == controlAbort || kind == controlCommit {
				markers = append(markers, image.Marker{
					Partition: partition, Offset: batch.FirstOffset, ProducerID: batch.ProducerID, ProducerEpoch: batch.ProducerEpoch,
					Commit: kind == controlCommit,
				})
			}
		}
		next = max(next, batch.FirstOffset+int64(batch.LastOffsetDelta)+1)
	}
	return markers, next, nil
}

// The types of control records that end a transaction.
const (
	controlAbort  = 0
	controlCommit = 1
)

// controlType reads the key of a control record: a version and a type of two bytes each.
func controlType(raw []byte) (uint16, error) {
	var record kmsg.Record
	if err := record.ReadFrom(raw); err != nil {
		return 0, err
	}
	if len(record.Key) < 4 {
		return 0, errors.New("the control record's key is too short")
	}
	return binary.BigEndian.Uint16(record.Key[2:]), nil
}
