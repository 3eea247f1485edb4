package serve

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func batchOf(records int32) []byte {
	b := (&kmsg.RecordBatch{Magic: 2, NumRecords: records, Records: make([]byte, 20)}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	return b
}

func TestOnlyWholeBatchesCount(t *testing.T) {
	require.Equal(t, 12, countRecords(slices.Concat(batchOf(5), batchOf(7), batchOf(9)[:70])))
}

func FuzzCountRecords(f *testing.F) {
	f.Add(batchOf(5))
	f.Fuzz(func(t *testing.T, batches []byte) { require.GreaterOrEqual(t, countRecords(batches), 0) })
}
