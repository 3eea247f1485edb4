package krframe

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/keyrange"
)

// headerSize is magic, version, kind and hash id.
const headerSize = 5

// reader reads a frame from its beginning. After the first error it reads nothing more: each method returns the zero value.
type reader struct {
	b   []byte
	at  int
	err error
}

func (r *reader) fail(at int, format string, args ...any) {
	if r.err == nil {
		r.err = errAt(at, format, args...)
	}
}

func (r *reader) left() int { return len(r.b) - r.at }

func (r *reader) take(n int, what string) []byte {
	if r.err != nil {
		return nil
	}
	if r.left() < n {
		r.fail(r.at, "the frame ends within %s", what)
		return nil
	}
	b := r.b[r.at : r.at+n]
	r.at += n
	return b
}

func (r *reader) u8(what string) uint8 {
	if b := r.take(1, what); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) u16(what string) uint16 {
	if b := r.take(2, what); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (r *reader) u32(what string) uint32 {
	if b := r.take(4, what); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *reader) u64(what string) uint64 {
	if b := r.take(8, what); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// length reads a count or a length. It builds no string unless there is an error.
func (r *reader) length(of, what string) int {
	if r.err == nil && r.left() < 2 {
		r.fail(r.at, "the frame ends within the %s of %s", of, what)
	}
	return int(r.u16(what))
}

// count reads the number of elements that take at least size bytes each. That many fit in the remaining bytes, so the result is safe
// to allocate.
func (r *reader) count(most, size int, what string) int {
	at := r.at
	n := r.length("number", what)
	switch {
	case n > most:
		r.fail(at, "there are %d %s, at most %d may be", n, what, most)
	case n*size > r.left():
		r.fail(at, "%d bytes follow, too few for %s: %d", r.left(), what, n)
	}
	if r.err != nil {
		return 0
	}
	return n
}

func (r *reader) string(least, most int, what string) string {
	at := r.at
	n := r.length("length", what)
	if r.err == nil && (n < least || n > most) {
		r.fail(at, "%s has %d bytes, it may have %d to %d", what, n, least, most)
	}
	b := r.take(n, what)
	if !utf8.Valid(b) {
		r.fail(at+2, "%s is not UTF-8", what)
	}
	if r.err != nil {
		return ""
	}
	return string(b)
}

// span reads a range that comes after the slot prev, which it moves to the end of the range. Before the first range prev
// is -1.
func (r *reader) span(prev *int64) keyrange.Range {
	at := r.at
	g := keyrange.Range{Lo: r.u32("a range"), Hi: r.u32("a range")}
	switch {
	case r.err != nil:
		return keyrange.Range{}
	case g.Empty():
		r.fail(at, "the range %s is inverted", g)
	case int64(g.Lo) <= *prev:
		r.fail(at, "the range %s is not above the one before it", g)
	}
	*prev = int64(g.Hi)
	return g
}

func (r *reader) lease() keyrange.Lease {
	at := r.at
	l := keyrange.Lease(r.u64("a lease"))
	if r.err == nil && (l == 0 || l > keyrange.MaxLease) {
		r.fail(at, "the lease %d is not from 1 to %d", l, keyrange.MaxLease)
	}
	return l
}

// epoch reads an assignment epoch: 0, or a value within the bounds of a lease.
func (r *reader) epoch(what string) uint64 {
	at := r.at
	e := r.u64(what)
	if e > uint64(keyrange.MaxLease) {
		r.fail(at, "%s %d is above %d", what, e, keyrange.MaxLease)
	}
	return e
}

func (r *reader) flags(known uint8) uint8 {
	at := r.at
	f := r.u8("the flags of a range")
	if f&^known != 0 {
		r.fail(at, "the flags %#02x of a range hold unknown bits", f)
	}
	return f
}

func (r *reader) position() keyrange.Position {
	p := keyrange.Position{Offset: int64(r.u64("an offset"))}
	at := r.at
	p.LeaderEpoch = int32(r.u32("a leader epoch"))
	if p.LeaderEpoch < keyrange.NoLeaderEpoch {
		r.fail(at, "the leader epoch %d is below %d", p.LeaderEpoch, keyrange.NoLeaderEpoch)
	}
	return p
}

// stepSize is the size of a step: lo, offset, leader epoch.
const stepSize = 4 + 8 + 4

// steps reads the steps of a range: the first begins where the range does, each other one above the one before it.
func (r *reader) steps(g keyrange.Range) []keyrange.Step {
	at := r.at
	n := r.count(MaxSteps, stepSize, "steps")
	if n == 0 {
		r.fail(at, "there is no step")
		return nil
	}
	steps := make([]keyrange.Step, n)
	for i := range steps {
		at := r.at
		lo := r.u32("a step")
		switch {
		case i == 0 && lo != g.Lo:
			r.fail(at, "the first step begins at slot %08x, not at %08x", lo, g.Lo)
		case i > 0 && lo <= steps[i-1].Lo:
			r.fail(at, "the step at slot %08x is not above the one before it", lo)
		case lo > g.Hi:
			r.fail(at, "the step at slot %08x is not in the range %s", lo, g)
		}
		steps[i] = keyrange.Step{Lo: lo, Position: r.position()}
		if r.err != nil {
			return nil
		}
	}
	return steps
}

// header reads the frame header. Kinds above last are unknown.
func (r *reader) header(last Kind) Kind {
	if m := r.u16("the magic number"); r.err == nil && m != Magic {
		r.fail(0, "the magic number is %#04x, not %#04x", m, Magic)
	}
	if v := r.u8("the version"); r.err == nil && v != Version {
		r.fail(2, "the version is %d, only %d is known", v, Version)
	}
	k := Kind(r.u8("the kind"))
	if r.err == nil && (k < KindSubscription || k > last) {
		r.fail(3, "the kind %d is not known", k)
	}
	if h := r.u8("the hash id"); r.err == nil && h != keyrange.HashID {
		r.err = fmt.Errorf("%w: byte 4: %w: hash id %d", ErrFrame, ErrHashID, h)
	}
	return k
}

// open begins to read a frame of one kind.
func open(b []byte, kind Kind) reader {
	r := reader{b: b}
	// The group APIs know no Filter.
	if k := r.header(max(kind, KindProgress)); r.err == nil && k != kind {
		r.fail(3, "the kind is %d, not %d", k, kind)
	}
	return r
}

// tagSize is the size of an empty tagged field: tag, length.
const tagSize = 2 + 4

// close reads the tagged fields and checks the end of the frame. Only a commit has a known field, which is stored in loads unless that
// is nil.
func (r *reader) close(loads *[]keyrange.SlotLoad) error {
	n := r.count(1<<16-1, tagSize, "tagged fields")
	for prev := -1; n > 0 && r.err == nil; n-- {
		at := r.at
		tag := r.u16("a tagged field")
		size := r.u32("the length of a tagged field")
		switch {
		case r.err != nil:
		case int(tag) <= prev:
			r.fail(at, "the tagged field %d is not above the one before it", tag)
		case int64(size) > int64(r.left()):
			r.fail(at, "the tagged field %d has %d bytes, %d follow", tag, size, r.left())
		default:
			prev = int(tag)
			field := reader{b: r.b[:r.at+int(size)], at: r.at}
			if loads != nil && tag == tagLoads {
				*loads = field.loads()
				r.err = field.err
			}
			r.at += int(size)
		}
	}
	if r.err == nil && r.left() > 0 {
		r.fail(r.at, "the frame goes on after its end, bytes: %d", r.left())
	}
	return r.err
}

// KindOf returns the kind of a frame, from its header alone. The error wraps [ErrFrame] and, if only the hash differs, [ErrHashID].
func KindOf(b []byte) (Kind, error) {
	r := reader{b: b}
	k := r.header(KindFilter)
	if r.err != nil {
		return 0, r.err
	}
	return k, nil
}
