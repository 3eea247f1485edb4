package assignment

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// KeyRange is the assignor of range groups: sticky, weighted and contiguous. The partitions of topics with identical subscribers are
// laid end to end, and each worker gets a share of that line in proportion to its weight. Plain members (Worker.Whole) are served
// first, with whole partitions; the rest is divided among the range workers.
//
// Its guarantees, for a topic to which range workers subscribe, with output O, P partitions and W workers:
//
//   - Each slot has a worker. No partition has more than MaxOwners owners, and in any case 128, or more than 256 pieces.
//   - It is a fixed point: with O as Now the output is O. If no slot is free and each worker has between 5/8 and 5/4 of
//     its share, nothing moves.
//   - If all slots are free and all subscriptions are equal there are at most P + W - 1 pairs of a partition and a worker, and
//     MaxOwners permitting, each worker is within a few percent of its share.
//   - A join moves little more than the share of the joiner, and a leave little more than the leaver's: at most 1.1 times
//     that share. No worker then has more than 5/4 of its share. In the long run there are at most 1.85 times the P + W - 1 pairs of
//     a cut from scratch, and 1.5 times in the mean; no worker has more than a few pieces of a partition. This needs enough
//     places (MaxOwners times P) for 2 × (P + W) pairs, and at most 32 workers per partition, so that
//     its 256 pieces are not used up. With fewer places the bounds are wider, but each worker gets something as long as
//     there is a place for it.
//   - In a burst of joins, with the target recomputed after each, a slot changes hands at most twice if ranges are taken from
//     live workers at two moments. After the last join the target does not change, as it is a fixed point.
//
// It trades some balance for fewer pieces and pairs: a worker may have up to 9/8 of its share where that saves a piece, and a joiner
// takes adjacent ranges from few workers. Each rebalance also defragments: up to a sixteenth of the load that it moves anyway is spent
// on merging small pieces into their neighbours.
//
// A plain member gets its fair share rounded down to whole partitions, and at least one if one is available: without Take, one
// partition of each topic stays with its range workers. Plain members keep their partitions, and otherwise get those with the fewest
// owners. A class of only plain members is divided as by [Uniform], except for Partition.Shared.
//
// Invalid input is tolerated: of workers with the same number the first counts, a weight of 0 is 1, MaxOwners is at least 1, Loads of
// a length other than 64 are ignored, and slots that Now omits are free while slots that it lists twice belong to the first owner.
func KeyRange(in *Input) Output {
	out, short := decide(in)
	// With more workers than places, admission depends on the present holdings, and an admitted worker may find nothing to take. The
	// outcome is then no fixed point yet.
	held := *in
	for again := 0; short && again < 8; again++ {
		same := true
		for i := range out.Partitions {
			same = same && slices.Equal(out.Partitions[i], held.Partitions[i].Now)
		}
		if same {
			break
		}
		held.Partitions = slices.Clone(in.Partitions)
		for i := range held.Partitions {
			held.Partitions[i].Now = out.Partitions[i]
		}
		out, _ = decide(&held)
	}
	return out
}

// decide makes one decision, and tells whether there were more workers than places.
func decide(in *Input) (Output, bool) {
	f := newProblem(in)
	ms := meters(in.Partitions)
	taken := f.plain()
	most := min(max(1, in.MaxOwners), maxOwners)
	lines := make([]sharing, len(f.classes))
	of := make([][]int32, len(f.classes))
	load := make([]uint64, len(f.classes))
	for i := range f.classes {
		lines[i] = f.open(&f.classes[i], taken, ms, most)
		of[i] = lines[i].workers
		for _, p := range lines[i].parts {
			load[i] += p.total
		}
	}
	claims := f.shares(of, load)
	short := false
	for i := range lines {
		short = f.divide(&lines[i], claims[i], most) || short
	}
	return Output{Partitions: f.out}, short
}

// admit selects the workers that get a place. If there are too many, current owners come first, then the earliest joiners.
func (s *sharing) admit(claims []claim, most int) []bool {
	in := make([]bool, len(claims))
	for _, holds := range []bool{true, false} {
		for i, c := range claims {
			if c.load > 0 && s.holds[i] == holds && most > 0 {
				in[i] = true
				most--
			}
		}
	}
	return in
}

// divide splits the partitions among the workers with a claim, and records the result. It reports whether there were more such workers
// than places.
func (f *problem) divide(s *sharing, claims []claim, most int) bool {
	var workers []int32
	var shares []uint64
	local := make([]int32, len(f.in.Workers))
	var sum uint64
	short := false
	in := s.admit(claims, len(s.numbers)*most)
	for i, c := range claims {
		if in[i] {
			workers = append(workers, c.worker)
			shares = append(shares, c.load)
			sum += c.load
			local[c.worker] = int32(len(workers))
		} else {
			short = short || c.load > 0
		}
	}
	loads := make([]uint64, len(s.parts))
	for i := range s.parts {
		loads[i] = s.parts[i].total
	}
	if len(workers) > most {
		limit := ceiling(loads, len(workers), most)
		for i := range s.parts {
			s.parts[i].limit(limit)
		}
	}
	var total uint64
	for i := range s.parts {
		total += s.parts[i].total
	}
	for i := range shares {
		shares[i] = mulDiv(shares[i], total, sum)
	}
	for i := range s.parts {
		part := &s.parts[i]
		for j := range part.spans {
			if h := part.spans[j].holder; h > 0 {
				part.spans[j].holder = local[h-1]
			}
		}
		part.join()
	}
	if len(workers) > 0 {
		newLine(s.parts, shares, most).rebalance()
	}
	for i, number := range s.numbers {
		out := make([]Piece, len(s.parts[i].spans))
		for j, sp := range s.parts[i].spans {
			out[j].Range = keyrange.Range{Lo: uint32(sp.from), Hi: uint32(sp.to - 1)}
			if sp.holder > 0 {
				out[j].Worker = f.in.Workers[workers[sp.holder-1]].Worker
			}
		}
		f.out[number] = out
	}
	return short
}
