package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// world is a scheduler and all that is around it: a log, a coordinator that is a dumb model slot by slot, and another process
// that takes what the coordinator gives it. Its steps are random; after each, everything that can be judged is judged.
type world struct {
	t     *rapid.T
	b     *Scheduler
	ws    []*Worker
	part  Part
	now   time.Duration
	log   []*kgo.Record // ascending offsets, with gaps and control records
	end   int64
	keys  []string
	slots map[string]uint32

	// The coordinator's view, for cells: the pieces between all bounds at which ranges are ever cut.
	bounds []uint32
	cells  []cell
	clock  keyrange.Lease

	doneBy  map[*kgo.Record]int // how often it was processed
	running []*Task
	waiting []*Task
	steps   int // that a commit may have
	sent    []sent
	forced  bool // something was taken by force, or an answer was lost: duplicates may be

	output map[string][]int64 // the committed output of each key; nil: handlers do not produce
}

// sent is a commit whose answer is on the way.
type sent struct {
	c       Commit
	answers []Answer
	outcome string
}

// cell is a piece of the slots as the coordinator sees it.
type cell struct {
	r         keyrange.Range
	owner     int // 0: this member's first worker, 1: its second, 2: the other process, -1: free
	lease     keyrange.Lease
	drain     bool
	until     int64
	committed int64
}

var part0 = Part{Topic: "t"}

func newWorld(t *rapid.T, l Limits, concurrency int) *world {
	w := &world{t: t, b: New(l), part: part0, slots: map[string]uint32{}, doneBy: map[*kgo.Record]int{}}
	w.ws = []*Worker{w.b.AddWorker("a", concurrency), w.b.AddWorker("b", concurrency)}
	if w.steps = 1000; rapid.Bool().Draw(t, "capped") { // What has to be merged is repeated.
		w.steps, w.forced = rapid.IntRange(1, 9).Draw(t, "steps"), true
	}
	for i := range rapid.IntRange(1, 12).Draw(t, "keys") {
		k := fmt.Sprint("key", i)
		w.keys = append(w.keys, k)
		w.slots[k] = keyrange.Slot([]byte(k), 0)
	}
	w.bounds = []uint32{0}
	for i := range 7 {
		w.bounds = append(w.bounds, uint32(i+1)<<29)
	}
	for _, k := range w.keys {
		if rapid.Bool().Draw(t, "carved") { // A slot of its own.
			w.bounds = append(w.bounds, w.slots[k], w.slots[k]+1)
		}
	}
	slices.Sort(w.bounds)
	w.bounds = slices.Compact(w.bounds)
	for i, lo := range w.bounds {
		hi := ^uint32(0)
		if i+1 < len(w.bounds) {
			hi = w.bounds[i+1] - 1
		}
		w.cells = append(w.cells, cell{r: keyrange.Range{Lo: lo, Hi: hi}, owner: -1})
	}
	return w
}

// append writes records to the log.
func (w *world) append(n int) {
	for range n {
		w.end += rapid.SampledFrom([]int64{0, 0, 0, 0, 1, 3}).Draw(w.t, "gap")
		r := &kgo.Record{Offset: w.end, Key: []byte(rapid.SampledFrom(w.keys).Draw(w.t, "key"))}
		if rapid.IntRange(0, 9).Draw(w.t, "control") == 0 {
			r.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Control: true})
		}
		w.log = append(w.log, r)
		w.end++
	}
}

func (w *world) cellOf(slot uint32) *cell {
	for i := range w.cells {
		if w.cells[i].r.Has(slot) {
			return &w.cells[i]
		}
	}
	return nil
}

// processed tells whether all records of the range below the offset are done.
func (w *world) missing(r keyrange.Range, below int64) (int64, bool) {
	for _, rec := range w.log {
		if rec.Offset >= below {
			break
		}
		if r.Has(keyrange.Slot(rec.Key, rec.Offset)) && w.doneBy[rec] == 0 && !rec.Attrs.IsControl() {
			return rec.Offset, true
		}
	}
	return 0, false
}

// sync fetches the coordinator's view. A member does so when its commits are answered.
func (w *world) sync() {
	w.answer()
	w.apply()
}

