package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// TestOutputIsExact has each handler produce its own record. After every step the committed output of each key is its input below
// the committed position: once, and in order.
func TestOutputIsExact(t *testing.T) {
	for round := range 3 {
		rapid.Check(t, func(t *rapid.T) {
			for range round { // With a fixed seed all rounds would play the same.
				rapid.Uint64().Draw(t, "salt")
			}
			w := newWorld(t, Limits{
				Records: rapid.IntRange(1, 20).Draw(t, "records"), Bytes: 1 << 20, Slot: rapid.IntRange(1, 5).Draw(t, "slot"),
				Shelved: rapid.IntRange(1, 8).Draw(t, "shelved"),
			}, rapid.IntRange(1, 3).Draw(t, "concurrency"))
			w.output = map[string][]int64{}
			w.append(rapid.IntRange(10, 40).Draw(t, "log"))
			w.grantFree()
			t.Repeat(w.exactSteps())
			w.settle()
			w.checkOutput()
			for _, c := range w.cells {
				require.GreaterOrEqual(t, c.committed, lastOf(w.log), w.dump())
			}
		})
	}
}

func (w *world) exactSteps() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"append": func(t *rapid.T) { w.append(rapid.IntRange(1, 10).Draw(t, "n")) },
		"work":   func(*rapid.T) { w.work() },
		"wake": func(*rapid.T) {
			for _, x := range w.waiting {
				w.b.Wake(x)
			}
			w.waiting, w.now = nil, w.now+time.Second
		},
		"commit": func(t *rapid.T) {
			w.transact(rapid.SampledFrom([]string{"taken", "taken", "taken", "aborted", "unanswered"}).Draw(t, "fate"), w.work)
		},
		"move": func(t *rapid.T) {
			w.move()
			if rapid.Bool().Draw(t, "unaware") {
				w.commit("taken")
			}
			w.sync()
		},
		"grant": func(*rapid.T) { w.grantFree() },
		"":      func(*rapid.T) { w.checkOutput() },
	}
}

// work reads, starts and ends a few records, out of order.
func (w *world) work() {
	for range rapid.IntRange(0, 8).Draw(w.t, "records") {
		w.fetch(false, 5, false)
		w.fetch(true, 5, false)
		for _, worker := range slices.Concat(w.ws, w.ws) {
			w.start(worker)
		}
		if n := len(w.running); n > 0 {
			w.finish(n-1-rapid.IntRange(0, n-1).Draw(w.t, "which"), rapid.IntRange(0, 4).Draw(w.t, "fails") != 3)
		}
	}
}

func (w *world) grantFree() {
	w.clock++
	to := rapid.IntRange(0, 1).Draw(w.t, "to")
	for i := range w.cells {
		if c := &w.cells[i]; c.owner == -1 {
			c.owner, c.lease, c.drain, c.until = to, w.clock, false, -1
		}
	}
	w.sync()
}

// transact plays a transaction, during which handlers go on. An unanswered one commits without the member's knowledge.
func (w *world) transact(outcome string, meanwhile func()) {
	batch := w.b.Batch(w.now, CommitOptions{MaxSteps: w.steps, Stuck: time.Second, Release: true})
	meanwhile()
	if len(batch.Commits) == 0 {
		require.Empty(w.t, batch.Output)
		return
	}
	c := &batch.Commits[0]
	if slices.ContainsFunc(c.Ranges, func(r keyrange.CommitRange) bool { return !w.holds(r) }) {
		outcome = "aborted"
	}
	if outcome != "aborted" {
		for _, r := range c.Ranges {
			w.take(r)
		}
		for _, r := range batch.Output {
			require.True(w.t, batch.Advances)
			w.emit(r)
		}
	}
	if outcome == "taken" {
		w.b.Acked(c, make([]Answer, len(c.Ranges)))
		return
	}
	w.forced = true
	w.b.LoseAll(w.now)
	for i, c := range w.cells {
		if c.owner != 2 {
			w.cells[i] = cell{r: c.r, owner: -1, until: -1, committed: c.committed}
		}
	}
}

