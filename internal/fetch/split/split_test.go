package split

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

func randomSet(random *rand.Rand, p packer) (set []byte) {
	next := random.Int64N(1 << 40)
	for range random.IntN(8) {
		of := p
		if random.IntN(8) == 0 {
			of = packers[random.IntN(3)]
		}
		if set, next = randomBatch(random, set, next, of); random.IntN(3) == 0 {
			next += random.Int64N(1 << random.IntN(34))
		}
	}
	return set
}

// TestBucketsAreTheInput compares the output of a Splitter with its input, through the decoder of a client.
func TestBucketsAreTheInput(t *testing.T) {
	for _, p := range packers {
		t.Run(p.name, func(t *testing.T) {
			random, s := rand.New(rand.NewPCG(1, uint64(p.codec))), new(Splitter)
			for range 30 {
				s.chunkBytes = 1 + random.IntN(100_000)
				checkSplit(t, s, randomSet(random, p), rule(1+random.Int32N(12), 1+random.Int32N(12)))
			}
		})
	}
}

// checkSplit splits a record set of whole batches without control batches, and checks all that is promised of the result.
func checkSplit(t testing.TB, s *Splitter, set []byte, by fetch.Rule) result {
	t.Helper()
	got, err := divide(t, s, Input{Records: set, Rule: by}, Encoding{})
	require.NoError(t, err)
	in := decode(t, set)
	if len(in) > 0 {
		last := in[len(in)-1]
		require.Equal(t, []int64{in[0].FirstOffset, last.FirstOffset + int64(last.LastOffsetDelta) + 1}, []int64{got.first, got.next})
	}
	want := make([][]seen, by.Factor)
	for _, r := range recordsOf(in...) {
		bucket := by.Bucket(r.key, r.offset)
		want[bucket] = append(want[bucket], r)
	}
	for bucket, set := range got.buckets {
		out := decode(t, set)
		require.Equal(t, want[bucket], recordsOf(out...))
		checkBatches(t, in, out)
		left := want[bucket]
		for _, run := range got.runs {
			if int(run.Bucket) != bucket {
				continue
			}
			require.Equal(t, left[0].offset, run.First)
			gap := int64(0)
			for ; left[0].offset < run.Last; left = left[1:] {
				gap = max(gap, left[1].offset-left[0].offset-1)
			}
			require.Equal(t, []int64{left[0].offset, gap}, []int64{run.Last, int64(run.Gap)})
			left = left[1:]
		}
		require.Empty(t, left, "records outside of all runs")
	}
	return got
}

// checkBatches checks the headers of new batches against those of the batches that their records came from.
func checkBatches(t testing.TB, in, out []decoded) {
	for _, b := range out {
		records := recordsOf(b)
		require.Equal(t, records[len(records)-1].offset, b.FirstOffset+int64(b.LastOffsetDelta))
		newest := records[0].timestamp
		for _, r := range records {
			from := in[sort.Search(len(in), func(i int) bool { return in[i].FirstOffset > r.offset })-1]
			if b.codec != 0 && b.codec != from.codec || b.ProducerID != -1 && b.ProducerID != from.ProducerID {
				t.Fatalf("offset %d has the codec %d and the producer %d", r.offset, b.codec, b.ProducerID)
			}
			newest = max(newest, r.timestamp)
		}
		require.Equal(t, newest, b.MaxTimestamp)
	}
}

