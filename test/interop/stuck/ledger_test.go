package stuck

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func secondsSince(at int64) float64 { return time.Since(time.UnixMicro(at)).Seconds() }

// A ledger is the evidence of a row. Any goroutine may use it.
type ledger struct {
	testbed.Timeline
	writing sync.Mutex // keeps entries in the order of the log

	mu      sync.Mutex
	entries []*entry
	handled map[identity]int64 // the time of the latest handler call
	calls   []output
	others  []output      // all lines that are no handler calls
	rewinds []oracle.Span // in which the row has asked for repeats
}

// An output is a line of a process.
type output struct {
	process string
	member.Line
}

// An entry is a record that was written.
type entry struct {
	*kgo.Record
	sent int64
	fate fate
}

func (e *entry) String() string {
	return fmt.Sprintf("%s-%d at %d, key %q", e.Topic, e.Partition, e.Offset, e.Key)
}

// A fate says whether the group must get a record.
type fate int

const (
	required  fate = iota
	optional       // Kafka has deleted it
	forbidden      // skipped or aborted
)

// An identity names a record without its partition, which a lane's number hides. After a truncation it recurs.
type identity struct {
	topic, key string
	offset     int64
}

// identity replaces the key's invalid bytes, as a driver's JSON does.
func (e *entry) identity() identity {
	return identity{e.Topic, string([]rune(string(e.Key))), e.Offset}
}

func (o output) identity() identity {
	id := identity{topic: o.Topic, offset: o.Offset}
	if o.Key != nil {
		id.key = *o.Key
	}
	return id
}

func newLedger() *ledger { return &ledger{handled: map[identity]int64{}} }

func (l *ledger) add(process string, line member.Line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := output{process, line}
	list := &l.others
	var detail any = line.Partitions
	switch line.Event {
	case "start":
		return
	case "record", "end":
		list = &l.calls
		l.handled[o.identity()] = line.Time
		fallthrough
	case "failed":
		detail = fmt.Sprintf("%s-%d at %d %s", line.Topic, line.Partition, line.Offset, o.identity().key)
	case "committed":
		detail = line.Offsets
	}
	*list = append(*list, o)
	l.NoteAt(line.Time, process, "%s %v", line.Event, detail)
}

// complain counts a line of standard error.
func (l *ledger) complain(p *pods.Pod) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.others = append(l.others, output{p.Name, member.Line{Time: testbed.Now(), Event: "error"}})
}

// lines returns the lines of an event from an instant on.
func (l *ledger) lines(event string, since int64) []output {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.others), func(o output) bool { return o.Event != event || o.Time < since })
}

// counts is lines, counted by process.
func (l *ledger) counts(event string, since int64) map[string]int {
	counts := map[string]int{}
	for _, o := range l.lines(event, since) {
		counts[o.process]++
	}
	return counts
}

func (l *ledger) entriesWith(holds func(*entry) bool) []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return !holds(e) })
}

func (l *ledger) unhandled(entries []*entry) []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return l.handled[e.identity()] >= e.sent })
}

// waiting returns the required records of a key that are not handled.
func (l *ledger) waiting(key string) []*entry {
	return l.unhandled(l.entriesWith(func(e *entry) bool { return e.fate == required && string(e.Key) == key }))
}

func (l *ledger) setFate(f fate, entries ...*entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		e.fate = f
	}
}

// rewind runs a step that may repeat committed records.
func (l *ledger) rewind(step func()) {
	from := testbed.Now()
	step()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rewinds = append(l.rewinds, oracle.Span{From: from, To: testbed.Now()})
}

// verdict asks the oracle. Its offsets count the records that the group had to get, in the order of writing.
func (d *deployment) verdict() *oracle.Verdict {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	var expected []*entry
	var keys []*string
	indexes := map[identity][]int64{}
	for _, e := range d.entries {
		id := e.identity()
		if e.fate == forbidden || e.fate == optional && d.handled[id] < e.sent {
			continue
		}
		indexes[id] = append(indexes[id], int64(len(expected)))
		expected = append(expected, e)
		keys = append(keys, id.oracleKey())
	}
	evidence := oracle.Evidence{Keys: map[int32][]*string{0: keys}, Unit: time.Microsecond}
	type moment struct {
		process   string
		at, index int64
	}
	outputs := map[moment]output{}
	for _, o := range d.calls {
		index := int64(-1)
		for _, i := range indexes[o.identity()] {
			if expected[i].sent <= o.Time {
				index = i
			}
		}
		outputs[moment{o.process, o.Time, index}] = o
		evidence.HandlerCalls = append(evidence.HandlerCalls, oracle.HandlerCall{
			Member: o.process, Worker: testbed.Clock(o.Time), Offset: index, Key: o.identity().oracleKey(), Begun: o.Time, Ended: o.Time, Done: true,
		})
	}
	evidence.Explain = func(before, again *oracle.HandlerCall) oracle.Cause {
		return d.explain(outputs[moment{before.Member, before.Begun, before.Offset}], again.Begun)
	}
	return evidence.Judge()
}

func (id identity) oracleKey() *string {
	if id.key == "" {
		return nil
	}
	return new(id.topic + "/" + id.key)
}

// commitTime is the time, in microseconds, in which a driver that prints no commits has made one, unless it was disturbed.
const commitTime = 10e6

// explain allows the repeat of a handler call that was not committed. The caller holds mu.
func (d *deployment) explain(call output, again int64) oracle.Cause {
	if slices.ContainsFunc(d.rewinds, func(s oracle.Span) bool { return call.Time < s.To && s.From < again }) {
		return "rewind"
	}
	var committed, disturbed, refused bool
	for _, o := range d.others {
		switch {
		case o.process != call.process:
			continue
		case o.Event == "error": // the member may have lost the partition, whose commits are then acknowledged and dropped (D38)
			refused = true
		case o.Event == "assigned" && o.Time < call.Time:
			refused = false
		}
		if o.Time >= call.Time {
			committed = committed || !refused && o.Time < again && o.Offsets[call.Partition] > call.Offset
			disturbed = disturbed || o.Time < call.Time+commitTime
		}
	}
	if committed || d.app.library == transactional || !d.app.printsCommits() && !disturbed {
		return oracle.Unexplained
	}
	return "no commit"
}
