package soak

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A history is the evidence of one group. It is safe for concurrent use.
type history struct {
	running periods // it had pods, and input
	atHome  periods // its home was the daemon, and no operator asked for another
	rewinds periods // an operator accepted repeats

	mu          sync.Mutex
	calls       []*call
	uncommitted map[reader][]*call
	assignedAt  map[reader]int64 // without topics, like the drivers' lines
	handledAt   map[record]int64 // the last time
	outputs     []*call          // whose offsets are not known yet
	skipped     map[record]bool
	resets      []reset
	orders      []orderSpan
	parks       map[string]*periods // by key
}

// A call is a handled record, or one in the committed output.
type call struct {
	record
	pod          string
	value        string // of an output
	begun, ended int64
	assignedAt   int64 // when the pod got the partition; 0: its driver has not said
	committedAt  int64 // when the pod saw its commit acknowledged; open: never
}

const output = "output" // as the pod of a call

// A reader is a pod with a partition or a lane.
type reader struct {
	pod string
	partition
}

// A reset makes the records of a partition due again, from an offset on.
type reset struct {
	partition
	offset, at int64
}

func (r reset) covers(x record) bool {
	return x.offset >= r.offset && partitionOf(x.key) == r.partition
}

func newHistory() *history {
	return &history{
		uncommitted: map[reader][]*call{}, assignedAt: map[reader]int64{}, handledAt: map[record]int64{}, skipped: map[record]bool{},
		parks: map[string]*periods{},
	}
}

func (h *history) add(pod string, line member.Line, handler time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch line.Event {
	case "record":
		c := &call{record: record{*line.Key, line.Offset}, pod: pod, begun: line.Time - handler.Microseconds(), ended: line.Time, committedAt: open}
		r := reader{pod, partition{line.Topic, line.Partition}}
		if line.Topic != addedTopic {
			c.assignedAt = h.assignedAt[reader{pod, partition{number: line.Partition}}]
		}
		h.calls = append(h.calls, c)
		h.uncommitted[r] = append(h.uncommitted[r], c)
		h.handledAt[c.record] = max(h.handledAt[c.record], c.ended)
	case "committed":
		h.commit(pod, line)
	case "assigned", "revoked": // A later commit says nothing about the calls of an earlier assignment.
		maps.DeleteFunc(h.uncommitted, func(r reader, _ []*call) bool { return r.pod == pod })
		for _, number := range line.Partitions {
			r := reader{pod, partition{number: number}}
			delete(h.assignedAt, r)
			if line.Event == "assigned" {
				h.assignedAt[r] = line.Time
			}
		}
	}
}

// commit marks the calls that a commit covers. The line names no topics, so its offset must follow the last record, or a marker after it.
func (h *history) commit(pod string, line member.Line) {
	for r, calls := range h.uncommitted {
		next := line.Offsets[r.number]
		if ahead := next - calls[len(calls)-1].offset; r.pod != pod || ahead < 1 || ahead > 2 {
			continue
		}
		for _, c := range calls {
			if c.offset < next {
				c.committedAt = line.Time
			}
		}
		delete(h.uncommitted, r)
	}
}

func (h *history) addOutput(key, value string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := testbed.Now()
	if n := len(h.calls); n > 0 {
		at = max(at, h.calls[n-1].ended+1) // so that the oracle sees the output's order
	}
	c := &call{record: record{key, -1}, pod: output, value: value, begun: at, ended: at, committedAt: at}
	h.calls = append(h.calls, c)
	h.outputs = append(h.outputs, c)
}

// resolve gives outputs the offsets of their inputs. The caller holds mu.
func (h *history) resolve(in *input) {
	for _, c := range h.outputs {
		c.offset = in.offsetOf(c.value)
		h.handledAt[c.record] = c.ended
	}
	h.outputs = slices.DeleteFunc(h.outputs, func(c *call) bool { return c.offset >= 0 })
}

func (h *history) skip(r record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skipped[r] = true
}

func (h *history) reset(p partition, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resets = append(h.resets, reset{p, offset, testbed.Now()})
}

func (h *history) parksOf(key string) *periods {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.parks[key] == nil {
		h.parks[key] = new(periods)
	}
	return h.parks[key]
}

// isDue reports whether a record has yet to be handled, for the first time or after a reset. The caller holds mu.
func (h *history) isDue(x record) bool {
	at, handled := h.handledAt[x]
	return !h.skipped[x] && (!handled || slices.ContainsFunc(h.resets, func(r reset) bool { return at < r.at && r.covers(x) }))
}

