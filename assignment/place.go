package assignment

import "slices"

// place assigns all free runs. The neighbours of a run take as much as fits, which adds no piece; another worker takes the rest.
func (l *line) place() {
	if l.free() == 0 {
		return
	}
	l.empty = newHeap(l.hold, false)
	for _, h := range slices.Clone(l.holdings(unassigned)) {
		for _, r := range rounds {
			l.placeRuns(h.partition, r)
		}
	}
	l.empty = nil
}

// round is one pass of place: which workers may take free slots, and up to which level.
type round struct {
	up    uint64
	other other
}

// other selects the workers that may take the part of a free run that its neighbours leave.
type other uint8

const (
	noOther   other = iota
	sharer          // one owner of the partition
	sharers         // several owners
	anyWorker       // any one worker
	several         // any workers
)

var rounds = [...]round{
	{maxAccept, noOther},
	{maxAccept, sharer},
	{maxAccept, sharers},
	{maxAccept, anyWorker},
	{high, noOther},
	{high, sharer},
	{high, anyWorker},
	{high, several},
	{huge, noOther},
}

// placeRuns gives away the free runs of a partition for which there are takers in a round.
func (l *line) placeRuns(p int32, r round) {
	for i := 0; i < len(l.parts[p].spans); i++ {
		if l.parts[p].spans[i].holder == unassigned && l.placeRun(p, i, r) {
			i = -1 // the span indexes have changed
		}
	}
}

// placeRun gives away a free run, or a part of it, and tells whether it has.
func (l *line) placeRun(p int32, i int, r round) bool {
	part := &l.parts[p]
	run := part.spans[i]
	below, above := unassigned, unassigned
	if i > 0 {
		below = part.spans[i-1].holder
	}
	if i < len(part.spans)-1 {
		above = part.spans[i+1].holder
	}
	first, last := l.split(&run, below, above, r.up)
	to, rest := unassigned, run.load-first-last
	if rest > 0 {
		if r.other == noOther || len(part.spans) == maxPieces {
			return false
		}
		var most uint64
		if to, most = l.taker(p, below, above, rest, r); most < rest {
			if r.other != several && r.other != sharers || most < l.hold[to].share/8 {
				return false
			}
			return l.take(&window{partition: p, from: run.from, to: part.cut(&run, most)}, to)
		}
	}
	from, end := part.cut(&run, first), part.cut(&run, run.load-last)
	if rest == 0 { // no slot is left between them
		if end = from; last == run.load {
			from, end = run.from, run.from
		} else if first == run.load {
			from, end = run.to, run.to
		}
	}
	moved := l.take(&window{partition: p, from: from, to: end}, to)
	moved = l.take(&window{partition: p, from: run.from, to: from}, below) || moved
	return l.take(&window{partition: p, from: end, to: run.to}, above) || moved
}

// split returns how much of a free run each of its neighbours takes, up to a level. If they take all of it they end at the same level.
func (l *line) split(run *span, below, above int32, up uint64) (first, last uint64) {
	if below != unassigned {
		first = min(run.load, l.headroom(below, up))
	}
	if above != unassigned && above != below {
		last = min(run.load, l.headroom(above, up))
	}
	if first+last <= run.load {
		return first, last
	}
	a, b := &l.hold[below], &l.hold[above]
	fair := mulDiv(a.load+b.load+run.load, a.share, a.share+b.share)
	first = min(first, max(fair-min(fair, a.load), run.load-last))
	return first, run.load - first
}

// taker chooses a worker for the rest of a free run, and returns how much fits. Most headroom wins, then the lowest level.
func (l *line) taker(p, below, above int32, rest uint64, r round) (to int32, most uint64) {
	for _, w := range l.owners(p) {
		headroom := min(l.headroom(w, r.up), rest)
		if w != below && w != above && (headroom > most || headroom > 0 && headroom == most && l.hold[w].level < l.hold[to].level) {
			to, most = w, headroom
		}
	}
	if r.other <= sharers || most == rest {
		return to, most
	}
	if w, some := l.newcomer(p); some {
		headroom := min(l.headroom(w, r.up), rest)
		if headroom == 0 && l.parts[p].owners == 0 {
			headroom = rest // every slot needs an owner
		}
		if headroom > most {
			to, most = w, headroom
		}
	}
	return to, most
}

// owners returns the owners of a partition.
func (l *line) owners(p int32) []int32 {
	own := l.tally(p)
	l.clearTally(own)
	return slices.DeleteFunc(slices.Clone(own), func(w int32) bool { return w == unassigned })
}

// newcomer returns the emptiest worker that holds nothing of a partition, and whether it may become an owner.
func (l *line) newcomer(p int32) (int32, bool) {
	if l.parts[p].owners == l.most {
		return 0, false
	}
	var skipped []int32
	defer func() {
		for _, w := range skipped {
			l.empty.push(w)
		}
	}()
	for {
		w, some := l.empty.top()
		if !some {
			return 0, false
		}
		if _, present := l.held(p, w); !present {
			return w, l.mayEnter(p, w)
		}
		skipped = append(skipped, l.empty.drop())
	}
}
