package worker

import (
	"cmp"
	"time"
)

// Status is what the process is doing.
type Status struct {
	Joined     bool
	Plain      bool // it consumes whole partitions, as the brokers do not know key ranges
	Paused     bool
	MemberID   string
	Generation int32
	Epoch      uint64 // of the last assignment, on the scale of leases
	// LastHeartbeat is when the last heartbeat was sent that was answered.
	LastHeartbeat time.Time
	Problem       error // why it is not in the group; nil: it is
	Ranges        []RangeStatus
	Records       int   // that wait or run
	Bytes         int64 // of their keys, values and headers
}

// RangeStatus is a range that the process holds.
type RangeStatus struct {
	Range
	Draining bool  // it is being given back
	Suspect  bool  // a commit was refused: nothing of it starts before the next assignment
	Behind   bool  // some of it is being read again
	Low      int64 // everything of it below this offset is processed
	Queued   int   // records that wait or run
	// Oldest is for how long the record with the longest handling is being handled, all attempts together, and OldestSlot its
	// slot; 0: none is.
	Oldest     time.Duration
	OldestSlot uint32
}

// Status returns what the process is doing.
func (c *Client) Status() Status {
	c.mu.Lock()
	e, m := c.engine, c.member
	s := Status{
		Joined: m.problem == nil, Plain: m.plain, Paused: c.paused, MemberID: m.id, Generation: m.generation, Epoch: m.epoch,
		LastHeartbeat: m.lastBeat, Problem: m.problem,
	}
	c.mu.Unlock()
	if e == nil {
		return s
	}
	held, records, bytes, now := e.Held()
	s.Records, s.Bytes = records, bytes
	for _, h := range held {
		r := RangeStatus{
			Range:    Range{Topic: h.Part.Topic, Partition: h.Part.Partition, Lo: h.Range.Lo, Hi: h.Range.Hi, Worker: h.Worker, Lease: uint64(h.Lease)},
			Draining: h.Draining, Suspect: h.Suspect, Behind: h.Behind, Low: h.Low, Queued: h.Queued,
		}
		if h.Oldest >= 0 {
			r.Oldest, r.OldestSlot = now-h.Oldest, h.Slot
		}
		s.Ranges = append(s.Ranges, r)
	}
	return s
}

// Healthy returns nil while the process is in the group and its heartbeats are answered, and otherwise why not. With ExactlyOnce it also
// returns an error from the third failed transaction in a row until one commits.
func (c *Client) Healthy() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.member.problem, c.member.failing)
}
