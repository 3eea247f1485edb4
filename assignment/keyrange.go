package assignment

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// KeyRange is the assignor of range groups: a sticky, weighted, contiguous cut. The partitions of the topics to which
// the same workers subscribe are laid end to end, and each worker has its share of the line, which is proportional to
// its weight. Plain members (Worker.Whole) come first and get whole partitions; the rest is divided among the others.
//
// What it promises, of a topic to which range workers subscribe, and of its own output O for an input:
//
//   - Each slot has a worker. No partition has more than MaxOwners owners, and in any case 128, or more than 256 pieces.
//   - It is a fixed point: with O as Now the output is O. If no slot is free and each worker has between 5/8 and 5/4 of
//     its share, nothing moves.
//   - If nobody holds anything and all subscribe alike there are at most P + W - 1 pairs of a partition and a worker, and
//     MaxOwners permitting each worker has its share but for a few hundredths.
//   - A join moves little more than the share of the joiner, and a leave than what the leaver had: at most 1.1 times of
//     it. No worker then has more than 5/4 of its share. In the long run there are at most 1.85 times the P + W - 1 pairs of
//     a cut from scratch, and 1.5 times in the mean; no worker has more than a few pieces of a partition. This takes room:
//     places, which are MaxOwners times P, for twice as many pairs as P + W, and not more than 32 workers to a partition, lest
//     its 256 pieces be used up. Where there is less room the bounds are wider, but each worker gets something as long as
//     there is a place for it.
//   - In a burst of joins, with the target made anew after each, a slot changes hands at most twice if ranges are taken from
//     live workers at two moments. For when the last has joined the target stays, as it is a fixed point.
//
// For few pieces and pairs it gives up some evenness: a worker may have up to 9/8 of its share where that saves a piece, and
// a joiner takes from few, what lies side by side. What is moved anyway pays for tidying up: a sixteenth of it goes into
// small pieces, which are given to their neighbours.
//
// Plain members get as many partitions as their fair share has whole ones, and at least one if there is one: without Take
// a partition of each topic stays with its range workers. They keep what they hold, and else get what the fewest hold. A
// class of plain members alone is divided as by [Uniform], but for Partition.Shared.
//
// Input that says what cannot be does no harm: of workers with one number the first counts, a weight of 0 is 1, MaxOwners
// is at least 1, Loads that are not 64 do not count, and of Now what is left out is free and what is said twice belongs to
// the first.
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
	f := newField(in)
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

// admit tells which claimants may share. If there are too many, present holders come first, then the earliest joiners.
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

// divide lets the workers with a claim share the partitions, and writes down the outcome. It tells whether there were more
// of them than places.
func (f *field) divide(s *sharing, claims []claim, most int) bool {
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
		newLine(s.parts, shares, most).settle()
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
