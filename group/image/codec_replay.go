package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// replaySection has the [PartitionImage.ReplayEnd] of each partition.
var replaySection = section{tag: 7, present: hasReplays, append: appendReplays, read: readReplays}

func hasReplays(g *GroupImage) bool {
	return g.Shared != nil && slices.ContainsFunc(g.Shared.Partitions, func(p *PartitionImage) bool { return p.ReplayEnd > 0 })
}

func appendReplays(dst []byte, g *GroupImage) []byte {
	for _, p := range g.Shared.Partitions {
		dst = codec.AppendVarint(dst, p.ReplayEnd)
	}
	return dst
}

func readReplays(r *reader, g *GroupImage) {
	if g.Shared == nil {
		return
	}
	for _, p := range g.Shared.Partitions {
		p.ReplayEnd = r.Varint()
		if p.ReplayEnd < 0 {
			r.Fail(codec.ErrRange)
		}
	}
}
