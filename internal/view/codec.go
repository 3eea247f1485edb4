package view

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// CopyKey is the key of the views in the materialised copy.
var CopyKey = []byte{4}

// The cause of an image, which is the first byte of a record of kind [codec.KindViewsExtended].
const (
	causeOther = iota
	causeUpdate
	causeGrowth
)

// The flags of a view in such a record.
const (
	flagFailOnDataLoss = 1 << iota
	flagListed

	knownFlags = flagFailOnDataLoss | flagListed
)

// IsRecord reports whether a record, of any format, is a record of views.
func IsRecord(record []byte) bool {
	return len(record) > 1 && (record[1] == codec.KindViews || record[1] == codec.KindViewsUpdated || record[1] == codec.KindViewsExtended)
}

// ConcernsGroups reports whether a record of views also changes groups.
func ConcernsGroups(record []byte) bool {
	return len(record) > 1 && record[1] == codec.KindViewsUpdated ||
		len(record) > 2 && record[1] == codec.KindViewsExtended && record[2] != causeOther
}

// Extended reports whether the record of an image is of kind [codec.KindViewsExtended], which v0.2.0 cannot read: a view has grown or has a
// setting.
func (im *Image) Extended() bool {
	return im.Update != nil && im.Update.Growths != nil ||
		slices.ContainsFunc(im.Views, func(v View) bool { return v.Growths != nil || v.HasSettings() })
}

// Append appends the encoding of an image of the views to dst; the same bytes are its record and its value in the materialised copy.
func Append(dst []byte, im *Image) []byte {
	extended := im.Extended()
	switch {
	case extended && im.Update != nil:
		dst = append(dst, codec.Format, codec.KindViewsExtended, causeUpdate)
	case extended && im.Grown != nil:
		dst = append(dst, codec.Format, codec.KindViewsExtended, causeGrowth)
	case extended:
		dst = append(dst, codec.Format, codec.KindViewsExtended, causeOther)
	case im.Update != nil:
		dst = append(dst, codec.Format, codec.KindViewsUpdated)
	default:
		dst = append(dst, codec.Format, codec.KindViews)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, im.Sequence), uint64(len(im.Views)))
	for i := range im.Views {
		dst = appendView(dst, &im.Views[i], extended)
	}
	if u := im.Update; u != nil {
		dst = codec.AppendVarint(append(codec.AppendString(dst, u.Name), u.ID[:]...), int64(u.Partitions))
		dst = appendStarts(dst, u.Starts)
		if extended {
			dst = appendGrowths(dst, u.Growths)
		}
	} else if g := im.Grown; g != nil {
		dst = appendStarts(codec.AppendString(dst, g.Name), g.Starts)
	}
	return dst
}

func appendView(dst []byte, v *View, extended bool) []byte {
	dst = append(codec.AppendString(dst, v.Name), v.ID[:]...)
	dst = append(codec.AppendString(dst, v.Topic), v.TopicID[:]...)
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(v.Partitions)), int64(v.Factor))
	if !extended {
		return dst
	}
	flags := uint64(0)
	if v.FailOnDataLoss {
		flags |= flagFailOnDataLoss
	}
	if v.Listed {
		flags |= flagListed
	}
	return appendGrowths(binary.AppendUvarint(dst, flags), v.Growths)
}

func appendGrowths(dst []byte, growths []Growth) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(growths)))
	for _, g := range growths {
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(g.Partitions)), int64(g.Factor))
	}
	return dst
}

func appendStarts(dst []byte, starts []int64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(starts)))
	for _, start := range starts {
		dst = codec.AppendVarint(dst, start)
	}
	return dst
}

// viewBytes is the minimum encoded size of a view.
const viewBytes = 2*(1+16) + 2

