package scheduler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAgainstAModel(t *testing.T) {
	for round := range 5 { // As many times the usual number of runs.
		againstAModel(t, round)
	}
}

func againstAModel(t *testing.T, round int) {
	t.Helper()
	rapid.Check(t, func(t *rapid.T) {
		for range round { // With a fixed seed all rounds would play the same.
			rapid.Uint64().Draw(t, "salt")
		}
		w := newWorld(t, Limits{
			Records: rapid.IntRange(1, 20).Draw(t, "records"), Bytes: 1 << 20, Slot: rapid.IntRange(1, 5).Draw(t, "slot"),
			Shelved: rapid.IntRange(1, 8).Draw(t, "shelved"),
		}, rapid.IntRange(1, 3).Draw(t, "concurrency"))
		w.append(rapid.IntRange(0, 40).Draw(t, "log"))
		t.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) { w.append(rapid.IntRange(1, 10).Draw(t, "n")) },
			"main":   func(t *rapid.T) { w.fetch(false, rapid.IntRange(1, 10).Draw(t, "n"), rapid.Bool().Draw(t, "late")) },
			"again":  func(t *rapid.T) { w.fetch(true, rapid.IntRange(1, 10).Draw(t, "n"), rapid.Bool().Draw(t, "late")) },
			"start":  func(t *rapid.T) { w.start(rapid.SampledFrom(w.ws).Draw(t, "worker")) },
			"end": func(t *rapid.T) {
				if len(w.running) > 0 {
					w.finish(rapid.IntRange(0, len(w.running)-1).Draw(t, "which"), rapid.IntRange(0, 4).Draw(t, "fails") > 0)
				}
			},
			"wake": func(*rapid.T) {
				for _, x := range w.waiting {
					w.b.Wake(x)
				}
				w.waiting = nil
			},
			"time": func(t *rapid.T) { w.now += time.Duration(rapid.IntRange(1, 3000).Draw(t, "ms")) * time.Millisecond },
			"commit": func(t *rapid.T) {
				w.commit(rapid.SampledFrom([]string{"taken", "taken", "taken", "retry", "lost", "unanswered"}).Draw(t, "fate"))
			},
			"send": func(t *rapid.T) {
				w.send(rapid.SampledFrom([]string{"taken", "taken", "retry", "lost", "unanswered"}).Draw(t, "fate"))
			},
			"answer": func(*rapid.T) { w.answer() },
			"move": func(*rapid.T) {
				w.answer()
				w.move()
				w.sync()
			},
			"bounce": func(t *rapid.T) { // What runs is taken away and comes back at once.
				if len(w.running) == 0 {
					return
				}
				if c := w.cellOf(rapid.SampledFrom(w.running).Draw(t, "task").Slot); c.owner == 0 || c.owner == 1 {
					w.bounce(c)
				}
			},
			"truncate": func(t *rapid.T) {
				if n := len(w.log); n > 0 && rapid.IntRange(0, 5).Draw(t, "rarely") == 0 {
					w.truncate(rapid.IntRange(max(0, n-10), n-1).Draw(t, "at"))
				}
			},
			"drainAll": func(t *rapid.T) {
				if rapid.IntRange(0, 9).Draw(t, "rarely") == 0 {
					w.b.DrainAll(w.now)
				}
			},
			"": func(*rapid.T) { w.check() },
		})
		w.settle()
		for _, r := range w.log {
			if r.Attrs.IsControl() {
				continue
			}
			require.Positive(t, w.doneBy[r], "record %d was never handled\n%s", r.Offset, w.dump())
		}
		for _, c := range w.cells {
			require.GreaterOrEqual(t, c.committed, lastOf(w.log), "%v is committed at %d of %d\n%s", c.r, c.committed, w.end, w.dump())
		}
	})
}