func (w *world) emit(r *kgo.Record) {
	if w.output != nil {
		w.output[string(r.Key)] = append(w.output[string(r.Key)], r.Offset)
	}
}

func (w *world) checkOutput() {
	want := map[string][]int64{}
	for _, r := range w.log {
		if key := string(r.Key); !r.Attrs.IsControl() && r.Offset < w.cellOf(w.slots[key]).committed {
			want[key] = append(want[key], r.Offset)
		}
	}
	require.Equal(w.t, want, w.output)
}

// copier is a scheduler of one range whose handlers produce their own records. The handler of offset 0 hangs.
type copier struct {
	*Scheduler
	log  []*kgo.Record
	hung *Task
}

func newCopier(records int) *copier {
	c := &copier{Scheduler: New(Limits{Records: 10, Bytes: 1 << 20, Slot: 5, Shelved: 5})}
	c.Apply(0, map[Part][]Grant{part0: {{Range: keyrange.Whole(), Worker: c.AddWorker("a", 2), Lease: 1, Until: -1, Steps: []keyrange.Step{{}}}}})
	for i := range records {
		c.log = append(c.log, &kgo.Record{Offset: int64(i), Key: fmt.Append(nil, i)})
	}
	return c
}

// work handles all that the scheduler admits.
func (c *copier) work() {
	for p := c.Find(part0); ; {
		if c.Steer(p, 0); p.Main.On {
			c.Offer(p, &p.Main, c.log[p.Main.Pos:], 0)
		}
		t := c.Next(c.workers[0], 0)
		if t == nil {
			return
		}
		if t.Output = []*kgo.Record{t.Record}; t.Record.Offset == 0 {
			c.hung = t
		} else {
			c.Done(t, 0)
		}
	}
}

// rounds works and commits n times, and returns the number of records produced.
func (c *copier) rounds(n, steps int) (produced int) {
	for range n {
		c.work()
		batch := c.Batch(0, CommitOptions{MaxSteps: steps, Stuck: time.Hour})
		for _, commit := range batch.Commits {
			c.Acked(&commit, make([]Answer, len(commit.Ranges)))
		}
		produced += len(batch.Output)
	}
	return produced
}

func TestBufferedOutputIsBounded(t *testing.T) {
	c := newCopier(200)
	c.work()
	require.Len(t, c.Find(part0).outputs, 10, "while no transaction takes it")
	require.Zero(t, c.rounds(30, 1))
	require.LessOrEqual(t, len(c.Find(part0).outputs), 30, "while a hung key has no step of its own")
	c.Done(c.hung, 0)
	require.Equal(t, 200, c.rounds(30, 1))
}

func TestAnOvertakenKeyGetsAStepAtOnce(t *testing.T) {
	require.Equal(t, 199, newCopier(200).rounds(30, 3))
}

func TestTruncationDropsLostOutputAndKeepsCommittedProgress(t *testing.T) {
	c := newCopier(200)
	require.Equal(t, 10, c.rounds(1, 3))
	c.work()
	c.Truncated(c.Find(part0), keyrange.Position{Offset: 15})
	require.Len(t, c.Find(part0).outputs, 4)
	commit := c.Batch(0, CommitOptions{MaxSteps: 1}).Commits[0]
	require.True(t, commit.Ranges[0].Reset)
	require.True(t, commit.passes(c.slotOf(c.log[10]), 10))
}

// A position that is merged down to an unread neighbour can be the very offset of a processed record.
func TestOutputAtTheCommittedPositionWaits(t *testing.T) {
	c := newCopier(6)
	p := c.Find(part0)
	p.taken.Raise(keyrange.Whole(), keyrange.Position{Offset: 5})
	c.limits.Records = 1 // One buffered record throttles the range.
	c.work()
	p.taken.Lower(keyrange.Range{}, keyrange.Position{Offset: 5})
	batch := c.Batch(0, CommitOptions{MaxSteps: 1})
	require.EqualValues(t, 5, batch.Commits[0].Ranges[0].Position.Offset)
	require.Empty(t, batch.Output)
	require.Equal(t, 1, c.rounds(2, 1), "the neighbour is read past the record")
}
