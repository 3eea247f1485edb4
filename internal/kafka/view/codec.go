package view

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// CopyKey is the key under which the materialised copy has it.
var CopyKey = []byte{4}

// IsRecord tells whether a record is one of the views, in whatever format, and not of groups.
func IsRecord(record []byte) bool {
	return len(record) > 1 && (record[1] == codec.KindViews || record[1] == codec.KindViewsUpdated)
}

// ConcernsGroups tells whether a record of the views is one of groups, too.
func ConcernsGroups(record []byte) bool {
	return len(record) > 1 && record[1] == codec.KindViewsUpdated
}

// Append appends the byte form of an image of the views to dst; the same bytes are its record and its value in the
// materialised copy.
func Append(dst []byte, im *Image) []byte {
	kind := byte(codec.KindViews)
	if im.Update != nil {
		kind = codec.KindViewsUpdated
	}
	dst = binary.AppendUvarint(append(dst, codec.Format, kind), im.Sequence)
	dst = binary.AppendUvarint(dst, uint64(len(im.Views)))
	for i := range im.Views {
		v := &im.Views[i]
		dst = append(codec.AppendString(dst, v.Name), v.ID[:]...)
		dst = append(codec.AppendString(dst, v.Topic), v.TopicID[:]...)
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(v.Partitions)), int64(v.Factor))
	}
	if u := im.Update; u != nil {
		dst = codec.AppendVarint(append(codec.AppendString(dst, u.Name), u.ID[:]...), int64(u.Partitions))
		dst = binary.AppendUvarint(dst, uint64(len(u.Starts)))
		for _, start := range u.Starts {
			dst = codec.AppendVarint(dst, start)
		}
	}
	return dst
}

// viewBytes is the least that a view takes.
const viewBytes = 2*(1+16) + 2

// Decode is the inverse of [Append]. An error wraps [codec.ErrFormat], or is about damaged bytes.
func Decode(b []byte) (*Image, error) {
	r := codec.Reader{Src: b}
	if f := r.Byte(); r.Err == nil && f != codec.Format {
		return nil, fmt.Errorf("%w: format %d, known is %d", codec.ErrFormat, f, codec.Format)
	}
	kind := r.Byte()
	if r.Err == nil && kind != codec.KindViews && kind != codec.KindViewsUpdated {
		return nil, fmt.Errorf("a record of kind %d is none of the views", kind)
	}
	im := &Image{Sequence: r.Uvarint()}
	if n := r.Count(viewBytes); n > 0 {
		im.Views = make([]View, n)
	}
	for i := range im.Views {
		v := &im.Views[i]
		v.Name, v.ID = r.Name(), r.ID()
		v.Topic, v.TopicID = r.Name(), r.ID()
		v.Partitions, v.Factor = r.Int32(), r.Int32()
		// Who reads divides by both, and looks for names by halves.
		if v.Partitions < 1 || v.Factor < 1 || int64(v.Partitions)*int64(v.Factor) > math.MaxInt32 || i > 0 && v.Name <= im.Views[i-1].Name {
			r.Fail(codec.ErrRange)
			break
		}
	}
	if r.Err == nil && kind == codec.KindViewsUpdated {
		im.Update = readViewUpdate(&r, im)
	}
	if r.Err == nil && len(r.Src) > 0 {
		r.Err = codec.ErrTrailing
	}
	if r.Err != nil {
		return nil, fmt.Errorf("a record of the views of %d bytes: %w", len(b), r.Err)
	}
	return im, nil
}

func readViewUpdate(r *codec.Reader, im *Image) *Update {
	u := &Update{Name: r.Name(), ID: r.ID(), Partitions: r.Int32()}
	if n := r.Count(1); n > 0 {
		u.Starts = make([]int64, n)
	}
	for i := range u.Starts {
		u.Starts[i] = r.Varint()
	}
	// Offsets are divided among as many partitions as the view has.
	v := im.Named(u.Name)
	if v == nil || u.Partitions < 1 || u.Starts != nil && (v.Size() > MaxPartitions || len(u.Starts) != int(v.Partitions) || u.Partitions > v.Partitions) {
		r.Fail(codec.ErrRange)
	}
	return u
}