// TestSelectionsAreTheInput: key ranges that cover all slots get each record once, from any offset and within any limit.
func TestSelectionsAreTheInput(t *testing.T) {
	random, s, e := rand.New(rand.NewPCG(2, 2)), &Splitter{chunkBytes: 30_000}, new(Encoder)
	for round := range 60 {
		set := randomSet(random, packers[round%len(packers)])
		in := decode(t, set)
		a, b := random.Uint32N(1<<31), 1<<31+random.Uint32N(1<<30)
		for _, ranges := range [][]keyrange.Range{{{Hi: a}, {Lo: b + 1, Hi: math.MaxUint32}}, {{Lo: a + 1, Hi: b}}} {
			want := slices.DeleteFunc(recordsOf(in...), func(r seen) bool {
				return !slices.ContainsFunc(ranges, func(g keyrange.Range) bool { return g.Has(keyrange.Slot(r.key, r.offset)) })
			})
			var got []seen
			s.Begin(Input{Records: set})
			for offset := int64(0); ; {
				c, err := s.Next()
				require.NoError(t, err)
				if c.First == c.Next {
					break
				}
				pieces, x := s.Index()
				pieces = slices.Collect(slices.Chunk(bytes.Join(pieces, nil), 1+random.IntN(3000)))
				if x != nil && round%3 == 0 {
					records, thinned := x.Thin(ranges, pieces)
					pieces, x = [][]byte{records}, thinned
				}
				for whole := x == nil; !whole; {
					limit := random.IntN(20_000)
					selection := x.Select(ranges, offset, limit, true)
					e.Reset(Encoding{})
					e.Add(x, selection, ranges, pieces)
					out := joined(t, e.Finish())
					require.LessOrEqual(t, len(out), selection.Size)
					batches := decode(t, out)
					checkBatches(t, in, batches)
					records := recordsOf(batches...)
					require.True(t, selection.Size <= limit || len(records) == 1)
					got, offset, whole = append(got, records...), max(offset, selection.Last+1), selection.Whole
				}
			}
			require.Equal(t, want, append(want[:0:0], got...))
		}
	}
}

// TestTrafficStaysThatOfTheTopic: small parts of many batches are merged before they are compressed.
func TestTrafficStaysThatOfTheTopic(t *testing.T) {
	for _, at := range []int{0, 1, 3, 5, 7} {
		set, _ := events(packers[at], 1<<20, 500, 250)
		for _, factor := range []int32{8, 64} {
			got, err := divide(t, new(Splitter), Input{Records: set, Rule: rule(1, factor)}, Encoding{})
			require.NoError(t, err)
			require.Less(t, len(bytes.Join(got.buckets, nil)), len(set)*12/10, "%s, factor %d", packers[at].name, factor)
		}
	}
}

func TestEncodings(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	noise := make([]byte, 5000)
	for i := range noise {
		noise[i] = byte(random.Uint32())
	}
	for _, p := range packers[1:] {
		for name, tt := range map[string]struct {
			value      []byte
			how        Encoding
			compressed bool
		}{
			"usual":                   {make([]byte, 5000), Encoding{Uncompressed: ^Codecs(1 << p.codec)}, true},
			"small":                   {make([]byte, 1000), Encoding{}, false},
			"incompressible":          {noise, Encoding{}, false},
			"the client lacks it":     {make([]byte, 300_000), Encoding{Uncompressed: 1 << p.codec}, false},
			"to save processor time":  {make([]byte, 5000), Encoding{SaveCPU: true}, false},
			"a large record keeps it": {make([]byte, 300_000), Encoding{SaveCPU: true}, true},
		} {
			set := encodeBatch(nil, kmsg.RecordBatch{LastOffsetDelta: 900}, p, kmsg.Record{OffsetDelta: 900, Value: tt.value})
			got, err := divide(t, new(Splitter), Input{Records: set, Rule: rule(1, 1)}, tt.how)
			require.NoError(t, err)
			out := decode(t, got.buckets[0])
			require.Equal(t, recordsOf(decode(t, set)...), recordsOf(out...))
			require.Equal(t, tt.compressed, out[0].codec == p.codec, "%s: %s", p.name, name)
		}
	}
}