func (w *world) apply() {
	w.clock++
	var grants []Grant
	for i := range w.cells {
		c := &w.cells[i]
		if c.owner != 0 && c.owner != 1 {
			continue
		}
		st := keyrange.Step{Lo: c.r.Lo, Position: keyrange.Position{Offset: c.committed}}
		if n := len(grants); n > 0 {
			g := &grants[n-1]
			if g.Lease == c.lease && g.Worker == w.ws[c.owner] && g.Draining == c.drain && g.Until == c.until && g.Range.Hi+1 == c.r.Lo {
				g.Range.Hi = c.r.Hi
				if g.Steps[len(g.Steps)-1].Position != st.Position {
					g.Steps = append(g.Steps, st)
				}
				continue
			}
		}
		grants = append(grants, Grant{Range: c.r, Worker: w.ws[c.owner], Lease: c.lease, Draining: c.drain, Until: c.until, Steps: []keyrange.Step{st}})
	}
	w.b.Apply(w.now, map[Part][]Grant{w.part: grants})
	w.check()
}

// start starts what a worker may start, and judges it.
func (w *world) start(worker *Worker) bool {
	t := w.b.Next(worker, w.now)
	if t == nil {
		return false
	}
	for _, o := range w.running {
		require.NotEqual(w.t, o.Slot, t.Slot, "two handlers of one slot")
	}
	r := keyrange.Range{Lo: t.Slot, Hi: t.Slot}
	if gap, ok := w.missing(r, t.Record.Offset); ok {
		w.t.Fatalf("record %d of slot %08x begins although %d is not done", t.Record.Offset, t.Slot, gap)
	}
	c := w.cellOf(t.Slot)
	require.Contains(w.t, []int{0, 1}, c.owner, "a record begins of what is somebody else's")
	require.Same(w.t, w.ws[c.owner], t.Worker)
	if w.doneBy[t.Record] > 0 && !w.forced {
		w.t.Fatalf("record %d of %08x is handled again for no reason\n%s", t.Record.Offset, t.Slot, w.dump())
	}
	w.running = append(w.running, t)
	return true
}

func (w *world) finish(i int, ok bool) {
	t := w.running[i]
	w.running = slices.Delete(w.running, i, i+1)
	if ok {
		if !t.Lost() {
			w.doneBy[t.Record]++
		}
		if w.output != nil {
			t.Output = []*kgo.Record{t.Record}
		}
		w.b.Done(t, w.now)
		return
	}
	if w.b.Failed(t, w.now) {
		w.waiting = append(w.waiting, t)
	}
}

// fetch lets a scan read up to n records.
func (w *world) fetch(catchUp bool, n int, late bool) bool {
	p := w.b.Find(w.part)
	if p == nil {
		return false
	}
	if !late { // Otherwise the records come from before the last change.
		w.b.Steer(p, w.now)
	}
	s := p.Scan(catchUp)
	if !s.On {
		return false
	}
	i, _ := slices.BinarySearchFunc(w.log, s.Pos, func(r *kgo.Record, o int64) int { return int(r.Offset - o) })
	recs := w.log[i:min(len(w.log), i+n)]
	if len(recs) == 0 {
		return false
	}
	pos := s.Pos
	w.now += time.Duration(rapid.SampledFrom([]int64{0, 0, 1, 60}).Draw(w.t, "ms")) * time.Millisecond
	w.b.Offer(p, s, recs, w.now)
	w.check()
	return s.Pos > pos
}

// commit sends what is to be committed, and has the coordinator judge and answer it.
func (w *world) commit(outcome string) {
	if w.output != nil {
		w.transact(outcome, func() {})
		return
	}
	w.send(outcome)
	w.answer()
}

// send sends what is to be committed. The coordinator judges it at once; its answer is on the way.
func (w *world) send(outcome string) {
	w.answer()
	for _, c := range w.b.Commits(w.now, CommitOptions{MaxSteps: w.steps, Stuck: time.Second, Release: true}) {
		answers := make([]Answer, len(c.Ranges))
		for i, r := range c.Ranges {
			if i > 0 {
				require.Less(w.t, c.Ranges[i-1].Range.Hi, r.Range.Lo, "ranges of a commit ascend")
			}
			if outcome == "lost" || outcome == "retry" {
				answers[i] = AnswerRetry
				continue
			}
			answers[i] = w.take(r)
		}
		w.sent = append(w.sent, sent{c, answers, outcome})
	}
	w.check()
}

