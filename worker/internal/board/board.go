package board

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Part names a partition.
type Part struct {
	Topic     string
	Partition int32
}

// Limits bound what the board holds.
type Limits struct {
	Records int   // records of one worker that wait or run, at least 1
	Bytes   int64 // bytes of keys, values and headers of those, at least 1
	Slot    int   // records of one slot that wait or run, at least 1
	Parked  int   // slots of one partition that may be parked, at least 1
	// Serial puts all records of a partition into one lane: the order of a partition, for a plain member.
	Serial bool
}

// Worker is a worker of this member.
type Worker struct {
	ID          string
	concurrency int
	running     int // handlers that have not returned, those of lost records among them
	queued      int // records in lanes, running ones among them
	bytes       int64
	ready       laneHeap
	sketch      sketch
}

// Hungry tells whether the worker could run a record and has none.
func (w *Worker) Hungry() bool { return w.running < w.concurrency && len(w.ready) == 0 }

// Needs tells whether a scan that is blocked, or was not begun for want of room, may go on now.
func (b *Board) Needs(w *Worker) bool { return w.Hungry() || w.queued == b.limits.Records/2 }

// Running returns the number of its handlers that have not returned.
func (w *Worker) Running() int { return w.running }

func (w *Worker) full(l *Limits) bool  { return w.queued >= l.Records || w.bytes >= l.Bytes }
func (w *Worker) roomy(l *Limits) bool { return w.queued <= l.Records/2 && w.bytes <= l.Bytes/2 }

// Board is the whole state. Its methods must not run at the same time.
type Board struct {
	limits  Limits
	workers []*Worker
	parts   map[Part]*Partition
	zombies map[slotKey]int // handlers of lost records that have not returned
	seq     uint64
	gen     uint64
	fresh   volume // output since the last batch
}

type slotKey struct {
	part Part
	slot uint32
}

// New returns a board of workers that hold nothing.
func New(l Limits) *Board {
	return &Board{limits: l, parts: map[Part]*Partition{}, zombies: map[slotKey]int{}}
}

// AddWorker adds a worker that runs up to concurrency records at once.
func (b *Board) AddWorker(id string, concurrency int) *Worker {
	w := &Worker{ID: id, concurrency: concurrency}
	b.workers = append(b.workers, w)
	return w
}

// Workers returns the workers in the order in which they were added.
func (b *Board) Workers() []*Worker { return b.workers }

// Partition is a partition of which ranges are held.
type Partition struct {
	Part
	Main  Scan // walks ahead
	Again Scan // reads again for what Main has left behind
	Waits bool // a scan is blocked, or somebody is behind: as of the last Steer

	spans   []*span           // ascending, not overlapping
	taken   keyrange.Frontier // slot → the offset up to which records were taken into its lane
	claimed keyrange.Frontier // slot → the highest position that this member has committed, or with which it was granted
	acked   keyrange.Frontier // slot → what the coordinator is known to have
	reset   bool              // the log was truncated: the next commit may lower
	lanes   map[uint32]*lane
	outputs []output      // of processed records that no commit has passed yet
	loads   time.Duration // when loads were last reported
}

// span is a range that one worker holds under one lease.
type span struct {
	r        keyrange.Range
	w        *Worker
	lease    keyrange.Lease
	draining bool
	since    time.Duration // when the drain began
	until    int64         // what the coordinator said; -1: nothing
	limit    int64         // with draining: records from here on are not started
	align    bool          // with draining: each slot is to reach limit
	suspect  bool          // a commit was refused: nothing starts until the next assignment
	giving   bool          // a release is under way
	held     bool          // the application has not yet finished its own part of the drain
	highest  int64         // the highest offset that was started; -1: none
	open     int           // lanes
	ceiling  int64         // records from here on are not read while too much output is buffered; 0: none
}

// entry is what the board keeps of a record.
type entry struct {
	rec   *kgo.Record
	size  int64
	seq   uint64
	epoch int32 // the leader epoch of the record before it
}

// Find returns the partition, or nil if nothing of it is held.
func (b *Board) Find(k Part) *Partition { return b.parts[k] }

// Parts returns all partitions of which something is held.
func (b *Board) Parts() map[Part]*Partition { return b.parts }

func (b *Board) part(k Part) *Partition {
	p := b.parts[k]
	if p == nil {
		p = &Partition{Part: k, lanes: map[uint32]*lane{}}
		b.parts[k] = p
	}
	return p
}

func (p *Partition) spanAt(slot uint32) *span {
	lo, hi := 0, len(p.spans)
	for lo < hi {
		m := int(uint(lo+hi) >> 1)
		if p.spans[m].r.Hi < slot {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if lo < len(p.spans) && p.spans[lo].r.Has(slot) {
		return p.spans[lo]
	}
	return nil
}

// slotOf returns the slot of the record: its lane.
func (b *Board) slotOf(r *kgo.Record) uint32 {
	if b.limits.Serial {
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
