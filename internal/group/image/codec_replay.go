package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

const minRewoundBytes = 4 // two slots, two offsets

// replaySection has the [PartitionImage.Rewound] of each partition.
var replaySection = section{tag: 7, present: hasReplays, append: appendReplays, read: readReplays}

func hasReplays(g *GroupImage) bool {
	return g.Shared != nil && slices.ContainsFunc(g.Shared.Partitions, func(p *PartitionImage) bool { return len(p.Rewound) > 0 })
}

func appendReplays(dst []byte, g *GroupImage) []byte {
	for _, p := range g.Shared.Partitions {
		dst = binary.AppendUvarint(dst, uint64(len(p.Rewound)))
		for _, w := range p.Rewound {
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Range.Lo)), uint64(w.Range.Hi))
			dst = codec.AppendVarint(codec.AppendVarint(dst, w.From), w.To)
		}
	}
	return dst
}

func readReplays(r *reader, g *GroupImage) {
	if g.Shared == nil {
		return
	}
	for _, p := range g.Shared.Partitions {
		for range r.Count(minRewoundBytes) {
			w := Rewound{Range: keyrange.Range{Lo: r.uint32(), Hi: r.uint32()}, From: r.Varint(), To: r.Varint()}
			if !w.valid() {
				r.Fail(codec.ErrRange)
			}
			p.Rewound = append(p.Rewound, w)
		}
	}
}
