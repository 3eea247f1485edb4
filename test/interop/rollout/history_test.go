package rollout

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A history is the evidence of a row.
type history struct {
	testbed.Timeline

	// Causes of repeats. Only the row's goroutine uses them.
	killed   []string
	outages  []oracle.Span
	unmerged []oracle.Span // returns for which the daemon has reported lanes that were not level

	// reconnected is when a fault ended that had kept the daemon's pods from their coordinator; 0: there was none.
	reconnected int64

	mu       sync.Mutex
	progress [partitions]progress
	burst    burst
	calls    []oracle.HandlerCall // Worker is the partition number that the pod saw
	tenures  []tenure
	realOf   map[int32]int32 // the partition of each number that has had a record
}

type progress struct {
	end     int64 // of the log
	reached int64 // behind the highest handled offset
	at      int64 // of the last handler call
}

// A tenure is the time for which a pod held a partition or a lane.
type tenure struct {
	pod    *pods.Pod
	number int32
	oracle.Span
}

const open = math.MaxInt64 // as the end of a span

func newHistory() *history { return &history{realOf: map[int32]int32{}} }

func (h *history) add(p *pods.Pod, line member.Line) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var detail any = line.Partitions
	switch line.Event {
	case "record":
		h.addCall(p, line)
		return
	case "assigned":
		for _, number := range line.Partitions {
			h.tenures = append(h.tenures, tenure{p, number, oracle.Span{From: line.Time, To: open}})
		}
	case "revoked":
		h.endTenures(p, line.Time, func(number int32) bool { return slices.Contains(line.Partitions, number) })
	case "committed":
		detail = line.Offsets
	}
	h.NoteAt(line.Time, p.Name, "%s %v", line.Event, detail)
}

func (h *history) addCall(p *pods.Pod, line member.Line) {
	partition := partitionOf(*line.Key)
	h.realOf[line.Partition] = partition
	h.calls = append(h.calls, oracle.HandlerCall{
		Member: p.Name, Worker: fmt.Sprint(line.Partition), Partition: partition, Offset: line.Offset, Key: line.Key,
		Begun: line.Time, Ended: line.Time, Done: true,
	})
	s := &h.progress[partition]
	s.reached = max(s.reached, line.Offset+1)
	s.at = max(s.at, line.Time)
}

func (h *history) endTenures(p *pods.Pod, at int64, ends func(number int32) bool) {
	for i, t := range h.tenures {
		if t.pod == p && t.To == open && ends(t.number) {
			h.tenures[i].To = at
		}
	}
}

func (h *history) exited(p *pods.Pod) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endTenures(p, testbed.Now(), func(int32) bool { return true })
}

// held returns the tenures that have not ended.
func (h *history) held() []tenure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.tenures), func(t tenure) bool { return t.To != open })
}

// idlePartitions returns the partitions without a handler call since an instant.
func (h *history) idlePartitions(since int64) (idle []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p, s := range h.progress {
		if s.at < since {
			idle = append(idle, p)
		}
	}
	return idle
}

// unreadAtRevocation returns the partitions without a handler call before the latest revocation.
func (h *history) unreadAtRevocation() (unread []int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var revoked int64
	for _, t := range h.tenures {
		if t.To != open {
			revoked = max(revoked, t.To)
		}
	}
	for p := range int32(partitions) {
		if !slices.ContainsFunc(h.calls, func(c oracle.HandlerCall) bool { return c.Partition == p && c.Begun < revoked }) {
			unread = append(unread, p)
		}
	}
	return unread
}

// restsAtEnd reports whether the last record of each partition is handled, and none has been since an instant.
func (h *history) restsAtEnd(since int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !slices.ContainsFunc(h.progress[:], func(s progress) bool { return s.reached < s.end || s.at > since })
}

// longestPause returns the longest time between two handler calls of a partition, of which the second came after an instant.
func (h *history) longestPause(since int64) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	var longest int64
	var last [partitions]int64
	for _, c := range h.calls {
		if c.Begun > since {
			longest = max(longest, c.Begun-last[c.Partition])
		}
		last[c.Partition] = c.Begun
	}
	return (time.Duration(longest) * time.Microsecond).Round(time.Millisecond)
}

// doubleOwners describes each time that pods of both sides held one partition, or lanes of it.
func (h *history) doubleOwners() (found []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range h.tenures {
		for _, b := range h.tenures {
			partition, known := h.realOf[b.number]
			if a.pod.Side == kafka && b.pod.Side == daemon && known && partition == a.number && a.From < b.To && b.From < a.To && !h.wasBlocked(b, a.From) {
				found = append(found, fmt.Sprintf("%s: %s holds %d, and %s holds %d", testbed.Clock(max(a.From, b.From)), a.pod.Name, a.number, b.pod.Name, b.number))
			}
		}
	}
	return found
}

// wasBlocked reports whether a pod handled nothing from an instant of its tenure until it could reach its coordinator again. A client
// that waits for a response reports a revocation only afterwards, as on Kafka.
func (h *history) wasBlocked(t tenure, since int64) bool {
	handled := slices.ContainsFunc(h.calls, func(c oracle.HandlerCall) bool {
		return c.Member == t.pod.Name && since <= c.Begun && c.Begun < h.reconnected
	})
	return t.From < since && since < h.reconnected && t.To != open && !handled
}

const byLanes oracle.Cause = "lanes that were not level"

func (h *history) verdict() *oracle.Verdict {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := oracle.Evidence{Keys: map[int32][]*string{}, HandlerCalls: h.calls, Unit: time.Microsecond, Explain: h.explain}
	for p := range int32(partitions) {
		for offset := range h.progress[p].end {
			e.Keys[p] = append(e.Keys[p], new(h.keyAt(p, offset)))
		}
	}
	return e.Judge()
}

func (h *history) explain(before, again *oracle.HandlerCall) oracle.Cause {
	between := func(s oracle.Span) bool { return before.Begun < s.To && s.From < again.Begun }
	switch {
	case before.Member == "output":
	case slices.Contains(h.killed, before.Member):
		return oracle.ByKill
	case slices.ContainsFunc(h.outages, between):
		return oracle.ByOutage
	case before.Worker != fmt.Sprint(before.Partition) && slices.ContainsFunc(h.unmerged, between):
		return byLanes
	}
	return oracle.Unexplained
}
