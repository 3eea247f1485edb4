package split

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// BenchmarkSplit divides record sets of about 1 MB, uncompressed, in batches of 64 KiB, into 8 shares. cpu-ms/MB is the processor time for
// each 1,000,000 bytes of uncompressed batches; of it, BenchmarkDecompress says what the decompression takes.
func BenchmarkSplit(b *testing.B) {
	forEachCodec(b, func(b *testing.B, set []byte, plain int) {
		s := New(1, 8)
		perMB(b, plain, func() {
			splitAll(b, s, set)
		})
	})
}

// BenchmarkCompressAgain has records that compress about 8:1 with zstd, so that shares are compressed again.
func BenchmarkCompressAgain(b *testing.B) {
	for _, at := range []int{1, 2, 5, 7} {
		p := packers[at]
		b.Run(p.name, func(b *testing.B) {
			random := rand.New(rand.NewPCG(1, 1))
			var set []byte
			plain := 0
			for plain < 1e6 {
				var records []kmsg.Record
				for range 128 {
					r := benchRecord(random, int32(len(records)), 250)
					r.Value = append(r.Value, like...)
					records = append(records, r)
				}
				header := kmsg.RecordBatch{FirstOffset: int64(plain), LastOffsetDelta: int32(len(records) - 1)}
				plain += len(encodeBatch(nil, header, packers[0], records...))
				set = encodeBatch(set, header, p, records...)
			}
			s := New(1, 8)
			shares := 0
			perMB(b, plain, func() { shares = splitAll(b, s, set) })
			b.ReportMetric(float64(plain)/float64(len(set)), "ratio")
			b.ReportMetric(float64(plain)/float64(shares), "ratio-out")
		})
	}
}

// like is what the records of a topic have in common.
const like = `"schema":"https://schemas.example.com/orders/changed/v3.json","source":"orders-service","environment":"production",` +
	`"customer":{"type":"registered","locale":"en-GB","currency":"GBP","newsletter":false,"address":null,"phone":null},` +
	`"delivery":{"carrier":"standard","instructions":null,"signature":false},"payment":{"method":"card","state":"authorised"},` +
	`"warehouse":{"region":"eu-west","site":"a"},"flags":["priority","gift"],"discounts":[],"notes":null}`

func BenchmarkDecompress(b *testing.B) {
	forEachCodec(b, func(b *testing.B, set []byte, plain int) {
		c := codecs{most: maxRecords}
		var records []byte
		perMB(b, plain, func() {
			for rest := set; len(rest) > 0; {
				one, err := cut(rest)
				if err == nil {
					records, err = c.decompress(records[:0], one[headerSize:], one.codec())
				}
				if err != nil {
					b.Fatal(err)
				}
				rest = rest[len(one):]
			}
		})
	})
}

// splitAll divides a record set, into memory that is used again as a cache does it, and returns how many bytes came out.
func splitAll(b *testing.B, s *Splitter, set []byte) (n int) {
	s.Begin(set, nil, 0)
	for {
		c, err := s.Next(func(size int) []byte {
			if n += size; n > len(benchMemory) {
				benchMemory = make([]byte, 2*n)
			}
			return benchMemory[n-size : n]
		})
		if err != nil {
			b.Fatal(err)
		}
		if c.First == c.Next {
			return n
		}
	}
}

var benchMemory []byte

// perMB runs the benchmark and reports the processor time, which other programs on the machine disturb less than the time that passes.
func perMB(b *testing.B, plain int, run func()) {
	run() // the buffers grow
	before := cpu(b)
	for b.Loop() {
		run()
	}
	b.ReportMetric(float64((cpu(b)-before).Nanoseconds())/float64(b.N)/float64(plain), "cpu-ms/MB")
}

func cpu(b *testing.B) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func forEachCodec(b *testing.B, run func(b *testing.B, set []byte, plain int)) {
	for _, at := range []int{0, 2, 3, 5, 7} {
		for _, size := range []int{200, 500, 1000} {
			p := packers[at]
			b.Run(fmt.Sprintf("%s/%dB", p.name, size), func(b *testing.B) {
				random := rand.New(rand.NewPCG(1, 1))
				var set []byte
				plain := 0
				for plain < 1e6 {
					var records []kmsg.Record
					for range 64 << 10 / size {
						records = append(records, benchRecord(random, int32(len(records)), size))
					}
					header := kmsg.RecordBatch{FirstOffset: int64(plain), LastOffsetDelta: int32(len(records) - 1)}
					plain += len(encodeBatch(nil, header, packers[0], records...))
					set = encodeBatch(set, header, p, records...)
				}
				run(b, set, plain)
				b.ReportMetric(float64(plain)/float64(len(set)), "ratio")
			})
		}
	}
}

// benchRecord is an event as JSON has it, with a key of 16 bytes: lz4 makes it about half as large.
func benchRecord(random *rand.Rand, delta int32, size int) kmsg.Record {
	value := []byte(`{"type":"order.changed","at":1735689600000,"items":[`)
	for len(value) < size-30 {
		value = fmt.Appendf(value, `{"sku":"%016x","count":%d,"price":%d.%02d},`, random.Uint64(), random.IntN(9), random.IntN(300), random.IntN(100))
	}
	return kmsg.Record{
		Key: fmt.Appendf(nil, "customer%08d", random.IntN(100000)), Value: value[:size-30],
		OffsetDelta: delta, TimestampDelta64: int64(delta / 4),
	}
}
