package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// lateAfter is the delay from which a record is not on time.
const lateAfter = 2 * time.Second

// call is one finished call of a handler. All instants of a history are of [monotonic].
type call struct {
	member     int
	partition  int32 // as the member sees it
	record     int   // index in history.records, from the record's value
	key        string
	begin, end time.Duration
}

type sentRecord struct {
	key     string
	sent    time.Duration
	handled time.Duration // the end of its first call; 0: none yet
}

type startedMember struct {
	start time.Duration
	cost  time.Duration // of a record
}

// history has the records and handler calls of one group. Methods that do not lock are for the time after its members have stopped.
type history struct {
	members []startedMember
	orders  []oracle.Order // nil: by key

	mu      sync.Mutex
	records []sentRecord // in the order of sending, which is that of each key
	calls   []call
	oldest  int // the first record that is not handled
}

// send notes a record, and returns its index.
func (h *history) send(key string, at time.Duration) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.records = append(h.records, sentRecord{key: key, sent: at})
	return len(h.records) - 1
}

func (h *history) note(c call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls = append(h.calls, c)
	if c.record < len(h.records) && h.records[c.record].handled == 0 {
		h.records[c.record].handled = c.end
	}
	for h.oldest < len(h.records) && h.records[h.oldest].handled != 0 {
		h.oldest++
	}
}

func (h *history) begun() bool { return h.finishedCalls() > 0 }

func (h *history) finishedCalls() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.calls)
}

// delay returns the age of the oldest record that is not handled; 0 if there is none.
func (h *history) delay() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.oldest == len(h.records) {
		return 0
	}
	return monotonic() - h.records[h.oldest].sent
}

// judge shows the oracle the records as one partition, since the members' partition numbers may be those of lanes.
func (h *history) judge() *oracle.Verdict {
	evidence := oracle.Evidence{Keys: map[int32][]*string{}, Orders: h.orders, Unit: time.Nanosecond}
	for i := range h.records {
		evidence.Keys[0] = append(evidence.Keys[0], &h.records[i].key)
	}
	for _, c := range h.calls {
		evidence.HandlerCalls = append(evidence.HandlerCalls, oracle.HandlerCall{
			Member: strconv.Itoa(c.member), Offset: int64(c.record), Key: &c.key, Begun: int64(c.begin), Ended: int64(c.end), Done: true,
		})
	}
	return evidence.Judge()
}

// oversleep returns the mean time that a call took beyond its member's cost.
func (h *history) oversleep() time.Duration {
	var sum time.Duration
	for _, c := range h.calls {
		sum += c.end - c.begin - h.members[c.member].cost
	}
	return sum / time.Duration(max(1, len(h.calls)))
}

// drainTimes describes the part of a drain after an instant. The times are in seconds.
type drainTimes struct {
	records int
	took    float64 // until the last record was handled
	ideal   float64 // the same, if each member had worked from its start and all had finished together
	busiest float64 // the longest handler time of a member
}

func (d drainTimes) rate() float64 { return float64(d.records) / d.took }

func (h *history) drainAfter(from time.Duration) (d drainTimes) {
	for _, r := range h.records {
		if r.handled > from {
			d.records++
			d.took = max(d.took, (r.handled - from).Seconds())
		}
	}
	busy := make([]time.Duration, len(h.members))
	for _, c := range h.calls {
		busy[c.member] += max(0, c.end-max(c.begin, from))
	}
	d.busiest = slices.Max(busy).Seconds()
	oversleep := h.oversleep()

	// Solves records = Σ rate × (ideal - start) over the members that start before the ideal end.
	work, rates := float64(d.records), 0.0
	for _, m := range h.members {
		start := max(0, m.start-from).Seconds()
		if rates > 0 && start >= d.ideal {
			break
		}
		rate := 1 / (m.cost + oversleep).Seconds()
		work += rate * start
		rates += rate
		d.ideal = work / rates
	}
	return d
}

// onTime returns the share of the records sent in [from, to) that were on time; 0 if none was sent.
func (h *history) onTime(from, to time.Duration) float64 {
	var sent, onTime float64
	for _, r := range h.records {
		if r.sent < from || r.sent >= to {
			continue
		}
		sent++
		if r.handled != 0 && r.handled-r.sent < lateAfter {
			onTime++
		}
	}
	return onTime / max(1, sent)
}

// recovery returns the time after from, in steps of lateAfter, from which each step up to from+span has that share of its records on time.
// It returns span if the last step has not.
func (h *history) recovery(from, span time.Duration, share float64) time.Duration {
	for span > 0 && h.onTime(from+span-lateAfter, from+span) >= share {
		span -= lateAfter
	}
	return max(0, span)
}

// timeline draws how busy each member was in each second, and lists its runs of records.
func (h *history) timeline() string {
	if len(h.calls) == 0 {
		return "no record was handled\n"
	}
	zero, last := h.members[0].start, time.Duration(0)
	calls := make([][]call, len(h.members))
	for _, c := range h.calls {
		calls[c.member] = append(calls[c.member], c)
		last = max(last, c.end)
	}
	var chart, runs strings.Builder
	fmt.Fprintf(&chart, "Second 0 is %s. A column is a second: '.' idle, 0 to 8 tenths busy, '#' busy.\n   ", time.Now().Add(zero-monotonic()).Format("15:04:05.000"))
	for at := zero; at < last; at += 10 * time.Second {
		fmt.Fprintf(&chart, "|%-9d", (at-zero)/time.Second)
	}
	for member, own := range calls {
		fmt.Fprintf(&chart, "\n%2d ", member)
		for at := zero; at < last; at += time.Second {
			if at+time.Second <= h.members[member].start {
				chart.WriteByte(' ')
			} else {
				chart.WriteByte(busyMark(own, at))
			}
		}
		for len(own) > 0 {
			n := 1
			for n < len(own) && own[n].partition == own[0].partition && own[n].begin-own[n-1].end < time.Second {
				n++
			}
			fmt.Fprintf(&runs, "%.2f to %.2f s: member %d, partition %d, %d records from number %d, %.1f s late\n", (own[0].begin - zero).Seconds(),
				(own[n-1].end - zero).Seconds(), member, own[0].partition, n, own[0].record, (own[0].begin - h.records[own[0].record].sent).Seconds())
			own = own[n:]
		}
	}
	return chart.String() + "\n\n" + runs.String()
}

// busyMark is the timeline's column for the second that begins at from.
func busyMark(calls []call, from time.Duration) byte {
	var busy time.Duration
	for _, c := range calls {
		busy += max(0, min(c.end, from+time.Second)-max(c.begin, from))
	}
	if busy == 0 {
		return '.'
	}
	return "012345678#"[min(9, 10*busy/time.Second)]
}
