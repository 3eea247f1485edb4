package assignment

import (
	"cmp"
	"slices"
)

// sharing is a class without the partitions of plain members.
type sharing struct {
	numbers []int32 // the partitions, as indexes of Input.Partitions
	parts   []linePartition
	workers []int32 // the workers that may hold ranges of them, ascending
	holds   []bool  // by worker: it holds a range now
}

// open prepares the partitions of a class that are not taken, with their current owners.
func (f *problem) open(c *class, taken []bool, ms []meter, most int) sharing {
	var s sharing
	local := make([]int32, len(f.in.Workers)) // 1: may hold ranges here, 2: does
	for _, w := range c.workers {
		if !f.in.Workers[w].Whole {
			local[w] = 1
		}
	}
	pieces := 0
	for _, i := range c.partitions {
		if !taken[i] {
			s.numbers = append(s.numbers, i)
			pieces += 2*len(f.in.Partitions[i].Now) + 1
		}
	}
	arena := make([]span, 0, pieces)
	s.parts = make([]linePartition, len(s.numbers))
	for j, i := range s.numbers {
		part := &s.parts[j]
		part.meter = ms[i]
		begin := len(arena)
		arena = f.spans(arena, f.in.Partitions[i].Now, local)
		part.spans = arena[begin:len(arena):len(arena)]
		part.weigh()
		part.trim(most)
		for _, sp := range part.spans {
			if sp.holder > 0 {
				local[sp.holder-1] = 2
			}
		}
	}
	for _, w := range c.workers {
		if local[w] > 0 {
			s.workers = append(s.workers, w)
			s.holds = append(s.holds, local[w] == 2)
		}
	}
	return s
}

// spans appends the current spans of a partition; holders are worker indexes plus 1. Slots that are not covered are free, and slots
// that are covered twice belong to the first owner.
func (f *problem) spans(to []span, now []Piece, local []int32) []span {
	begin := len(to)
	at := uint64(0)
	add := func(end uint64, holder int32) {
		if n := len(to); n > begin && to[n-1].holder == holder {
			to[n-1].to = end
		} else {
			to = append(to, span{from: at, to: end, holder: holder})
		}
		at = end
	}
	for _, piece := range now {
		from, end := uint64(piece.Range.Lo), uint64(piece.Range.Hi)+1
		if piece.Range.Empty() || end <= at {
			continue
		}
		if from > at {
			add(from, unassigned)
		}
		holder := unassigned
		if w, known := f.number[piece.Worker]; known && local[w] > 0 {
			holder = w + 1
		}
		add(end, holder)
	}
	if at < slots {
		add(slots, unassigned)
	}
	return to
}

func (p *linePartition) weigh() {
	for i := range p.spans {
		p.spans[i].load = p.of(p.spans[i].from, p.spans[i].to)
	}
}

// trim brings a partition within its limits: its smallest pieces go to their neighbours, and its smallest owners lose their slots.
func (p *linePartition) trim(most int) {
	if len(p.spans) > maxPieces {
		order := make([]int, len(p.spans))
		for i := range order {
			order[i] = i
		}
		slices.SortFunc(order, func(a, b int) int {
			return cmp.Or(cmp.Compare(p.spans[b].load, p.spans[a].load), cmp.Compare(a, b))
		})
		slices.Sort(order[:maxPieces])
		for i, keep := range order[:maxPieces] {
			s := p.spans[keep]
			if i == 0 {
				s.from = 0
			} else {
				p.spans[i-1].to = s.from
			}
			p.spans[i] = s
		}
		p.spans = p.spans[:maxPieces]
		p.spans[maxPieces-1].to = slots
		p.join()
	}
	if len(p.spans) <= most {
		return
	}
	type owner struct {
		holder int32
		load   uint64
	}
	var owners []owner
	for _, s := range p.spans {
		i := slices.IndexFunc(owners, func(o owner) bool { return o.holder == s.holder })
		switch {
		case s.holder == unassigned:
		case i < 0:
			owners = append(owners, owner{s.holder, s.load})
		default:
			owners[i].load += s.load
		}
	}
	if len(owners) <= most {
		return
	}
	slices.SortStableFunc(owners, func(a, b owner) int { return cmp.Compare(b.load, a.load) })
	for i := range p.spans {
		if slices.ContainsFunc(owners[most:], func(o owner) bool { return o.holder == p.spans[i].holder }) {
			p.spans[i].holder = unassigned
		}
	}
	p.join()
}

// join merges adjacent spans of one holder.
func (p *linePartition) join() {
	joined := p.spans[:1]
	for _, s := range p.spans[1:] {
		if last := &joined[len(joined)-1]; last.holder == s.holder {
			last.to = s.to
		} else {
			joined = append(joined, s)
		}
	}
	p.spans = joined
	p.weigh()
}
