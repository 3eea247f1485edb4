package split

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// TestSharesAreTheInput compares what comes out of a Splitter with what went in, through the decoder of a client.
func TestSharesAreTheInput(t *testing.T) {
	for _, p := range packers {
		t.Run(p.name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, uint64(p.codec)))
			for range 12 {
				partitions, factor := 1+random.Int32N(12), 2+random.Int32N(12)
				s := New(partitions, factor)
				s.portion = 1 + random.IntN(20_000)
				for range 3 {
					start := random.Int64N(1 << 40)
					var set []byte
					next := start
					for range random.IntN(6) {
						set, next = randomBatch(random, set, next, p)
						if random.IntN(3) == 0 {
							next += random.Int64N(1000)
						}
					}
					checkSplit(t, s, set)
				}
			}
		})
	}
}

// checkSplit splits a record set of whole batches without control batches, and checks all that is promised of the result.
func checkSplit(t testing.TB, s *Splitter, set []byte) {
	t.Helper()
	c, err := s.Split(set, nil)
	require.NoError(t, err)
	in := decode(t, set)
	if len(in) == 0 {
		require.Equal(t, c.First, c.Next)
	} else {
		require.Equal(t, in[0].FirstOffset, c.First)
		last := in[len(in)-1]
		require.Equal(t, last.FirstOffset+int64(last.LastOffsetDelta)+1, c.Next)
	}
	require.Len(t, c.Shares, int(s.factor))
	out := make([][]decoded, len(c.Shares))
	for sub, share := range c.Shares {
		out[sub] = decode(t, share.Bytes)
		require.Len(t, share.Batches, len(out[sub]))
		at := int32(0)
		for i, b := range out[sub] {
			require.NotEmpty(t, b.records)
			at += 12 + int32(binary.BigEndian.Uint32(share.Bytes[at+8:]))
			want := Batch{End: at, First: b.FirstOffset + int64(b.parsed[0].OffsetDelta), Last: b.FirstOffset + int64(b.parsed[len(b.parsed)-1].OffsetDelta)}
			for j := 1; j < len(b.parsed); j++ {
				want.Gap = max(want.Gap, b.parsed[j].OffsetDelta-b.parsed[j-1].OffsetDelta-1)
			}
			require.Equal(t, want, share.Batches[i])
		}
	}
	for _, b := range in {
		taken := make([]int, len(out))
		for i, r := range b.parsed {
			sub := fetch.Rule{Partitions: s.partitions, Factor: s.factor}.Bucket(r.Key, b.FirstOffset+int64(r.OffsetDelta))
			require.NotEmpty(t, out[sub], "a record is missing")
			require.Equal(t, b.RecordBatch, out[sub][0].RecordBatch, "the header has changed")
			require.Contains(t, []int16{0, b.codec}, out[sub][0].codec)
			require.Equal(t, b.records[i], out[sub][0].records[taken[sub]])
			taken[sub]++
		}
		for sub, n := range taken {
			if n > 0 {
				require.Len(t, out[sub][0].records, n, "a share has a record that is not its own")
				out[sub] = out[sub][1:]
			}
		}
	}
	for _, rest := range out {
		require.Empty(t, rest)
	}
}

func TestOwnCodecOnlyWhereItPays(t *testing.T) {
	for _, p := range packers[1:] {
		t.Run(p.name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(3, 3))
			batch := func(dull bool) []byte {
				var records []kmsg.Record
				for i := range int32(400) {
					records = append(records, randomRecord(random, i, 300, dull))
				}
				return encodeBatch(nil, kmsg.RecordBatch{LastOffsetDelta: 399}, p, records...)
			}
			s := New(1, 4)
			for _, dull := range []bool{false, true} {
				c, err := s.Split(batch(dull), nil)
				require.NoError(t, err)
				for _, share := range c.Shares {
					want := int16(0)
					if dull {
						want = p.codec
						require.Less(t, len(share.Bytes), 100*300/4)
					}
					require.Equal(t, want, decode(t, share.Bytes)[0].codec)
				}
			}
		})
	}
}

