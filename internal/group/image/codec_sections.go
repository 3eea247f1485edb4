package image

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// A section is an optional part of a [GroupImage]. New state of a group gets a section, so that it needs no further kind of record.
type section struct {
	tag     uint64 // part of the format (docs/internals/format.md); at least 1
	present func(*GroupImage) bool
	append  func([]byte, *GroupImage) []byte
	read    func(*reader, *GroupImage) // the group already has its untagged state, and the sections with lower tags
}

// sections lists the sections of this release, ascending by tag.
var sections = []section{
	positionsSection,
	transactionalSection,
	replaySection,
	viewStartsSection,
	orderSection,
	pauseSection,
	retriesSection,
}

// appendTaggedImage appends a whole group. One that needs no section keeps a kind that earlier releases read.
func appendTaggedImage(dst []byte, g *GroupImage, known []section) []byte {
	var present []section
	for _, s := range known {
		if s.present(g) {
			present = append(present, s)
		}
	}
	if present == nil {
		return appendUntaggedImage(dst, g)
	}
	dst = appendUntaggedImage(append(dst, codec.Format, codec.KindTaggedImage), g)
	dst = binary.AppendUvarint(dst, uint64(len(present)))
	for _, s := range present {
		dst = codec.AppendBytes(binary.AppendUvarint(dst, s.tag), s.append(nil, g))
	}
	return dst
}

func readTaggedImage(r *reader, known []section) *GroupImage {
	g := readUntaggedImage(r)
	count := r.Count(2)
	if g == nil || count == 0 {
		r.Fail(codec.ErrRange)
		return new(GroupImage)
	}
	var previous uint64
	for range count {
		tag, body := r.Uvarint(), r.Raw()
		i := slices.IndexFunc(known, func(s section) bool { return s.tag == tag })
		switch {
		case r.Err != nil:
		case tag <= previous:
			r.Fail(codec.ErrRange)
		case i < 0:
			r.Fail(fmt.Errorf("%w: section %d", ErrRecordFormat, tag))
		default:
			known[i].decode(r, body, g)
		}
		previous = tag
	}
	return g
}

// readUntaggedImage reads the record that [appendUntaggedImage] has written; nil if it is another one.
func readUntaggedImage(r *reader) *GroupImage {
	format, kind := r.Byte(), r.Byte()
	if format != codec.Format {
		return nil
	}
	if kind == codec.KindAdvance {
		g, _ := readAdvanceRecord(r).(*GroupImage)
		return g
	}
	return readImage(r, kind)
}

// decode reads the section's body into g. An error fails the reader of the whole record.
func (s *section) decode(record *reader, body []byte, g *GroupImage) {
	r := reader{codec.Reader{Src: body, Names: record.Names}}
	s.read(&r, g)
	switch {
	case r.Err != nil:
		record.Fail(r.Err)
	case len(r.Src) > 0:
		record.Fail(codec.ErrTrailing)
	case !s.present(g):
		record.Fail(codec.ErrRange)
	}
}