func TestLZ4ReplacesTheCostlyCodecs(t *testing.T) {
	for _, p := range packers[1:] {
		own, replaced := codec(p.codec), codec(p.codec)
		if own == codecZstd || own == codecGzip {
			replaced = codecLZ4
		}
		for name, tt := range map[string]struct {
			size  int
			lacks Codecs
			want  codec
		}{
			"usual":                 {5000, 0, replaced},
			"the client lacks zstd": {5000, Zstd, replaced},
			"it lacks all others":   {5000, ^Codecs(1 << own), own},
			"a large record":        {300_000, 0, own},
		} {
			set := encodeBatch(nil, kmsg.RecordBatch{}, p, kmsg.Record{Value: make([]byte, tt.size)})
			got, err := divide(t, new(Splitter), Input{Records: set, Rule: rule(1, 1)}, Encoding{Uncompressed: tt.lacks, LZ4: true})
			require.NoError(t, err)
			out := decode(t, got.buckets[0])
			require.Equal(t, recordsOf(decode(t, set)...), recordsOf(out...))
			require.Equal(t, tt.want, codec(out[0].codec), "%s: %s", p.name, name)
		}
	}
}

// TestLargeBatches are decompressed into borrowed memory and divided in several chunks, between ordinary ones.
func TestLargeBatches(t *testing.T) {
	for _, at := range []int{0, 1, 3, 5, 8} {
		p := packers[at]
		records := make([]kmsg.Record, 50)
		for i := range records {
			records[i] = kmsg.Record{OffsetDelta: int32(i), Value: make([]byte, 100_000+i%3*100_000)}
		}
		set := encodeBatch(nil, kmsg.RecordBatch{}, p, kmsg.Record{})
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: 1, LastOffsetDelta: 49}, p, records...)
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: 51}, p, kmsg.Record{})
		got := checkSplit(t, new(Splitter), set, rule(1, 2))
		require.True(t, got.chunks[1].Partial, p.name)
		for _, c := range got.chunks {
			require.Less(t, c.Plain, maxChunkBytes+300_000)
		}

		var borrowed []int
		in := Input{Records: set, Rule: rule(1, 2), MaxBatch: 9 << 20, Borrow: func(size int) []byte {
			borrowed = append(borrowed, size)
			return make([]byte, 0, size)
		}}
		got, err := divide(t, new(Splitter), in, Encoding{})
		require.ErrorIs(t, err, ErrTooLarge, p.name)
		require.Equal(t, int64(1), got.next)
		bad, _ := errors.AsType[*Error](err)
		in.TooLarge = func(base int64, crc uint32) bool { return base == bad.Base && crc == bad.CRC }
		_, err = divide(t, new(Splitter), in, Encoding{})
		require.ErrorIs(t, err, ErrTooLarge)
		require.Len(t, borrowed, min(at, 1), "the second time it is not decompressed")
	}
}

func TestABatchOfManyRecordsIsCut(t *testing.T) {
	records := make([]kmsg.Record, 2*maxChunkRecords+1)
	for i := range records {
		records[i].OffsetDelta = int32(i)
	}
	set := encodeBatch(nil, kmsg.RecordBatch{LastOffsetDelta: 2 * maxChunkRecords}, packers[0], records...)
	require.Len(t, checkSplit(t, new(Splitter), set, rule(1, 3)).chunks, 3)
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
		got, err := divide(t, new(Splitter), Input{Records: set, Aborted: aborted, Rule: rule(1, 1)}, Encoding{})
		require.NoError(t, err)
		require.Equal(t, int64(21), got.next)
		for _, r := range recordsOf(decode(t, got.buckets[0])...) {
			keys = append(keys, string(r.key))
		}
		return keys
	}
	require.Equal(t, []string{"committed", "of no transaction", "committed after an aborted one"},
		keys(Aborted{1, 18}, Aborted{2, 17}, Aborted{1, 10}))
	require.Len(t, keys(), 6, "read_uncommitted sees all but control batches")
}