// TestTransactions has those of two producers, interleaved, with the list of the aborted ones in any order.
func TestTransactions(t *testing.T) {
	const commit, abort = 1, 0
	var set []byte
	add := func(offset, producer int64, attributes int16, key string) {
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: offset, ProducerID: producer, Attributes: attributes}, packers[0], kmsg.Record{Key: []byte(key)})
	}
	end := func(offset, producer int64, how byte) { add(offset, producer, 0x30, string([]byte{0, 0, 0, how})) }
	add(10, 1, 0x10, "aborted")
	add(11, 2, 0x10, "committed")
	add(12, 1, 0x00, "of no transaction")
	end(13, 1, abort)
	add(14, 1, 0x10, "committed after an aborted one")
	end(15, 2, commit)
	end(16, 1, commit)
	add(17, 2, 0x10, "aborted too")
	add(18, 1, 0x10, "aborted as well")
	end(19, 2, abort)
	set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: 20, ProducerID: 1, Attributes: 0x30}, packers[0]) // its record was compacted away

	keys := func(aborted ...Aborted) (keys []string) {
		c, err := New(1, 1).Split(set, aborted)
		require.NoError(t, err)
		require.True(t, c.Transactional)
		require.Equal(t, int64(21), c.Next)
		for _, b := range decode(t, c.Shares[0].Bytes) {
			require.Zero(t, b.Attributes&0x20)
			keys = append(keys, string(b.parsed[0].Key))
		}
		return keys
	}
	require.Equal(t, []string{"committed", "of no transaction", "committed after an aborted one"},
		keys(Aborted{1, 18}, Aborted{2, 17}, Aborted{1, 10}))
	require.Len(t, keys(), 6, "read_uncommitted sees all but control batches")
}

func TestPlainBatchesAreNotTransactional(t *testing.T) {
	c, err := New(1, 2).Split(encodeBatch(nil, kmsg.RecordBatch{}, packers[0], kmsg.Record{}), nil)
	require.NoError(t, err)
	require.False(t, c.Transactional)
}

// TestWhatCannotBeSplit has a good batch in front of each bad one, and another behind it.
func TestWhatCannotBeSplit(t *testing.T) {
	record := kmsg.Record{Key: []byte("k"), Value: []byte(words)}
	one := func(offset int64, p packer) []byte {
		return encodeBatch(nil, kmsg.RecordBatch{FirstOffset: offset}, p, record)
	}
	changed := func(b []byte, at int, to ...byte) []byte {
		copy(b[at:], to)
		return checksummed(b)
	}
	plain := one(7, packers[0])
	for _, tt := range []struct {
		name string
		bad  []byte
		says string
	}{
		{"message format 0", changed(one(7, packers[0]), 16, 0), "older than version 2"},
		{"message format 1", changed(one(7, packers[0]), 16, 1), "older than version 2"},
		{"message format 3", changed(one(7, packers[0]), 16, 3), "its magic is 3"},
		{"length", changed(one(7, packers[0]), 8, 0, 0, 0, 48), "its length is 48"},
		{"negative length", changed(one(7, packers[0]), 8, 0xff), "its length is -"},
		{"checksum", append(plain[:len(plain)-1:len(plain)-1], plain[len(plain)-1]+1), "CRC-32C"},
		{"offsets", changed(one(7, packers[0]), 23, 0xff), "its last offset"},
		{"offsets that go back", one(5, packers[0]), "in front of it"},
		{"codec", changed(one(7, packers[0]), 22, 5), "no such codec"},
		{"gzip", changed(one(7, packers[0]), 22, 1), "gzip"},
		{"snappy", changed(one(7, packers[0]), 22, 2), "snappy"},
		{"lz4", changed(one(7, packers[0]), 22, 3), "LZ4"},
		{"zstd", changed(one(7, packers[0]), 22, 4), "magic"},
		{"fewer records", changed(one(7, packers[0]), 57, 0, 0, 0, 2), "broken"},
		{"more records", encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 7}, packer{pack: func(b []byte) []byte { return append(b, b...) }}, record), "behind its last record"},
		{"length of a record", changed(one(7, packers[0]), 61, 0x7f), "broken"},
		{"length of a key", changed(one(7, packers[0]), 66, 0xfe, 0x7f), "broken"},
		{"offset of a record", changed(one(7, packers[0]), 65, 2), "outside of its offsets"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := New(1, 2)
			set := append(append(one(6, packers[0]), tt.bad...), one(8, packers[0])...)
			c, err := s.Split(set, nil)
			require.ErrorContains(t, err, tt.says)
			var bad *Error
			require.ErrorAs(t, err, &bad)
			require.Equal(t, baseOffset(tt.bad), bad.Base)
			require.Equal(t, tt.says == "older than version 2", errors.Is(err, ErrOldFormat))
			require.Equal(t, []int64{6, 7}, []int64{c.First, c.Next})
			require.Equal(t, 1, len(c.Shares[0].Batches)+len(c.Shares[1].Batches))
			require.Equal(t, one(6, packers[0]), append(c.Shares[0].Bytes, c.Shares[1].Bytes...))

			_, err = s.Split(tt.bad, nil)
			if tt.name != "offsets that go back" {
				require.ErrorContains(t, err, tt.says)
			}
			checkSplit(t, s, one(9, packers[0]))
		})
	}
}

