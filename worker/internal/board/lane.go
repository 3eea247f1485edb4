package board

import (
	"container/heap"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

type laneState uint8

const (
	laneHeld    laneState = iota // may not start: its range is suspect, or a handler of before still runs
	laneReady                    // in its worker's heap
	laneRunning                  // its head runs
	laneWaiting                  // its head has failed and is tried again later
)

// lane is the records of one slot that wait or run.
type lane struct {
	p       *Partition
	sp      *span
	slot    uint32
	queue   []entry // the head is the one that runs or runs next
	state   laneState
	index   int // in its worker's heap
	attempt int // of the head: how often it was started
	since   time.Duration
	task    *Task
	parked  bool // what follows was left behind, and is not read again before the lane has moved on
}

func (l *lane) head() *entry { return &l.queue[0] }

// position returns the place of the head.
func (l *lane) position() keyrange.Position {
	return keyrange.Position{Offset: l.head().rec.Offset, LeaderEpoch: l.head().epoch}
}

// laneHeap orders lanes by when their heads came.
type laneHeap []*lane

func (h laneHeap) Len() int           { return len(h) }
func (h laneHeap) Less(i, j int) bool { return h[i].head().seq < h[j].head().seq }
func (h laneHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i]; h[i].index, h[j].index = i, j }
func (h *laneHeap) Push(x any)        { l := x.(*lane); l.index = len(*h); *h = append(*h, l) }
func (h *laneHeap) Pop() any {
	old := *h
	l := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return l
}

// Task is one run of a handler.
type Task struct {
	Part    Part
	Slot    uint32
	Record  *kgo.Record
	Worker  *Worker
	Lease   keyrange.Lease
	Attempt int           // 1: the first
	Begun   time.Duration // when it began
	Output  []*kgo.Record // what the handler has produced; set before [Board.Done]

	lane    *lane         // nil once it is lost
	counted time.Duration // up to when its time is in the sketch
	// Cancel, if set, is called by whoever takes the range away.
	Cancel func()
}

// Lost tells whether the range was taken away while the record ran.
func (t *Task) Lost() bool { return t.lane == nil }

// Draining tells whether the range is to be given back.
func (t *Task) Draining() bool { return t.lane != nil && t.lane.sp.draining }

// Next starts the worker's next record, or returns nil if there is none or the worker is busy.
func (b *Board) Next(w *Worker, now time.Duration) *Task {
	for w.running < w.concurrency && len(w.ready) > 0 && !b.BatchFull() {
		l := heap.Pop(&w.ready).(*lane)
		if l.sp.suspect { // It has become so since the lane was ready.
			l.state = laneHeld
			continue
		}
		l.state = laneRunning
		l.attempt++
		if l.attempt == 1 {
			l.since = now
		}
		e := l.head()
		l.sp.highest = max(l.sp.highest, e.rec.Offset)
		w.running++
		l.task = &Task{
			Part: l.p.Part, Slot: l.slot, Record: e.rec, Worker: w, Lease: l.sp.lease, Attempt: l.attempt, Begun: now, lane: l,
		}
		return l.task
	}
	return nil
}

// Done ends a task whose record is processed.
func (b *Board) Done(t *Task, now time.Duration) {
	b.end(t, now)
	l := t.lane
	if l == nil {
		return
	}
	b.buffer(l.p, t)
	l.task, l.attempt = nil, 0
	b.drop(l, 0, 1)
	if len(l.queue) == 0 {
		b.closeLane(l)
		return
	}
	if l.parked && len(l.queue) <= b.limits.Slot/4 {
		l.parked = false
	}
	b.makeReady(l)
}

// Failed ends a task whose record is to be tried again, and tells whether [Board.Wake] is to be called for it after a
// while. It is not if the range is lost, or is to be given back: then whoever gets it tries again.
func (b *Board) Failed(t *Task, now time.Duration) bool {
	b.end(t, now)
	l := t.lane
	if l == nil {
		return false
	}
	l.task, l.state = nil, laneWaiting
	if l.sp.draining {
		b.leave(l, 0)
		return false
	}
	return true
}

// Wake lets the failed record of a task be started again.
func (b *Board) Wake(t *Task) {
	if l := t.lane; l != nil && l.state == laneWaiting && l.p.lanes[l.slot] == l {
		b.makeReady(l)
	}
}

// end frees the worker that ran the task.
func (b *Board) end(t *Task, now time.Duration) {
	w := t.Worker
	w.running--
	w.sketch.add(slotKey{t.Part, t.Slot}, now-max(t.Begun, t.counted, w.sketch.since))
	if t.lane != nil {
		return
	}
	k := slotKey{t.Part, t.Slot}
	if b.zombies[k]--; b.zombies[k] > 0 {
		return
	}
	delete(b.zombies, k)
	if p := b.parts[t.Part]; p != nil {
		if l := p.lanes[t.Slot]; l != nil && l.state == laneHeld {
			b.makeReady(l)
		}
	}
}

func (b *Board) makeReady(l *lane) {
	if l.sp.suspect || b.zombies[slotKey{l.p.Part, l.slot}] > 0 {
		l.state = laneHeld
		return
	}
	l.state = laneReady
	heap.Push(&l.sp.w.ready, l)
}

// push appends a record to the lane of its slot.
func (b *Board) push(p *Partition, sp *span, slot uint32, e entry) {
	b.seq++
	e.seq = b.seq
	sp.w.queued++
	sp.w.bytes += e.size
	if l := p.lanes[slot]; l != nil {
		l.queue = append(l.queue, e)
		return
	}
	l := &lane{p: p, sp: sp, slot: slot, queue: []entry{e}}
	p.lanes[slot] = l
	sp.open++
	b.makeReady(l)
}

// drop removes the entries from i to j of the lane.
func (b *Board) drop(l *lane, i, j int) {
	w := l.sp.w
	for k := i; k < j; k++ {
		w.queued--
		w.bytes -= l.queue[k].size
		l.queue[k] = entry{}
	}
	switch {
	case i == 0:
		l.queue = l.queue[j:]
	case j == len(l.queue):
		l.queue = l.queue[:i]
	default:
		l.queue = append(l.queue[:i], l.queue[j:]...)
	}
}

// leave drops the entries from the i-th on, so that they are read again. If none is left the lane goes.
func (b *Board) leave(l *lane, i int) {
	if i >= len(l.queue) {
		return
	}
	e := l.queue[i]
	l.p.taken.Lower(keyrange.Range{Lo: l.slot, Hi: l.slot}, keyrange.Position{Offset: e.rec.Offset, LeaderEpoch: e.epoch})
	if i > 0 {
		b.drop(l, i, len(l.queue))
		return
	}
	if l.state == laneReady {
		heap.Remove(&l.sp.w.ready, l.index)
	}
	b.drop(l, 0, len(l.queue))
	b.closeLane(l)
}

func (b *Board) closeLane(l *lane) {
	delete(l.p.lanes, l.slot)
	l.sp.open--
}
