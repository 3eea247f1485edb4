package protocol

import (
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// progressFrame encodes a partition's frontier and owners. It returns nil if there are none, or more than a frame may hold.
func progressFrame(p *event.DescribedPartition, workers []event.DescribedWorker) []byte {
	if p == nil {
		return nil
	}
	f := Progress(p, workers)
	if len(f.Steps) == 0 || len(f.Steps) > krframe.MaxSteps || len(f.Workers) > krframe.MaxWorkers || len(f.Ranges) > krframe.MaxRanges {
		return nil
	}
	return krframe.AppendProgress(nil, f)
}

// Progress derives each worker's offset from a partition's ownership and frontier. Unassigned ranges are left out.
func Progress(p *event.DescribedPartition, workers []event.DescribedWorker) *krframe.Progress {
	f := &krframe.Progress{Steps: slices.Clone(p.Steps)}
	type key struct{ member, worker string }
	at := make(map[key]int, len(workers))
	place := func(k key) int {
		i, ok := at[k]
		if !ok {
			i = len(f.Workers)
			at[k] = i
			f.Workers = append(f.Workers, krframe.WorkerProgress{ID: k.worker, MemberID: k.member, Offset: math.MaxInt64})
		}
		return i
	}
	for _, w := range workers {
		place(key{w.MemberID, w.Worker})
	}
	for i := range p.Ranges {
		r := &p.Ranges[i]
		if r.State == event.RangeFree || r.Lease == 0 {
			continue
		}
		n := place(key{r.MemberID, r.Worker})
		w := &f.Workers[n]
		w.Offset = min(w.Offset, p.Lowest(r.Range))
		f.Ranges = append(f.Ranges, krframe.OwnedRange{Range: r.Range, Worker: uint16(n), Lease: r.Lease, Draining: r.State == event.RangeDraining})
	}
	for i := range f.Workers {
		if f.Workers[i].Offset == math.MaxInt64 {
			f.Workers[i].Offset = -1 // holds nothing of the partition
		}
	}
	return f
}
