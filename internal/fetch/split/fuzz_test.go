package split

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FuzzSplit gives a Splitter record sets that are broken in all ways but for their checksums, which would hide the rest. A share of
// what it makes is a record set again, of which the same sub-index has everything.
func FuzzSplit(f *testing.F) {
	for _, p := range packers { // short ones: the fuzzer tries what happens without each byte
		one := kmsg.RecordBatch{FirstOffset: 10, LastOffsetDelta: 5, ProducerID: 1, Attributes: transactional}
		set := encodeBatch(nil, one, p, kmsg.Record{Key: []byte("a"), Value: []byte("aaaaaaaaaaaaaaaaaaaa")}, kmsg.Record{OffsetDelta: 5})
		f.Add(set, int32(3), int32(4))
		f.Add(encodeBatch(set, kmsg.RecordBatch{FirstOffset: 16}, p, kmsg.Record{Key: []byte{}}), int32(1), int32(2))
	}
	state := &codecs{most: 1 << 20} // to make it anew takes much longer than to split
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
		s := New(partitions, factor)
		s.codecs = state
		for rest := set; len(rest) > 0; {
			rest, _, _ = s.EachKey(rest, func([]byte, int64, int64) {})
		}
		c, err := s.Split(set, []Aborted{{ProducerID: 1, FirstOffset: 12}})
		if bad := (*Error)(nil); err != nil && !errors.As(err, &bad) {
			t.Fatal(err)
		}
		again := New(partitions, factor)
		again.codecs = state
		for sub, share := range c.Shares {
			c, err := again.Split(share.Bytes, nil)
			require.NoError(t, err)
			for i := range c.Shares {
				if i != sub {
					require.Empty(t, c.Shares[i].Bytes)
					continue
				}
				require.Len(t, c.Shares[i].Batches, len(share.Batches))
				for n, b := range c.Shares[i].Batches {
					require.Equal(t, []int64{share.Batches[n].First, share.Batches[n].Last}, []int64{b.First, b.Last})
				}
			}
		}
	})
}
