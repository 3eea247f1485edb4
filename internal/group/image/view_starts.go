package image

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// ViewStart is the offset at which a group has begun to read a real partition of a view. It is no commit: the virtual partitions
// without an offset get it once their real partition has a commit. Only the members of a scaled application are told it before.
type ViewStart struct {
	View      string
	ID        TopicID
	Partition int32 // the real one
	Offset    int64
	Earliest  bool // the members choose the log start by themselves
}

// ViewStarts replaces the starts of a group, so that they outlast the leader that has found them.
type ViewStarts struct {
	Group  string
	Starts []ViewStart
}

func (*ViewStarts) record() {}

func (st *State) applyViewStarts(r *ViewStarts) Outcome {
	im := st.groups[r.Group]
	if im == nil {
		return Outcome{Code: GroupIDNotFound, Stale: true}
	}
	im.setViewStarts(r.Starts)
	st.markDirty(im)
	return Outcome{}
}

func (im *Group) setViewStarts(starts []ViewStart) {
	im.ViewStarts = nil
	if len(starts) > 0 {
		im.ViewStarts = slices.Clone(starts)
	}
	for i := range im.ViewStarts {
		im.ViewStarts[i].View = strings.Clone(starts[i].View)
	}
}

const minViewStartBytes = 20 // view, id, two numbers, a flag

var viewStartsSection = section{
	tag:     8,
	present: func(g *GroupImage) bool { return len(g.ViewStarts) > 0 },
	append:  func(dst []byte, g *GroupImage) []byte { return appendViewStarts(dst, g.ViewStarts) },
	read:    func(r *reader, g *GroupImage) { g.ViewStarts = readViewStarts(r) },
}

func appendViewStarts(dst []byte, starts []ViewStart) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(starts)))
	for _, s := range starts {
		dst = append(codec.AppendString(dst, s.View), s.ID[:]...)
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(s.Partition)), s.Offset)
		dst = appendFlag(dst, s.Earliest)
	}
	return dst
}

func readViewStarts(r *reader) (starts []ViewStart) {
	for range r.Count(minViewStartBytes) {
		starts = append(starts, ViewStart{View: r.Name(), ID: r.ID(), Partition: r.Int32(), Offset: r.Varint(), Earliest: r.flag()})
	}
	return starts
}
