package source

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// Bounds of a sample.
const (
	// SampleOffsets is how many of a partition's newest offsets are read at most.
	SampleOffsets = 1024
	sampleBytes   = 4 << 20  // from the brokers, for all partitions; beyond it, each may deliver two batches
	samplePlain   = 16 << 20 // decoded of one response
)

// SampledLog is the state of one partition in a sample.
type SampledLog struct {
	watch.Bounds
	Read bool // the newest records were visited, as far as they can be decoded
}

// Sample visits the newest records of the highest partitions that have any, in at most so many partitions. It sends two fetches for each:
// one for the last batch, which shows how many offsets fit into the partition's share of the bytes, and one for those. Aborted records count
// too. visit is called by one goroutine at a time. The error says why some partition was left out.
func (s *Source) Sample(ctx context.Context, w *watch.Watch, logs []fetch.Log, most int, visit func(partition int32, r split.Record)) (all []SampledLog, err error) {
	all = make([]SampledLog, len(logs))
	w.BoundsOf(ctx, logs, watch.Need{Since: time.Now(), Start: true}, func(i int, b watch.Bounds) {
		all[i].Bounds = b
		err = cmp.Or(err, kerr.ErrorForCode(b.Code))
	})
	var chosen []int
	for i := len(all) - 1; i >= 0 && len(chosen) < most; i-- {
		if all[i].Code == 0 && all[i].Start < all[i].High {
			chosen = append(chosen, i)
		}
	}
	var (
		mu      sync.Mutex // guards batches, visit and err
		batches split.Splitter
		readers sync.WaitGroup
	)
	for _, i := range chosen {
		readers.Go(func() {
			read := func(from, to int64, maxBytes int) (split.Extent, bool) {
				r := s.FetchFromLeader(ctx, cache.FetchRequest{Log: logs[i], Offset: from, MaxBytes: int32(maxBytes)})
				mu.Lock()
				defer mu.Unlock()
				err = cmp.Or(err, kerr.ErrorForCode(r.Code))
				eachRecord(&batches, r.Records, func(record split.Record) {
					if record.Offset >= max(all[i].Start, all[i].High-SampleOffsets) && record.Offset < to {
						visit(logs[i].Partition, record)
					}
				})
				return split.ExtentOf(r.Records), r.Code == 0
			}
			share, high := sampleBytes/len(chosen), all[i].High
			last, ok := read(high-1, high, 1)
			all[i].Read = ok
			fit := int64(share) * (last.Next - last.First) / max(1, last.Size)
			if from := max(all[i].Start, high-SampleOffsets, last.First-max(1, fit)); from < last.First {
				read(from, last.First, share)
			}
		})
	}
	readers.Wait()
	return all, err
}

// SampleFrom visits the first records of a partition from an offset on, with one fetch. It is one of so many that share a sample's bytes.
func (s *Source) SampleFrom(ctx context.Context, log fetch.Log, from int64, among int, visit func(split.Record)) {
	r := s.FetchFromLeader(ctx, cache.FetchRequest{Log: log, Offset: from, MaxBytes: int32(sampleBytes / among)})
	var batches split.Splitter
	eachRecord(&batches, r.Records, func(record split.Record) {
		if from <= record.Offset && record.Offset < from+SampleOffsets {
			visit(record)
		}
	})
}

// eachRecord stops at a batch that is broken, too large or in an old format.
func eachRecord(batches *split.Splitter, records []byte, visit func(split.Record)) {
	batches.Begin(split.Input{Records: records, MaxBatch: split.ScratchBytes})
	for plain := 0; plain < samplePlain; {
		chunk, err := batches.Next()
		batches.EachRecord(visit)
		if err != nil || chunk.First == chunk.Next {
			return
		}
		plain += chunk.Plain
	}
}
