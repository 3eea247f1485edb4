package worker

import (
	"cmp"
	"time"
)

// Status is a snapshot of the client's membership, ranges and queues.
type Status struct {
	Joined     bool
	Plain      bool // it consumes whole partitions, as the brokers do not support key ranges
	Paused     bool
	MemberID   string
	Generation int32
	Epoch      uint64 // of the last assignment; comparable with leases
	// LastHeartbeat is the send time of the last acknowledged heartbeat.
	LastHeartbeat time.Time
	Problem       error // why it is not in the group; nil: it is
	Ranges        []RangeStatus
	Records       int   // queued or running
	Bytes         int64 // of their keys, values and headers
}

// RangeStatus is a range that the process holds.
type RangeStatus struct {
	Range
	Draining bool  // it is being revoked
	Suspect  bool  // a commit was rejected: none of its records starts before the next assignment
	Behind   bool  // part of it is being refetched
	Filtered bool  // the daemon is asked for the records of the held ranges only, not for the whole partition
	Low      int64 // all its records below this offset are processed
	Queued   int   // records that are queued or running
	// Oldest is the time since the first attempt of the range's oldest unfinished record, and OldestSlot that record's slot. Oldest is
	// 0 if no record is being handled or retried.
	Oldest     time.Duration
	OldestSlot uint32
}

// Status returns a snapshot of the client's state.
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
			Topic: h.Part.Topic, Partition: h.Part.Partition, Lo: h.Range.Lo, Hi: h.Range.Hi, Worker: h.Worker, Lease: uint64(h.Lease),
			Draining: h.Draining, Suspect: h.Suspect, Behind: h.Behind, Low: h.Low, Queued: h.Queued,
			Filtered: m.filter.Ranges(h.Part.Topic, h.Part.Partition) != nil,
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