// TestBatchesThatCannotBeSplit has a good batch in front of each bad one, and another behind it.
func TestBatchesThatCannotBeSplit(t *testing.T) {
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
		{"more records", encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 7}, packer{pack: func(b []byte) []byte { return append(b, b...) }}, record), "after its last record"},
		{"length of a record", changed(one(7, packers[0]), 61, 0x7f), "broken"},
		{"length of a key", changed(one(7, packers[0]), 66, 0xfe, 0x7f), "broken"},
		{"offsets of records", encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 7, LastOffsetDelta: 1}, packers[0], kmsg.Record{OffsetDelta: 1}, record), "descend"},
		{"offset of a record", changed(one(7, packers[0]), 65, 2), "outside of its offsets"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := new(Splitter)
			set := append(append(one(6, packers[0]), tt.bad...), one(8, packers[0])...)
			got, err := divide(t, s, Input{Records: set, Rule: rule(1, 2)}, Encoding{})
			require.ErrorContains(t, err, tt.says)
			var bad *Error
			require.ErrorAs(t, err, &bad)
			require.Equal(t, batch(tt.bad).base(), bad.Base)
			require.Equal(t, tt.says == "older than version 2", errors.Is(err, ErrOldFormat))
			require.Equal(t, []int64{6, 7}, []int64{got.first, got.next})
			require.Equal(t, recordsOf(decode(t, one(6, packers[0]))...), recordsOf(decode(t, bytes.Join(got.buckets, nil))...))

			got, err = divide(t, s, Input{Records: tt.bad, Rule: rule(1, 2)}, Encoding{})
			if tt.name != "offsets that go back" {
				require.ErrorContains(t, err, tt.says)
				require.Empty(t, got.chunks)
			}
			checkSplit(t, s, one(9, packers[0]), rule(1, 2))
		})
	}
}

// TestCutOff: the last batch of a Fetch response may end anywhere.
func TestCutOff(t *testing.T) {
	first := encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 5, LastOffsetDelta: 3}, packers[0], kmsg.Record{Key: []byte("a"), OffsetDelta: 3})
	set := encodeBatch(first, kmsg.RecordBatch{FirstOffset: 20}, packers[0], kmsg.Record{Key: []byte("b")})
	s := new(Splitter)
	for n := range set {
		got, err := divide(t, s, Input{Records: set[:n], Rule: rule(1, 2)}, Encoding{})
		require.NoError(t, err)
		if n < len(first) {
			require.Empty(t, got.chunks)
		} else {
			require.Equal(t, []int64{5, 9}, []int64{got.first, got.next})
		}
	}
}

// TestChunks: a record set is divided in steps, none of which is larger than it must be.
func TestChunks(t *testing.T) {
	var set []byte
	for i := range int64(10) {
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: i}, packers[0], kmsg.Record{Value: make([]byte, 100)})
	}
	var ends []int64
	for _, c := range checkSplit(t, &Splitter{chunkBytes: 300}, set, rule(1, 2)).chunks {
		ends = append(ends, c.Next)
	}
	require.Equal(t, []int64{3, 6, 9, 10}, ends)
}

func TestRecordsBelowAnOffsetAreLeftOut(t *testing.T) {
	for _, p := range packers {
		var records []kmsg.Record
		for i := range int32(10) {
			records = append(records, kmsg.Record{OffsetDelta: i, Value: make([]byte, 300)})
		}
		offsets := func(out Output) (all []int64) {
			for _, r := range recordsOf(decode(t, joined(t, out))...) {
				all = append(all, r.offset)
			}
			return all
		}
		s, in := new(Splitter), Input{Records: encodeBatch(nil, kmsg.RecordBatch{FirstOffset: 100, LastOffsetDelta: 9}, p, records...), LogStart: 105}
		s.Begin(in)
		_, err := s.Next()
		require.NoError(t, err)
		pieces, x := s.Index()
		e, all := new(Encoder), []keyrange.Range{keyrange.Whole()}
		e.Add(x, x.Select(all, 0, 1<<20, false), all, pieces)
		require.Equal(t, []int64{105, 106, 107, 108, 109}, offsets(e.Finish()), p.name)

		in.Rule = rule(1, 2)
		s.Begin(in)
		_, err = s.Next()
		require.NoError(t, err)
		require.Equal(t, []int64{106, 108}, offsets(s.Bucket(0, 0, Encoding{})), p.name)
		require.Equal(t, []int64{107, 109}, offsets(s.Bucket(1, 106, Encoding{})), p.name)
	}
}
