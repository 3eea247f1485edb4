package scheduler

import (
	"container/heap"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

type queueState uint8

const (
	queueHeld    queueState = iota // may not start: its range is suspect, or a zombie handler of the slot still runs
	queueReady                     // in its worker's heap
	queueRunning                   // its head runs
	queueBackoff                   // its head has failed and awaits a retry
)

// slotQueue holds the queued and running records of one slot.
type slotQueue struct {
	p         *Partition
	held      *heldRange
	slot      uint32
	entries   []entry // the head is the one that runs or runs next
	state     queueState
	index     int           // in its worker's heap
	attempt   int           // how often the head record was started
	startedAt time.Duration // when the first attempt of the head record began
	task      *Task
	shelved   bool // later records were skipped, and are not refetched until the queue has shrunk
}

func (q *slotQueue) head() *entry { return &q.entries[0] }

// position returns the position of the head.
func (q *slotQueue) position() keyrange.Position {
	return keyrange.Position{Offset: q.head().rec.Offset, LeaderEpoch: q.head().epoch}
}

// queueHeap orders queues by the arrival of their heads.
type queueHeap []*slotQueue

func (h queueHeap) Len() int           { return len(h) }
func (h queueHeap) Less(i, j int) bool { return h[i].head().seq < h[j].head().seq }
func (h queueHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i]; h[i].index, h[j].index = i, j }

func (h *queueHeap) Push(x any) {
	q := x.(*slotQueue)
	q.index = len(*h)
	*h = append(*h, q)
}

func (h *queueHeap) Pop() any {
	old := *h
	q := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return q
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
	Output  []*kgo.Record // the handler's output; set before [Scheduler.Done]

	slotQueue    *slotQueue    // nil once it is lost
	countedUntil time.Duration // up to when its time is in the sketch
	// Cancel, if set, is called by the engine when the range is lost.
	Cancel func()
}

// Lost reports whether the range was lost while the record ran.
func (t *Task) Lost() bool { return t.slotQueue == nil }

// Draining reports whether the range is being revoked.
func (t *Task) Draining() bool { return t.slotQueue != nil && t.slotQueue.held.draining }

// Next starts the worker's next record, or returns nil if there is none or the worker is busy.
func (sc *Scheduler) Next(w *Worker, now time.Duration) *Task {
	for w.running < w.concurrency && len(w.ready) > 0 && !sc.BatchFull() {
		q := heap.Pop(&w.ready).(*slotQueue)
		if q.held.suspect { // The held range became suspect after the queue became ready.
			q.state = queueHeld
			continue
		}
		q.state = queueRunning
		q.attempt++
		if q.attempt == 1 {
			q.startedAt = now
		}
		e := q.head()
		q.held.highest = max(q.held.highest, e.rec.Offset)
		w.running++
		q.task = &Task{
			Part: q.p.Part, Slot: q.slot, Record: e.rec, Worker: w, Lease: q.held.lease, Attempt: q.attempt, Begun: now, slotQueue: q,
		}
		return q.task
	}
	return nil
}

// Done ends a task whose record is processed.
func (sc *Scheduler) Done(t *Task, now time.Duration) {
	sc.end(t, now)
	q := t.slotQueue
	if q == nil {
		return
	}
	sc.buffer(q.p, t)
	q.task, q.attempt = nil, 0
	sc.drop(q, 0, 1)
	if len(q.entries) == 0 {
		sc.closeQueue(q)
		return
	}
	if q.shelved && len(q.entries) <= sc.limits.Slot/4 {
		q.shelved = false
	}
	sc.makeReady(q)
}

// Failed ends a failed task, and reports whether the caller should call [Scheduler.Wake] after a backoff. It returns false if the range is
// lost or draining: the next owner retries then.
func (sc *Scheduler) Failed(t *Task, now time.Duration) bool {
	sc.end(t, now)
	q := t.slotQueue
	if q == nil {
		return false
	}
	q.task, q.state = nil, queueBackoff
	if q.held.draining {
		sc.dropFrom(q, 0)
		return false
	}
	return true
}

// Wake lets the failed record of a task be started again.
func (sc *Scheduler) Wake(t *Task) {
	if q := t.slotQueue; q != nil && q.state == queueBackoff && q.p.queues[q.slot] == q {
		sc.makeReady(q)
	}
}

// end frees the worker that ran the task.
func (sc *Scheduler) end(t *Task, now time.Duration) {
	w := t.Worker
	w.running--
	w.sketch.add(slotKey{t.Part, t.Slot}, now-max(t.Begun, t.countedUntil, w.sketch.since))
	if t.slotQueue != nil {
		return
	}
	k := slotKey{t.Part, t.Slot}
	sc.zombies[k]--
	if sc.zombies[k] > 0 {
		return
	}
	delete(sc.zombies, k)
	if p := sc.parts[t.Part]; p != nil {
		if q := p.queues[t.Slot]; q != nil && q.state == queueHeld {
			sc.makeReady(q)
		}
	}
}

func (sc *Scheduler) makeReady(q *slotQueue) {
	if q.held.suspect || sc.zombies[slotKey{q.p.Part, q.slot}] > 0 {
		q.state = queueHeld
		return
	}
	q.state = queueReady
	heap.Push(&q.held.worker.ready, q)
}

// push appends a record to the queue of its slot.
func (sc *Scheduler) push(p *Partition, hr *heldRange, slot uint32, e entry) {
	sc.seq++
	e.seq = sc.seq
	hr.worker.queued++
	hr.worker.bytes += e.size
	if q := p.queues[slot]; q != nil {
		q.entries = append(q.entries, e)
		return
	}
	q := &slotQueue{p: p, held: hr, slot: slot, entries: []entry{e}}
	p.queues[slot] = q
	hr.openQueues++
	sc.makeReady(q)
}

// drop removes the entries from i to j of the queue.
func (sc *Scheduler) drop(q *slotQueue, i, j int) {
	w := q.held.worker
	for k := i; k < j; k++ {
		w.queued--
		w.bytes -= q.entries[k].size
		q.entries[k] = entry{}
	}
	switch {
	case i == 0:
		q.entries = q.entries[j:]
	case j == len(q.entries):
		q.entries = q.entries[:i]
	default:
		q.entries = append(q.entries[:i], q.entries[j:]...)
	}
}

// dropFrom drops the entries from the i-th on, so that they are refetched. It closes the queue if none is left.
func (sc *Scheduler) dropFrom(q *slotQueue, i int) {
	if i >= len(q.entries) {
		return
	}
	e := q.entries[i]
	q.p.taken.Lower(keyrange.Range{Lo: q.slot, Hi: q.slot}, keyrange.Position{Offset: e.rec.Offset, LeaderEpoch: e.epoch})
	if i > 0 {
		sc.drop(q, i, len(q.entries))
		return
	}
	if q.state == queueReady {
		heap.Remove(&q.held.worker.ready, q.index)
	}
	sc.drop(q, 0, len(q.entries))
	sc.closeQueue(q)
}

func (sc *Scheduler) closeQueue(q *slotQueue) {
	delete(q.p.queues, q.slot)
	q.held.openQueues--
}