// Decode is the inverse of [Append]. An error wraps [codec.ErrFormat], or means damaged bytes.
func Decode(b []byte) (*Image, error) {
	r := codec.Reader{Src: b}
	if f := r.Byte(); r.Err == nil && f != codec.Format {
		return nil, fmt.Errorf("%w: format %d, known is %d", codec.ErrFormat, f, codec.Format)
	}
	kind, cause := r.Byte(), byte(causeOther)
	extended := kind == codec.KindViewsExtended
	switch {
	case extended:
		cause = r.Byte()
	case kind == codec.KindViewsUpdated:
		cause = causeUpdate
	case r.Err == nil && kind != codec.KindViews:
		return nil, fmt.Errorf("cannot decode the views: unexpected record kind %d", kind)
	}
	if cause > causeGrowth {
		r.Fail(fmt.Errorf("%w: cause %d", codec.ErrFormat, cause))
	}
	im := &Image{Sequence: r.Uvarint()}
	if n := r.Count(viewBytes); n > 0 {
		im.Views = make([]View, n)
	}
	for i := 0; i < len(im.Views) && r.Err == nil; i++ {
		readView(&r, &im.Views[i], extended)
		if i > 0 && im.Views[i].Name <= im.Views[i-1].Name { // lookups use binary search
			r.Fail(codec.ErrRange)
		}
	}
	switch {
	case r.Err != nil:
	case cause == causeUpdate:
		im.Update = readUpdate(&r, im, extended)
	case cause == causeGrowth:
		im.Grown = readGrown(&r, im)
	}
	if r.Err == nil && len(r.Src) > 0 {
		r.Err = codec.ErrTrailing
	}
	if r.Err != nil {
		return nil, fmt.Errorf("cannot decode a record of views of %d bytes: %w", len(b), r.Err)
	}
	return im, nil
}

func readView(r *codec.Reader, v *View, extended bool) {
	v.Name, v.ID = r.Name(), r.ID()
	v.Topic, v.TopicID = r.Name(), r.ID()
	v.Partitions, v.Factor = r.Int32(), r.Int32()
	// Readers divide by both.
	if v.Partitions < 1 || v.Factor < 1 || int64(v.Partitions)*int64(v.Factor) > math.MaxInt32 {
		r.Fail(codec.ErrRange)
	}
	if !extended {
		return
	}
	flags := r.Uvarint()
	if flags&^knownFlags != 0 {
		r.Fail(fmt.Errorf("%w: a view with the flags %#x", codec.ErrFormat, flags))
	}
	v.FailOnDataLoss, v.Listed = flags&flagFailOnDataLoss != 0, flags&flagListed != 0
	readGrowths(r, v)
}

func readGrowths(r *codec.Reader, v *View) {
	for range r.Count(2) {
		if !v.addGrowth(r.Int32(), r.Int32()) {
			r.Fail(codec.ErrRange)
			return
		}
	}
}

func readStarts(r *codec.Reader) (starts []int64) {
	if n := r.Count(1); n > 0 {
		starts = make([]int64, n)
	}
	for i := range starts {
		starts[i] = r.Varint()
	}
	return starts
}

func readUpdate(r *codec.Reader, im *Image, extended bool) *Update {
	u := &Update{Name: r.Name(), ID: r.ID(), Partitions: r.Int32(), Starts: readStarts(r)}
	v := im.Named(u.Name)
	if v == nil || v.Growths != nil || u.Partitions < 1 || int64(u.Partitions)*int64(v.Factor) > math.MaxInt32 {
		r.Fail(codec.ErrRange)
		return nil
	}
	before := View{Partitions: u.Partitions, Factor: v.Factor}
	if extended {
		readGrowths(r, &before)
	}
	u.Growths = before.Growths
	// Offsets are divided among as many partitions as the view has.
	if u.Starts != nil && (v.Size() > MaxPartitions || len(u.Starts) != int(v.Partitions) || before.RealPartitions() > v.Partitions) {
		r.Fail(codec.ErrRange)
	}
	return u
}

func readGrown(r *codec.Reader, im *Image) *Grown {
	g := &Grown{Name: r.Name(), Starts: readStarts(r)}
	if v := im.Named(g.Name); v == nil || v.Growths == nil || len(g.Starts) != int(v.span(len(v.Growths)).width()) {
		r.Fail(codec.ErrRange)
	}
	return g
}
