package krframe

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The forms of a commit.
const (
	formFine   = 1
	formCoarse = 2
)

// The flags of a range that is committed.
const (
	flagRelease = 1
	flagReset   = 2
)

// tagLoads is the tagged field of a commit that holds the loads of slots.
const tagLoads = 1

const (
	commitSize = 4 + 4 + 8 + 1 + 8 + 4
	loadSize   = 4 + 2
)

// AppendCommit appends the frame of f to dst, in the coarse form if f.Coarse is not nil. It panics if f exceeds the bounds of this
// package, and does not otherwise validate f.
func AppendCommit(dst []byte, f *Commit) []byte {
	b := appendHeader(dst, KindCommit)
	if f.Coarse != nil {
		b = append(b, formCoarse)
		b = appendString(b, f.Coarse.Worker, MaxWorkerID, "a worker-id")
		b = binary.BigEndian.AppendUint64(b, f.Coarse.Applied)
		b = appendPosition(b, f.Coarse.Position)
	} else {
		b = append(b, formFine)
		b = appendCount(b, len(f.Ranges), MaxRanges, "ranges")
		for i := range f.Ranges {
			g := &f.Ranges[i]
			b = appendLease(appendRange(b, g.Range), g.Lease)
			b = append(b, flag(g.Release, flagRelease)|flag(g.Reset, flagReset))
			b = appendPosition(b, g.Position)
		}
	}
	if len(f.Loads) == 0 {
		return appendNoTags(b)
	}
	if len(f.Loads) > MaxSlotLoads {
		panic("krframe: too many loads of slots")
	}
	b = binary.BigEndian.AppendUint16(b, 1)
	b = binary.BigEndian.AppendUint16(b, tagLoads)
	b = binary.BigEndian.AppendUint32(b, uint32(1+loadSize*len(f.Loads)))
	b = append(b, byte(len(f.Loads)))
	for _, l := range f.Loads {
		b = binary.BigEndian.AppendUint32(b, l.Slot)
		b = binary.BigEndian.AppendUint16(b, l.PerMille)
	}
	return b
}

// ParseCommit parses b as exactly one frame. The result shares no memory with b. Offsets are not validated; the coordinator does that.
// The error wraps [ErrFrame] and, if the frame names another hash, [ErrHashID].
func ParseCommit(b []byte) (*Commit, error) {
	f := new(Commit)
	if err := ParseCommitInto(f, b); err != nil {
		return nil, err
	}
	return f, nil
}

// ParseCommitInto is ParseCommit for hot paths: it overwrites f and reuses the memory of f.Ranges. After an error the content of f is
// undefined.
func ParseCommitInto(f *Commit, b []byte) error {
	f.Coarse, f.Loads = nil, nil
	if parseFine(f, b) {
		return nil
	}
	r := open(b, KindCommit)
	return parseSlowly(&r, f)
}

// parseSlowly reads a commit of either form field by field, and so can report the exact error.
func parseSlowly(r *reader, f *Commit) error {
	at := r.at
	switch form := r.u8("the form"); form {
	case formFine:
		n := r.count(MaxRanges, commitSize, "ranges")
		f.Ranges = f.Ranges[:0]
		if n > cap(f.Ranges) || f.Ranges == nil {
			f.Ranges = make([]keyrange.CommitRange, 0, n)
		}
		for prev := int64(-1); n > 0 && r.err == nil; n-- {
			f.Ranges = append(f.Ranges, r.committed(&prev))
		}
	case formCoarse:
		f.Ranges = f.Ranges[:0]
		f.Coarse = &CoarseCommit{
			Worker:   r.string(1, MaxWorkerID, "a worker-id"),
			Applied:  r.epoch("the applied epoch"),
			Position: r.position(),
		}
	default:
		r.fail(at, "the form %d is not known", form)
	}
	return r.close(&f.Loads)
}

func (r *reader) committed(prev *int64) keyrange.CommitRange {
	g := keyrange.CommitRange{Range: r.span(prev), Lease: r.lease()}
	flags := r.flags(flagRelease | flagReset)
	g.Release, g.Reset = flags&flagRelease != 0, flags&flagReset != 0
	g.Position = r.position()
	return g
}

// loads reads the slot loads, which fill the rest of the field.
func (r *reader) loads() []keyrange.SlotLoad {
	at := r.at
	n := int(r.u8("the number of loads"))
	switch {
	case r.err != nil:
	case n == 0 || n > MaxSlotLoads:
		r.fail(at, "there are %d loads of slots, there may be 1 to %d", n, MaxSlotLoads)
	case n*loadSize != r.left():
		r.fail(at, "%d loads of slots do not take %d bytes", n, r.left())
	}
	if r.err != nil {
		return nil
	}
	loads := make([]keyrange.SlotLoad, n)
	for i := range loads {
		slot := r.u32("a load")
		at := r.at
		perMille := r.u16("a load")
		if perMille > 1000 {
			r.fail(at, "the load of a slot is %d per mille", perMille)
		}
		loads[i] = keyrange.SlotLoad{Slot: slot, PerMille: perMille}
	}
	return loads
}