// handledPrefix returns the number of records before the first that is due.
func (h *history) handledPrefix(log []record) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.IndexFunc(log, h.isDue); i >= 0 {
		return i
	}
	return len(log)
}

func (h *history) missing(in *input, topics []string) (due []record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resolve(in)
	for _, log := range in.logsOf(topics...) {
		due = append(due, slices.DeleteFunc(slices.Clone(log), func(r record) bool { return !h.isDue(r) })...)
	}
	return due
}

// The causes of repeats.
const (
	byNoCommit oracle.Cause = "missing commit"
	byOperator oracle.Cause = "operator"
)

// The rules that the oracle does not name.
const (
	lostCommit oracle.Rule = "handled again after an acknowledged commit"
	brokenPark oracle.Rule = "handled while parked"
)

// A verdict has the violations of a group, other than missing records.
type verdict struct {
	*oracle.Verdict
	violations map[oracle.Rule][]string
}

func (v verdict) violate(rule oracle.Rule, c *call) {
	v.violations[rule] = append(v.violations[rule], fmt.Sprintf("%s %s: key %s, offset %d", testbed.Clock(c.ended), c.pod, c.key, c.offset))
}

// judge applies the oracle. In a fault, a member whose session has expired may go on beside its successor, as on Kafka.
func (h *history) judge(in *input, topics []string, faults *periods) verdict {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resolve(in)
	e, callOf := h.evidence(in.logsOf(topics...))
	e.Explain = func(before, again *oracle.HandlerCall) oracle.Cause {
		return h.explain(callOf[before.Key], callOf[again.Key], faults)
	}
	v := verdict{e.Judge(), map[oracle.Rule][]string{}}
	for _, x := range v.Violations {
		if x.Rule != oracle.Overlap || !faults.has(x.HandlerCall.Begun) {
			v.violate(x.Rule, callOf[x.HandlerCall.Key])
		}
	}
	for _, d := range v.Unexplained {
		v.violate(lostCommit, callOf[d.Again.Key])
	}
	for _, c := range h.calls {
		// The time of an output is that of its reading, which any open transaction delays.
		if p := h.parks[c.key]; p != nil && p.has(c.begun) && c.pod != output && !c.mayBeZombie(faults) {
			v.violate(brokenPark, c)
		}
	}
	return v
}

// evidence numbers the records without the gaps of markers, aborted and skipped records. The address of its key identifies a call.
func (h *history) evidence(logs map[partition][]record) (*oracle.Evidence, map[*string]*call) {
	var all []*string
	index := map[record]int64{}
	for _, log := range logs {
		for _, r := range log {
			if !h.skipped[r] {
				index[r] = int64(len(all))
				all = append(all, &r.key)
			}
		}
	}
	e := &oracle.Evidence{Keys: map[int32][]*string{0: all}, Orders: h.ordersFor(all), Unit: time.Microsecond}
	callOf := map[*string]*call{}
	for _, c := range h.calls {
		if h.skipped[c.record] {
			continue
		}
		i, known := index[c.record]
		if !known {
			i = -1
		}
		callOf[&c.key] = c
		e.HandlerCalls = append(e.HandlerCalls, oracle.HandlerCall{Member: c.pod, Offset: i, Key: &c.key, Begun: c.begun, Ended: c.ended, Done: true})
	}
	return e, callOf
}

// mayBeZombie reports whether the pod may have lost the partition without knowing.
func (c *call) mayBeZombie(faults *periods) bool { return c.committedAt == open && faults.has(c.begun) }

func (h *history) explain(before, again *call, faults *periods) oracle.Cause {
	isReset := func(r reset) bool { return before.ended < r.at && r.at < again.ended && r.covers(again.record) }
	switch {
	case before.pod == output:
	case h.rewinds.touches(before.ended, again.begun) || slices.ContainsFunc(h.resets, isReset):
		return byOperator
	case before.committedAt == open:
		return byNoCommit
	case again.mayBeZombie(faults) && again.assignedAt < before.committedAt:
		return oracle.ByOutage
	}
	return oracle.Unexplained
}

// longestPause returns the longest time in which the running group handled nothing although Kafka served, and its end.
func (h *history) longestPause(outages *periods) (longest time.Duration, end int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.running.all() {
		instants := []int64{s.From, min(s.To, testbed.Now())}
		for _, c := range h.calls {
			if s.From < c.ended && c.ended < s.To {
				instants = append(instants, c.ended)
			}
		}
		slices.Sort(instants)
		for i, at := range instants[1:] {
			if pause := outages.outside(instants[i], at); pause > longest {
				longest, end = pause, at
			}
		}
	}
	return longest.Round(time.Second), end
}
