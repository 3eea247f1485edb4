package txn

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	batchSummedAt = 21 // the checksum covers the rest
	controlBit    = 1 << 5
)

// batchOf returns a batch whose producer id is its offset.
func batchOf(offset int64, attributes int16, count int32, records []byte) []byte {
	const header = 49
	b := kmsg.RecordBatch{
		FirstOffset: offset, Length: int32(header + len(records)), Magic: 2, Attributes: attributes, LastOffsetDelta: max(count, 1) - 1,
		ProducerID: offset, ProducerEpoch: 3, NumRecords: count, Records: records,
	}
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[batchSummedAt-4:], crc32.Checksum(raw[batchSummedAt:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func controlRecord(kind byte) []byte {
	return (&kmsg.Record{Length: 10, Key: []byte{0, 0, 0, kind}}).AppendTo(nil)
}

func TestParseMarkers(t *testing.T) {
	marker := func(offset int64, kind byte) []byte { return batchOf(offset, controlBit, 1, controlRecord(kind)) }
	log := slices.Concat(marker(4, 1), batchOf(5, 0, 3, controlRecord(1)), marker(8, 0), batchOf(9, controlBit, 0, nil), marker(10, 2), marker(20, 1))
	markers, next, err := parseMarkers(slices.Concat(log, marker(21, 1)[:40]), 2, 5)
	require.NoError(t, err)
	require.Equal(t, int64(21), next)
	require.Equal(t, []int64{8, 20}, markers)

	log[len(log)-3] ^= 1
	_, next, err = parseMarkers(log, 2, 5)
	require.ErrorContains(t, err, "damaged")
	require.Equal(t, int64(5), next)
}

func FuzzParseMarkers(f *testing.F) {
	f.Add(controlRecord(1))
	f.Add(batchOf(5, controlBit, 1, controlRecord(1)))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, log := range [][]byte{data, batchOf(5, controlBit, 1, data)} {
			markers, next, _ := parseMarkers(log, 0, 5)
			require.GreaterOrEqual(t, next, 5+int64(len(markers)))
		}
	})
}
