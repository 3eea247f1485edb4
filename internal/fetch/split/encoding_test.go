package split

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// The encoder and the decoder of these tests are those of a client; they share no code with the package.

// encodeRecord returns a record with its length.
func encodeRecord(r kmsg.Record) []byte {
	r.Length = int32(len(r.AppendTo(nil)) - 1) // the length 0 takes a byte
	return r.AppendTo(nil)
}

// packer compresses the records of a batch as some client does.
type packer struct {
	name  string
	codec int16
	pack  func([]byte) []byte
}

func clientPacker(name string, codec kgo.CompressionCodec, number int16) packer {
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		panic(err)
	}
	return packer{name, number, func(b []byte) []byte {
		packed, _ := compressor.Compress(new(bytes.Buffer), b)
		return bytes.Clone(packed)
	}}
}

func lz4Packer(name string, options ...lz4.Option) packer {
	return packer{name, 3, func(b []byte) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		must(w.Apply(append(options, lz4.ConcurrencyOption(1))...))
		_, err := w.Write(b)
		must(err)
		must(w.Close())
		return out.Bytes()
	}}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

var packers = []packer{
	{"none", 0, func(b []byte) []byte { return b }},
	clientPacker("gzip", kgo.GzipCompression(), 1),
	clientPacker("snappy", kgo.SnappyCompression(), 2),
	{"snappy of Java", 2, func(b []byte) []byte { return xerial.Encode(nil, b) }},
	clientPacker("lz4", kgo.Lz4Compression(), 3),
	lz4Packer("lz4 of Java", lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)),
	lz4Packer("lz4 with all that a frame may have", lz4.BlockSizeOption(lz4.Block256Kb), lz4.BlockChecksumOption(true), lz4.ChecksumOption(true)),
	clientPacker("zstd", kgo.ZstdCompression(), 4),
	{"zstd without a size", 4, func(b []byte) []byte {
		var out bytes.Buffer
		w, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(64<<10))
		must(err)
		half := len(b) / 2
		_, err = w.Write(b[:half])
		must(err)
		must(w.Flush())
		_, err = w.Write(b[half:])
		must(err)
		must(w.Close())
		return out.Bytes()
	}},
}

// encodeBatch completes a batch and appends it.
func encodeBatch(dst []byte, b kmsg.RecordBatch, p packer, records ...kmsg.Record) []byte {
	var plain []byte
	for _, r := range records {
		plain = append(plain, encodeRecord(r)...)
	}
	b.Magic, b.NumRecords = 2, int32(len(records))
	b.Attributes |= p.codec
	b.Records = p.pack(plain)
	b.Length = int32(49 + len(b.Records))
	return append(dst, checksummed(b.AppendTo(nil))...)
}

