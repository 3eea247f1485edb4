package scheduler

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

const backlogEnd = 1 << 30

// backlog simulates the catch-up scan of a log in which the keys "early" and "late" alternate. The main scan is at the log's end.
type backlog struct {
	*Scheduler
	now     time.Duration
	grants  []Grant
	workers []*keyWorker
}

// keyWorker holds one key.
type keyWorker struct {
	*Worker
	cost    time.Duration // of a record
	task    *Task
	next    int64 // the offset of the key's next record
	handled int
}

func newBacklog() *backlog {
	b := &backlog{Scheduler: New(Limits{Records: 1000, Bytes: 1 << 20, Slot: 16, Shelved: 10})}
	b.grant("absent", backlogEnd, 0)
	return b
}

func (b *backlog) grant(key string, offset int64, cost time.Duration) *keyWorker {
	w := &keyWorker{Worker: b.AddWorker(key, 1), cost: cost, next: offset}
	b.workers = append(b.workers, w)
	slot := keyrange.Slot([]byte(key), 0)
	steps := []keyrange.Step{{Lo: slot, Position: keyrange.Position{Offset: offset}}}
	b.grants = append(b.grants, Grant{Range: keyrange.Range{Lo: slot, Hi: slot}, Worker: w.Worker, Lease: 1, Until: -1, Steps: steps})
	slices.SortFunc(b.grants, func(x, y Grant) int { return cmp.Compare(x.Range.Lo, y.Range.Lo) })
	b.Apply(b.now, map[Part][]Grant{part0: b.grants})
	return w
}

// run fetches ten records in each millisecond, and checks that each key is handled in order and without gaps.
func (b *backlog) run(t *testing.T, d time.Duration) {
	t.Helper()
	p, keys := b.Find(part0), [][]byte{[]byte("early"), []byte("late")}
	for end := b.now + d; b.now < end; b.now += time.Millisecond {
		b.Steer(p, b.now)
		var records []*kgo.Record
		for offset := p.CatchUp.Pos; len(records) < 10 && offset < backlogEnd; offset++ {
			records = append(records, &kgo.Record{Key: keys[offset%2], Offset: offset})
		}
		if p.CatchUp.On {
			b.Offer(p, &p.CatchUp, records, b.now)
		}
		for _, w := range b.workers {
			if w.task != nil && b.now >= w.task.Begun+w.cost {
				require.Equal(t, w.next, w.task.Record.Offset)
				b.Done(w.task, b.now)
				w.task = nil
				w.next += 2
				w.handled++
			}
			if w.task == nil {
				w.task = b.Next(w.Worker, b.now)
			}
		}
	}
}

// A busy key blocks the catch-up scan again and again, but never for long at one record.
func TestARangeGrantedBehindTheCatchUpScanIsServed(t *testing.T) {
	const start, period = 1_000_000, 30 * time.Second
	for name, c := range map[string]struct {
		earlyCost, lateCost time.Duration
		gap                 int64
	}{
		"fast keys":             {2 * time.Millisecond, 2 * time.Millisecond, 100},
		"slower keys":           {40 * time.Millisecond, 40 * time.Millisecond, 10},
		"behind a slow key":     {80 * time.Millisecond, 80 * time.Millisecond, 10},
		"a slow key far behind": {2 * time.Millisecond, 500 * time.Millisecond, start},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBacklog()
			early := b.grant("early", start, c.earlyCost)
			b.run(t, 100*time.Millisecond)
			late := b.grant("late", start-c.gap+1, c.lateCost)
			b.run(t, period)
			for _, w := range []*keyWorker{early, late} {
				require.Greater(t, time.Duration(w.handled)*w.cost, period*3/4, "busy time of %s", w.ID)
			}
		})
	}
}

// Most grants lie a little behind the main scan.
func TestARangeGrantedFarAheadOfTheCatchUpScanIsServed(t *testing.T) {
	const records, period = 100, 15 * time.Second
	for _, cost := range []time.Duration{2 * time.Millisecond, 40 * time.Millisecond, 500 * time.Millisecond} {
		t.Run(cost.String(), func(t *testing.T) {
			b := newBacklog()
			early := b.grant("early", 0, cost)
			b.run(t, 100*time.Millisecond)
			late := b.grant("late", backlogEnd-2*records+1, 2*time.Millisecond)
			b.run(t, period)
			require.Equal(t, records, late.handled)
			require.Greater(t, time.Duration(early.handled)*cost, period*9/10)
		})
	}
}
