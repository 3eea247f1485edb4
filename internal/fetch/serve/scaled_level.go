package serve

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// allCodecs has the cache return batches that can be cut at any record.
const allCodecs = split.Gzip | split.Snappy | split.LZ4 | split.Zstd

// levelOf returns the offset at which the log ends for a part of a real partition whose tasks are being levelled.
func (f *cachedFetch) levelOf(part *cache.Part) (end int64, ok bool) {
	if !f.levelling || part.Refused != 0 {
		return 0, false
	}
	if in := f.scope.App.Input(part.Topic); in != nil {
		if level := in.LevelOf(part.Bucket.Partition); level != nil {
			return level.End, true
		}
	}
	return 0, false
}

// endAtLevels removes the records beyond those ends. It lowers the bounds too, since a task with lag in one input leaves its others waiting.
func (f *cachedFetch) endAtLevels() {
	for i := 0; f.levelling && i < len(f.parts); i++ {
		p := &f.parts[i]
		end, ok := f.levelOf(p)
		if !ok {
			continue
		}
		p.High = min(p.High, max(end, p.Offset))
		p.LastStable = min(p.LastStable, p.High)
		if p.Offset >= end {
			p.Records, p.Size = nil, 0
			f.fenced = true
		} else if p.Size > 0 {
			batches := split.EndAt(slices.Concat(p.Records...), end)
			p.Records, p.Size = [][]byte{batches}, len(batches)
		}
	}
}
