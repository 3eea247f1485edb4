package krframe

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/keyrange"
)

// maxMemberID is the greatest length of a member id, in bytes.
const maxMemberID = 1<<16 - 1

const (
	workerProgressSize = 2 + 2 + 8
	ownedSize          = 4 + 4 + 2 + 8 + 1
)

// AppendProgressRequest appends the frame of f to dst.
func AppendProgressRequest(dst []byte, _ *ProgressRequest) []byte {
	return appendNoTags(appendHeader(dst, KindProgressRequest))
}

// ParseProgressRequest parses b as exactly one frame. The error wraps [ErrFrame] and, if the frame names another hash, [ErrHashID].
func ParseProgressRequest(b []byte) (*ProgressRequest, error) {
	r := open(b, KindProgressRequest)
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return &ProgressRequest{}, nil
}

// AppendProgress appends the frame of f to dst. It panics if f exceeds the bounds of this package, and does not otherwise validate f.
func AppendProgress(dst []byte, f *Progress) []byte {
	b := appendHeader(dst, KindProgress)
	b = appendSteps(b, f.Steps)
	b = appendCount(b, len(f.Workers), MaxWorkers, "workers")
	for i := range f.Workers {
		w := &f.Workers[i]
		b = appendString(b, w.ID, MaxWorkerID, "a worker-id")
		b = appendString(b, w.MemberID, maxMemberID, "a member id")
		b = binary.BigEndian.AppendUint64(b, uint64(w.Offset))
	}
	b = appendCount(b, len(f.Ranges), MaxRanges, "ranges")
	for i := range f.Ranges {
		g := &f.Ranges[i]
		b = appendRange(b, g.Range)
		b = binary.BigEndian.AppendUint16(b, g.Worker)
		b = appendLease(b, g.Lease)
		b = append(b, flag(g.Draining, flagDraining))
	}
	return appendNoTags(b)
}

// ParseProgress parses b as exactly one frame. The result shares no memory with b. An empty worker-id is the one worker of a plain
// member. The error wraps [ErrFrame] and, if the frame names another hash, [ErrHashID].
func ParseProgress(b []byte) (*Progress, error) {
	r := open(b, KindProgress)
	f := &Progress{Steps: r.steps(keyrange.Whole())}
	n := r.count(MaxWorkers, workerProgressSize, "workers")
	f.Workers = make([]WorkerProgress, 0, n)
	type key struct{ id, member string }
	seen := make(map[key]struct{}, n)
	for ; n > 0 && r.err == nil; n-- {
		at := r.at
		w := WorkerProgress{
			ID:       r.string(0, MaxWorkerID, "a worker-id"),
			MemberID: r.string(0, maxMemberID, "a member id"),
			Offset:   int64(r.u64("the offset of a worker")),
		}
		if _, again := seen[key{w.ID, w.MemberID}]; again {
			r.fail(at, "the worker %q of the member %q is there twice", w.ID, w.MemberID)
		}
		seen[key{w.ID, w.MemberID}] = struct{}{}
		f.Workers = append(f.Workers, w)
	}
	n = r.count(MaxRanges, ownedSize, "ranges")
	f.Ranges = make([]OwnedRange, 0, n)
	for prev := int64(-1); n > 0 && r.err == nil; n-- {
		f.Ranges = append(f.Ranges, OwnedRange{
			Range:    r.span(&prev),
			Worker:   r.workerIndex(len(f.Workers)),
			Lease:    r.lease(),
			Draining: r.flags(flagDraining) != 0,
		})
	}
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return f, nil
}
