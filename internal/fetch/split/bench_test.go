package split

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The benchmarks take 4 MB of records in batches of 16 KiB. cpu-s/GB is processor time for each 10^9 bytes of uncompressed batches, and sent the
// bytes for all readers as a multiple of those in Kafka.
func benchmark(b *testing.B, run func(b *testing.B, s *Splitter, set []byte, readers int32) (sent int)) {
	for _, at := range []int{0, 1, 3, 5, 7} {
		for _, varying := range []int{300, 80} {
			set, plain := events(packers[at], 4<<20, 500, varying)
			for _, readers := range []int32{8, 64} {
				b.Run(fmt.Sprintf("%s/%d-varying/%d-readers", packers[at].name, varying, readers), func(b *testing.B) {
					s := new(Splitter)
					sent, before := run(b, s, set, readers), cpu(b) // the buffers grow
					for b.Loop() {
						run(b, s, set, readers)
					}
					b.ReportMetric(float64((cpu(b)-before).Nanoseconds())/float64(b.N)/float64(plain), "cpu-s/GB")
					b.ReportMetric(float64(plain)/float64(len(set)), "ratio")
					b.ReportMetric(float64(sent)/float64(len(set)), "sent")
				})
			}
		}
	}
}

func eachChunk(b *testing.B, s *Splitter, in Input, do func()) {
	for s.Begin(in); ; do() {
		if c, err := s.Next(); err != nil {
			b.Fatal(err)
		} else if c.First == c.Next {
			return
		}
	}
}

func buckets(how Encoding) func(*testing.B, *Splitter, []byte, int32) int {
	return func(b *testing.B, s *Splitter, set []byte, readers int32) (sent int) {
		eachChunk(b, s, Input{Records: set, Rule: rule(1, readers)}, func() {
			for bucket := range readers {
				sent += s.Bucket(bucket, 0, how).Size()
			}
		})
		return sent
	}
}

// BenchmarkFloor is the least that splitting can cost: both checksums, decompression, a hash of each key and a copy of each record.
func BenchmarkFloor(b *testing.B) { benchmark(b, buckets(Encoding{SaveCPU: true})) }

// BenchmarkBuckets is the cost of a view, for any number of groups.
func BenchmarkBuckets(b *testing.B) { benchmark(b, buckets(Encoding{})) }

// BenchmarkIndex is the cost of key ranges, for one group. Each further group pays all again but for decompression and hashes.
func BenchmarkIndex(b *testing.B) {
	e := new(Encoder)
	benchmark(b, func(b *testing.B, s *Splitter, set []byte, readers int32) (sent int) {
		eachChunk(b, s, Input{Records: set}, func() {
			pieces, x := s.Index()
			for i, width := uint32(0), uint32(1<<32/int64(readers)); i < uint32(readers); i++ {
				ranges := []keyrange.Range{{Lo: i * width, Hi: i*width + width - 1}}
				e.Reset(Encoding{})
				e.Add(x, x.Select(ranges, 0, math.MaxInt, true), ranges, pieces)
				sent += e.Finish().Size()
			}
		})
		return sent
	})
}

// events returns about total bytes of records of one size, in batches of 16 KiB, and their uncompressed size. Each has so many bytes
// that vary.
func events(p packer, total, size, varying int) (set []byte, plain int) {
	random := rand.New(rand.NewPCG(1, 1))
	for offset := int64(0); plain < total; {
		records := make([]kmsg.Record, 16<<10/size)
		for i := range records {
			records[i] = benchRecord(random, int32(i), varying)
			records[i].Value = append(records[i].Value, like[:size-varying]...)
			plain += len(encodeRecord(records[i]))
		}
		set = encodeBatch(set, kmsg.RecordBatch{FirstOffset: offset, LastOffsetDelta: int32(len(records) - 1)}, p, records...)
		offset, plain = offset+int64(len(records)), plain+headerSize
	}
	return set, plain
}

// like is the text that the records of a topic have in common.
const like = `"schema":"https://schemas.example.com/orders/changed/v3.json","source":"orders-service","environment":"production",` +
	`"customer":{"type":"registered","locale":"en-GB","currency":"GBP","newsletter":false,"address":null,"phone":null},` +
	`"delivery":{"carrier":"standard","instructions":null,"signature":false},"payment":{"method":"card","state":"authorised"},` +
	`"warehouse":{"region":"eu-west","site":"a"},"flags":["priority","gift"],"discounts":[],"notes":null}`

func cpu(b *testing.B) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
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