// TestCutOff: the last batch of a Fetch answer may end anywhere.
func TestCutOff(t *testing.T) {
	first := encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 5, LastOffsetDelta: 3}, packers[0], kmsg.Record{Key: []byte("a"), OffsetDelta: 3})
	set := encodeBatch(first, kmsg.RecordBatch{FirstOffset: 20}, packers[0], kmsg.Record{Key: []byte("b")})
	s := New(1, 2)
	for n := range set {
		c, err := s.Split(set[:n], nil)
		require.NoError(t, err)
		if n < len(first) {
			require.Equal(t, c.First, c.Next)
		} else {
			require.Equal(t, []int64{5, 9}, []int64{c.First, c.Next})
		}
	}
}

// TestPortions: a record set is divided in steps, none of which is larger than it must be.
func TestPortions(t *testing.T) {
	var set []byte
	for i := range int64(10) {
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: i}, packers[0], kmsg.Record{Value: make([]byte, 100)})
	}
	s := New(1, 2)
	s.portion = 300
	s.Begin(set, nil, 0)
	var ends []int64
	for {
		c, err := s.Next(func(size int) []byte { return make([]byte, size) })
		require.NoError(t, err)
		if c.First == c.Next {
			break
		}
		ends = append(ends, c.Next)
	}
	require.Equal(t, []int64{3, 6, 9, 10}, ends)
}

// TestLargeShareIsNoLargerThanItsBatch: one key has all records, which were compressed about 2:1.
func TestLargeShareIsNoLargerThanItsBatch(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 5))
	var records []kmsg.Record
	for i := range int32(600) {
		r := randomRecord(random, i, 0, false)
		r.Key, r.Value = []byte("k"), make([]byte, 2000)
		for j := range 1000 {
			r.Value[j] = byte(random.Uint32())
		}
		records = append(records, r)
	}
	set := encodeBatch(nil, kmsg.RecordBatch{LastOffsetDelta: 599}, packers[1], records...)
	c, err := New(1, 1).Split(set, nil)
	require.NoError(t, err)
	require.Less(t, len(c.Shares[0].Bytes), len(set)*11/10)
}

func TestRecordsBelowTheLogStartAreLeftOut(t *testing.T) {
	for _, p := range packers {
		var records []kmsg.Record
		for i := range int32(10) {
			records = append(records, kmsg.Record{OffsetDelta: i, Value: make([]byte, 300)})
		}
		s := New(1, 2)
		s.Begin(encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 100, LastOffsetDelta: 9}, p, records...), nil, 107)
		c, err := s.Next(func(size int) []byte { return make([]byte, size) })
		require.NoError(t, err)
		for sub, want := range [][]int32{{8}, {7, 9}} {
			var deltas []int32
			for _, r := range decode(t, c.Shares[sub].Bytes)[0].parsed {
				deltas = append(deltas, r.OffsetDelta)
			}
			require.Equal(t, want, deltas, p.name)
		}
	}
}