// answer delivers the answers that are on the way.
func (w *world) answer() {
	sync := false
	for _, s := range w.sent {
		if s.outcome == "lost" || s.outcome == "unanswered" {
			w.b.Unknown(&s.c)
			sync = true
		} else {
			w.b.Acked(&s.c, s.answers)
		}
	}
	w.sent = nil
	if sync {
		w.apply()
	}
	w.check()
}

// check judges what must always hold.
func (w *world) check() {
	queued := map[*Worker]int{}
	for _, p := range w.b.parts {
		open := map[*heldRange]int{}
		for slot, l := range p.queues {
			require.NotEmpty(w.t, l.entries)
			require.Same(w.t, p.heldAt(slot), l.held, "the queue's range")
			open[l.held]++
			queued[l.held.worker] += len(l.entries)
			require.LessOrEqual(w.t, len(l.entries), w.b.limits.Slot)
			require.True(w.t, slices.IsSortedFunc(l.entries, func(a, b entry) int { return int(a.rec.Offset - b.rec.Offset) }))
			require.Greater(w.t, p.taken.At(slot).Offset, int64(-1))
		}
		last := int64(-1)
		for _, hr := range p.held {
			require.Equal(w.t, open[hr], hr.openQueues)
			require.Less(w.t, last, int64(hr.slots.Lo))
			last = int64(hr.slots.Hi)
		}
	}
	for _, worker := range w.ws {
		require.Equal(w.t, queued[worker], worker.queued)
		require.LessOrEqual(w.t, worker.queued, w.b.limits.Records)
		require.GreaterOrEqual(w.t, worker.bytes, int64(0))
	}
	require.Len(w.t, w.running, w.ws[0].running+w.ws[1].running)
}

// settle lets everything that can move move, without anything being taken away.
func (w *world) settle() {
	for i := range w.cells {
		c := &w.cells[i]
		if c.owner == 2 {
			w.finishOther(c)
			c.owner, c.lease = -1, 0
		}
		if c.drain && c.until > w.end { // The log was cut below: the coordinator gives that up.
			w.clock++
			c.drain, c.until, c.lease = false, -1, w.clock
		}
	}
	w.sync()
	for round := 0; ; round++ {
		if round > 5000 {
			w.t.Fatalf("it does not come to an end:\n%s", w.dump())
		}
		moved := false
		for len(w.running) > 0 {
			w.finish(0, true)
			moved = true
		}
		for _, t := range w.waiting {
			w.b.Wake(t)
			moved = true
		}
		w.waiting = nil
		for _, worker := range w.ws {
			for w.start(worker) {
				moved = true
			}
		}
		moved = w.fetch(false, 5, false) || moved
		moved = w.fetch(true, 5, false) || moved
		if moved {
			continue
		}
		w.now += time.Second
		p := w.b.Find(w.part)
		buffered := w.b.BatchFull() || p != nil && (len(p.outputs) > 0 || slices.ContainsFunc(p.held, func(hr *heldRange) bool { return hr.ceiling > 0 }))
		w.commit("taken")
		free := false
		for i := range w.cells {
			if c := &w.cells[i]; c.owner == -1 {
				w.clock++
				c.owner, c.lease, c.drain, free = i%2, w.clock, false, true
			}
		}
		if free {
			w.sync()
			continue
		}
		if !w.drainsLeft() && !buffered {
			return
		}
		if round > 500 {
			w.t.Fatalf("what is draining does not come back:\n%s", w.dump())
		}
	}
}

func (w *world) drainsLeft() bool {
	return slices.ContainsFunc(w.cells, func(c cell) bool { return c.drain })
}

func lastOf(log []*kgo.Record) int64 {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1].Offset + 1
}

// dump shows what is there, for failures.
func (w *world) dump() string {
	var s strings.Builder
	for _, c := range w.cells {
		if c.owner >= 0 {
			fmt.Fprintf(&s, "cell %+v\n", c)
		}
	}
	for _, p := range w.b.parts {
		fmt.Fprintf(&s, "main %+v again %+v\n", p.Main, p.CatchUp)
		for _, hr := range p.held {
			fmt.Fprintf(&s, "held range %+v\n", *hr)
			for r, t := range p.taken.In(hr.slots) {
				fmt.Fprintf(&s, "  %v taken %v\n", r, t)
			}
		}
		for _, l := range p.queues {
			fmt.Fprintf(&s, "queue %08x state %d n %d head %d\n", l.slot, l.state, len(l.entries), l.head().rec.Offset)
		}
	}
	return s.String()
}
