package scheduler

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Part names a partition.
type Part struct {
	Topic     string
	Partition int32
}

// Limits bound the scheduler's queues.
type Limits struct {
	Records int   // queued or running records per worker, at least 1
	Bytes   int64 // bytes of keys, values and headers of those, at least 1
	Slot    int   // queued or running records per slot, at least 1
	Shelved int   // slots of one partition that may be shelved, at least 1
	// Serial puts all records of a partition into one queue, which gives a plain member partition order.
	Serial bool
}

// Worker is a worker of this member.
type Worker struct {
	ID          string
	concurrency int
	running     int // handlers that have not returned, including zombies
	queued      int // records in queues, including running ones
	bytes       int64
	ready       queueHeap
	sketch      sketch
}

// Starved reports whether the worker has spare concurrency and no record that is ready.
func (w *Worker) Starved() bool { return w.running < w.concurrency && len(w.ready) == 0 }

// HasCapacity reports whether a scan that was blocked or deferred by the worker's full queues may continue now.
func (sc *Scheduler) HasCapacity(w *Worker) bool {
	return w.Starved() || w.queued == sc.limits.Records/2
}

// Running returns the number of its handlers that have not returned.
func (w *Worker) Running() int { return w.running }

func (w *Worker) full(l *Limits) bool     { return w.queued >= l.Records || w.bytes >= l.Bytes }
func (w *Worker) hasSpace(l *Limits) bool { return w.queued <= l.Records/2 && w.bytes <= l.Bytes/2 }

// Scheduler is the whole state. It is not safe for concurrent use.
type Scheduler struct {
	limits  Limits
	workers []*Worker
	parts   map[Part]*Partition
	zombies map[slotKey]int // handlers of lost records that have not returned
	seq     uint64
	gen     uint64
	fresh   volume // output since the last batch

	partialResets int // see [Scheduler.PartialResets]
}

type slotKey struct {
	part Part
	slot uint32
}

// New returns a scheduler without workers or ranges.
func New(l Limits) *Scheduler {
	return &Scheduler{limits: l, parts: map[Part]*Partition{}, zombies: map[slotKey]int{}}
}

// AddWorker adds a worker that runs up to concurrency records at once.
func (sc *Scheduler) AddWorker(id string, concurrency int) *Worker {
	w := &Worker{ID: id, concurrency: concurrency}
	sc.workers = append(sc.workers, w)
	return w
}

// Workers returns the workers in the order in which they were added.
func (sc *Scheduler) Workers() []*Worker { return sc.workers }

// Partition is a partition of which ranges are held.
type Partition struct {
	Part
	Main    Scan     // reads ahead
	CatchUp Scan     // refetches for the slots that Main has left behind
	Waits   bool     // as of the last Steer, a scan is blocked or a slot is behind Main
	TopicID [16]byte // of the log that the positions are in; zero: not known yet

	held            []*heldRange      // ascending, not overlapping
	taken           keyrange.Frontier // slot → the offset up to which records were enqueued
	claimed         keyrange.Frontier // slot → the highest position that this member has sent in a commit, or was granted
	acked           keyrange.Frontier // slot → the position that the coordinator has acknowledged
	reset           bool              // the log was truncated: the next commit may lower positions
	resetFrom       uint32            // with reset: the slots below this one have had their reset, in a commit that was too small for all
	truncations     int               // only grows
	queues          map[uint32]*slotQueue
	outputs         []output      // the output of processed records that no commit has passed yet
	loadsReportedAt time.Duration // when loads were last reported
}

// heldRange is a range that one worker holds under one lease.
type heldRange struct {
	slots         keyrange.Range
	worker        *Worker
	lease         keyrange.Lease
	draining      bool
	drainingSince time.Duration // when the drain began
	until         int64         // the offset to drain up to, from the assignment; -1: none
	limit         int64         // with draining: records from here on are not started
	align         bool          // with draining: each slot is to reach limit
	suspect       bool          // a commit was rejected: no record starts until the next assignment
	releasing     bool          // a release is in flight
	inCallback    bool          // OnDraining has not returned yet
	highest       int64         // the highest offset that was started; -1: none
	openQueues    int           // number of slot queues
	ceiling       int64         // records from here on are not read while too much output is buffered; 0: none
}

// entry is a queued record.
type entry struct {
	rec   *kgo.Record
	size  int64
	seq   uint64
	epoch int32 // the leader epoch of the record before it
}

// Find returns the partition, or nil if no range of it is held.
func (sc *Scheduler) Find(k Part) *Partition { return sc.parts[k] }

// Parts returns all partitions in which a range is held.
func (sc *Scheduler) Parts() map[Part]*Partition { return sc.parts }

func (sc *Scheduler) part(k Part) *Partition {
	p := sc.parts[k]
	if p == nil {
		p = &Partition{Part: k, queues: map[uint32]*slotQueue{}}
		sc.parts[k] = p
	}
	return p
}

// Slots returns the held slots as ascending ranges that do not touch.
func (p *Partition) Slots() []keyrange.Range {
	var out []keyrange.Range
	for _, hr := range p.held {
		if n := len(out); n > 0 && out[n-1].Hi+1 == hr.slots.Lo {
			out[n-1].Hi = hr.slots.Hi
		} else {
			out = append(out, hr.slots)
		}
	}
	return out
}

// CoveredBy reports whether a fetch with the filter returns the records of all held slots.
func (p *Partition) CoveredBy(f *krframe.Filter) bool {
	for _, hr := range p.held {
		if !f.Covers(p.Topic, p.Partition, hr.slots) {
			return false
		}
	}
	return true
}

func (p *Partition) heldAt(slot uint32) *heldRange {
	lo, hi := 0, len(p.held)
	for lo < hi {
		m := int(uint(lo+hi) >> 1)
		if p.held[m].slots.Hi < slot {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if lo < len(p.held) && p.held[lo].slots.Has(slot) {
		return p.held[lo]
	}
	return nil
}

// slotOf returns the slot of the record, which selects its queue.
func (sc *Scheduler) slotOf(r *kgo.Record) uint32 {
	if sc.limits.Serial {
		return 0
	}
	return keyrange.Slot(r.Key, r.Offset)
}

func size(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return int64(n)
}
