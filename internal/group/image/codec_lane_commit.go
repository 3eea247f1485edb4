package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

const minLaneCommitBytes = 6 // lo, hi, offset, metadata, constant, frontier

func (g *GroupImage) hasLaneCommits() bool {
	if g.Shared == nil {
		return false
	}
	for p := range stagedPartitions(g.Staged) {
		if p.Rewinds {
			return true
		}
	}
	return slices.ContainsFunc(g.Shared.Partitions, func(p *PartitionImage) bool { return len(p.Commits) > 0 })
}

// appendLaneCommits appends the fields that [codec.KindLaneCommitImage] adds to the record of a group.
func appendLaneCommits(dst []byte, g *GroupImage) []byte {
	for _, p := range g.Shared.Partitions {
		dst = binary.AppendUvarint(dst, uint64(len(p.Commits)))
		for _, c := range p.Commits {
			dst = binary.AppendUvarint(dst, uint64(c.Range.Lo))
			dst = binary.AppendUvarint(dst, uint64(c.Range.Hi))
			dst = codec.AppendVarint(dst, c.Offset)
			dst = codec.AppendString(dst, c.Metadata)
			dst = appendFlag(dst, c.Constant)
			dst = codec.AppendVarint(dst, c.Frontier)
		}
	}
	for p := range stagedPartitions(g.Staged) {
		dst = appendFlag(dst, p.Rewinds)
	}
	return dst
}

func readLaneCommitImage(r *reader) *GroupImage {
	var g *GroupImage
	if format, kind := r.Byte(), r.Byte(); format == codec.Format && kind != codec.KindLaneCommitImage && kind != codec.KindParkImage {
		g = readImage(r, kind)
	}
	if g == nil || g.Shared == nil {
		r.Fail(codec.ErrRange)
		return new(GroupImage)
	}
	for _, p := range g.Shared.Partitions {
		for range r.Count(minLaneCommitBytes) {
			slots := keyrange.Range{Lo: r.uint32(), Hi: r.uint32()}
			p.Commits = append(p.Commits, LaneCommit{Range: slots, Offset: r.Varint(), Metadata: r.Name(), Constant: r.flag(), Frontier: r.Varint()})
		}
	}
	for p := range stagedPartitions(g.Staged) {
		p.Rewinds = r.flag()
	}
	if !g.hasLaneCommits() {
		r.Fail(codec.ErrRange)
	}
	return g
}