// checksummed sets the CRC of a batch.
func checksummed(b []byte) []byte {
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// decoded is a batch as a client sees it.
type decoded struct {
	kmsg.RecordBatch          // without what differs between a batch and its parts: Length, CRC, NumRecords, Records and the codec
	codec            int16    //
	records          [][]byte // each with its length
	parsed           []kmsg.Record
}

// decode reads a record set that is whole.
func decode(t testing.TB, set []byte) (batches []decoded) {
	t.Helper()
	decompressor := kgo.DefaultDecompressor()
	for len(set) > 0 {
		var d decoded
		require.GreaterOrEqual(t, len(set), 61)
		length := 12 + int(binary.BigEndian.Uint32(set[8:]))
		require.GreaterOrEqual(t, len(set), length)
		require.NoError(t, d.ReadFrom(set[:length]))
		require.Equal(t, crc32.Checksum(set[21:length], crc32.MakeTable(crc32.Castagnoli)), uint32(d.CRC))
		set = set[length:]
		d.codec = d.Attributes & 7
		plain := d.Records
		if d.NumRecords > 0 {
			var err error
			plain, err = decompressor.Decompress(d.Records, kgo.CompressionCodecType(d.codec))
			require.NoError(t, err)
		}
		for range d.NumRecords {
			size, n := binary.Varint(plain)
			require.Positive(t, n)
			var r kmsg.Record
			require.NoError(t, r.ReadFrom(plain[:n+int(size)]))
			d.records = append(d.records, plain[:n+int(size)])
			d.parsed = append(d.parsed, r)
			plain = plain[n+int(size):]
		}
		if d.NumRecords > 0 {
			require.Empty(t, plain)
		}
		d.Length, d.CRC, d.NumRecords, d.Records, d.Attributes = 0, 0, 0, nil, d.Attributes&^7
		batches = append(batches, d)
	}
	return batches
}

const words = "the quick brown fox jumps over a lazy dog and comes to an end where nobody waits for it but another fox "

// randomRecord returns a record whose value compresses about 2:1, or very well.
func randomRecord(random *rand.Rand, delta int32, size int, dull bool) kmsg.Record {
	r := kmsg.Record{OffsetDelta: delta, TimestampDelta64: random.Int64N(1<<random.IntN(34)) - 100}
	switch random.IntN(8) {
	case 0: // a null key
	case 1:
		r.Key = []byte{}
	default:
		r.Key = []byte(words[:random.IntN(len(words))])
	}
	switch {
	case random.IntN(10) == 0: // a tombstone
	case dull:
		r.Value = []byte(strings.Repeat("x", size))
	default:
		r.Value = make([]byte, size)
		for i := range r.Value {
			r.Value[i] = words[random.IntN(len(words))]
		}
	}
	for range random.IntN(3) {
		r.Headers = append(r.Headers, kmsg.Header{Key: words[:random.IntN(9)], Value: []byte(words[:random.IntN(9)])})
	}
	return r
}

// randomBatch appends a batch with the given base offset, and returns the offset after it. Its offsets may have holes, at its end
// too, as compaction leaves them.
func randomBatch(random *rand.Rand, dst []byte, base int64, p packer) ([]byte, int64) {
	b := kmsg.RecordBatch{
		FirstOffset: base, PartitionLeaderEpoch: random.Int32N(5) / 4, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: 1<<40 + random.Int64N(1<<20), MaxTimestamp: 1<<40 + random.Int64N(2),
		Attributes: int16(random.IntN(2))<<3 | int16(random.IntN(8)/7)<<6, // log append time, delete horizon
	}
	if random.IntN(2) == 0 {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = random.Int64N(2), int16(random.IntN(2)), random.Int32()
		b.Attributes |= int16(random.IntN(2)) << 4 // transactional
	}
	dull, size := random.IntN(3) == 0, random.IntN(1000)
	var records []kmsg.Record
	var delta int32
	for range random.IntN(60) {
		if random.IntN(5) == 0 {
			delta += random.Int32N(200)
		}
		records = append(records, randomRecord(random, delta, size, dull))
		delta++
	}
	b.LastOffsetDelta = max(0, delta-1) + random.Int32N(2)*random.Int32N(100)
	return encodeBatch(dst, b, p, records...), base + int64(b.LastOffsetDelta) + 1
}

// seen is a record as a client sees it.
type seen struct {
	offset, timestamp int64
	key, value        []byte
	headers           []kmsg.Header
	epoch             int32
	attributes        int16 // timestamp type and transactional
	producer          int64 // of a transaction
}

func recordsOf(batches ...decoded) (all []seen) {
	for _, b := range batches {
		for _, r := range b.parsed {
			s := seen{
				offset: b.FirstOffset + int64(r.OffsetDelta), timestamp: b.FirstTimestamp + r.TimestampDelta64, key: r.Key, value: r.Value,
				headers: r.Headers, epoch: b.PartitionLeaderEpoch, attributes: b.Attributes & 0x38,
			}
			if b.Attributes&0x08 != 0 {
				s.timestamp = b.MaxTimestamp
			}
			if b.Attributes&0x10 != 0 {
				s.producer = b.ProducerID
			}
			all = append(all, s)
		}
	}
	return all
}

// result is all chunks of a record set together.
type result struct {
	first, next int64
	chunks      []Chunk
	buckets     [][]byte
	runs        []Run
}

// divide splits a record set by its rule.
func divide(t testing.TB, s *Splitter, in Input, how Encoding) (all result, err error) {
	s.Begin(in)
	all.buckets = make([][]byte, in.Rule.Factor)
	for {
		c, err := s.Next()
		if c.Next > c.First {
			all.chunks, all.runs = append(all.chunks, c), s.AppendRuns(all.runs)
			all.first, all.next = all.chunks[0].First, c.Next
		}
		for bucket := range in.Rule.Factor {
			all.buckets[bucket] = append(all.buckets[bucket], joined(t, s.Bucket(bucket, 0, how))...)
		}
		if err != nil || c.Next == c.First {
			return all, err
		}
	}
}

// joined returns the bytes of an output, and checks its list of batches against them.
func joined(t testing.TB, out Output) []byte {
	set, at := bytes.Join(out.Pieces, nil), int32(0)
	for _, want := range out.Batches {
		b := set[at:]
		at += 12 + int32(binary.BigEndian.Uint32(b[8:]))
		first := int64(binary.BigEndian.Uint64(b))
		require.Equal(t, want, Batch{First: first, Last: first + int64(binary.BigEndian.Uint32(b[23:])), End: at})
	}
	require.Len(t, set, out.Size())
	return set
}

func rule(partitions, factor int32) fetch.Rule {
	return fetch.Rule{Partitions: partitions, Factor: factor}
}
