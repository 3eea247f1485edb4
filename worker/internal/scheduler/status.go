package scheduler

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Held is the status of a held range.
type Held struct {
	Part     Part
	Range    keyrange.Range
	Lease    keyrange.Lease
	Worker   string
	Draining bool          // the range is being revoked
	Suspect  bool          // a commit was rejected: no record starts until the next assignment
	Low      int64         // all its records below this offset are processed
	Queued   int           // records that are queued or running
	Oldest   time.Duration // start of the first attempt of the oldest unfinished record; -1: none
	Slot     uint32        // the slot of that record
	Behind   bool          // part of it is refetched, as the main scan has passed it
}

// Held returns all ranges that are held, by topic, partition and slot.
func (sc *Scheduler) Held() []Held {
	var out []Held
	for _, p := range sc.parts {
		for _, hr := range p.held {
			low, _ := p.taken.Low(hr.slots)
			h := Held{
				Part: p.Part, Range: hr.slots, Lease: hr.lease, Worker: hr.worker.ID, Draining: hr.draining, Suspect: hr.suspect,
				Low: low.Offset, Oldest: -1, Behind: !hr.draining && p.Main.On && low.Offset < p.Main.Pos,
			}
			for _, q := range p.queues {
				if q.held != hr {
					continue
				}
				h.Low = min(h.Low, q.head().rec.Offset)
				h.Queued += len(q.entries)
				if q.attempt > 0 && (h.Oldest < 0 || q.startedAt < h.Oldest) {
					h.Oldest, h.Slot = q.startedAt, q.slot
				}
			}
			out = append(out, h)
		}
	}
	slices.SortFunc(out, func(a, b Held) int {
		if c := strings.Compare(a.Part.Topic, b.Part.Topic); c != 0 {
			return c
		}
		if a.Part.Partition != b.Part.Partition {
			return int(a.Part.Partition) - int(b.Part.Partition)
		}
		if a.Range.Lo < b.Range.Lo {
			return -1
		}
		return 1
	})
	return out
}

// Queued returns the number of queued or running records, and the bytes of their keys, values and headers.
func (sc *Scheduler) Queued() (records int, bytes int64) {
	for _, w := range sc.workers {
		records += w.queued
		bytes += w.bytes
	}
	return records, bytes
}

// Running returns the number of handlers that have not returned, including zombies.
func (sc *Scheduler) Running() int {
	n := 0
	for _, w := range sc.workers {
		n += w.running
	}
	return n
}
