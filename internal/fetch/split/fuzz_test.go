package split

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
)

// FuzzSplit gives a Splitter record sets that are broken in all ways but for their checksums, which would hide the rest. Each bucket
// is a record set again, all of which belongs to that bucket.
func FuzzSplit(f *testing.F) {
	for _, p := range packers { // short ones: the fuzzer tries what happens without each byte
		one := kmsg.RecordBatch{FirstOffset: 10, LastOffsetDelta: 5, ProducerID: 1, Attributes: transactional}
		set := encodeBatch(nil, one, p, kmsg.Record{Key: []byte("a"), Value: []byte("aaaaaaaaaaaaaaaaaaaa")}, kmsg.Record{OffsetDelta: 5})
		f.Add(set, int32(3), int32(4))
		f.Add(encodeBatch(set, kmsg.RecordBatch{FirstOffset: 16}, p, kmsg.Record{Key: []byte{}}), int32(1), int32(2))
	}
	s, e := new(Splitter), new(Encoder) // to make their codecs anew takes much longer than to split
	f.Fuzz(func(t *testing.T, set []byte, partitions, factor int32) {
		if partitions < 1 || factor < 1 || partitions > 100 || factor > 100 {
			return
		}
		set = bytes.Clone(set) // the fuzzer keeps its own
		for rest := set; len(rest) >= headerSize; {
			length := 12 + int64(int32(binary.BigEndian.Uint32(rest[8:])))
			if length < headerSize || length > int64(len(rest)) {
				break
			}
			checksummed(rest[:length])
			rest = rest[length:]
		}
		_, _ = EachTxnMarker(set, ExtentOf(set).First, func(TxnMarker) {})
		in := Input{Records: set, Aborted: []Aborted{{ProducerID: 1, FirstOffset: 12}}, MaxBatch: ScratchBytes}
		s.Begin(in)
		_, _ = s.Next()
		if pieces, x := s.Index(); x != nil {
			all := []keyrange.Range{keyrange.Whole()}
			selection := x.Select(all, 0, 1<<20, true)
			e.Reset(Encoding{})
			e.Add(x, selection, all, pieces)
			require.LessOrEqual(t, len(joined(t, e.Finish())), selection.Size)
		}
		in.Rule = rule(partitions, factor)
		got, err := divide(t, s, in, Encoding{})
		if bad := (*Error)(nil); err != nil && !errors.As(err, &bad) {
			t.Fatal(err)
		}
		for bucket, set := range got.buckets {
			again, err := divide(t, s, Input{Records: set, Rule: in.Rule}, Encoding{})
			if err != nil { // records with one offset may have got two batches
				require.ErrorContains(t, err, "in front of it")
			}
			for _, run := range again.runs {
				require.Equal(t, int32(bucket), run.Bucket)
			}
			require.Equal(t, len(set) > 0, len(again.buckets[bucket]) > 0)
		}
	})
}
