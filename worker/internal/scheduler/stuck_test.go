package scheduler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// held is a scheduler with one worker, of one record at a time, that holds all slots and runs the record of a key since 0.
func held(t *testing.T, key string) (*Scheduler, *Worker, *Partition, *Task) {
	t.Helper()
	b := New(Limits{Records: 100, Bytes: 1 << 20, Slot: 10, Shelved: 10})
	w := b.AddWorker("a", 1)
	grant := Grant{Range: keyrange.Whole(), Worker: w, Lease: 1, Until: -1, Steps: []keyrange.Step{{}}}
	b.Apply(0, map[Part][]Grant{part0: {grant}})
	p := b.Find(part0)
	b.Steer(p, 0)
	require.True(t, p.Main.On)
	require.Equal(t, 1, b.Offer(p, &p.Main, []*kgo.Record{{Topic: part0.Topic, Key: []byte(key)}}, 0))
	task := b.Next(w, 0)
	require.NotNil(t, task)
	return b, w, p, task
}

// drainNow tells a worker to give everything back.
func drainNow(b *Scheduler, w *Worker, now time.Duration) {
	grant := Grant{Range: keyrange.Whole(), Worker: w, Lease: 1, Draining: true, Until: -1}
	b.Apply(now, map[Part][]Grant{part0: {grant}})
}

// The neighbours of a record that has been running for long are given back as soon as it is asked for; those of one that
// has just begun only when that had a chance to end.
func TestNeighboursOfAStuckRecordGoAtOnce(t *testing.T) {
	slot := keyrange.Slot([]byte("hangs"), 0)
	for name, c := range map[string]struct {
		at     time.Duration
		atOnce bool
	}{
		"just begun": {drainGrace / 2, false},
		"stuck":      {drainGrace, true},
	} {
		t.Run(name, func(t *testing.T) {
			b, w, _, _ := held(t, "hangs")
			drainNow(b, w, c.at)
			can, after := b.CanRelease(c.at)
			require.Equal(t, c.atOnce, can)
			now := c.at
			if !can {
				require.Equal(t, drainGrace, after)
				require.Empty(t, b.Commits(now, CommitOptions{MaxSteps: 8, Stuck: time.Second, Release: true}))
				now += after
			}
			commits := b.Commits(now, CommitOptions{MaxSteps: 8, Stuck: drainGrace, Release: true})
			require.Len(t, commits, 1)
			released := uint64(0)
			for _, r := range commits[0].Ranges {
				if r.Release {
					require.False(t, r.Range.Has(slot), "what runs stays")
					released += r.Range.Size()
				}
			}
			require.Equal(t, keyrange.Whole().Size()-1, released)
		})
	}
}

// A slot that hangs is reported as soon as its time was counted for LoadsEvery, again and again, also when nothing else
// moves.
func TestHangingSlotIsReported(t *testing.T) {
	b, _, _, task := held(t, "hangs")
	reports := func(now, every time.Duration) int {
		n := 0
		for _, c := range b.Commits(now, CommitOptions{MaxSteps: 8, Stuck: time.Hour, Loads: true, LoadsEvery: every}) {
			for _, l := range c.Loads {
				require.Equal(t, task.Slot, l.Slot)
				require.Equal(t, uint16(1000), l.PerMille)
				n++
			}
			b.Acked(&c, make([]Answer, len(c.Ranges)))
		}
		return n
	}
	const every = 100 * time.Millisecond
	require.Zero(t, reports(every/2, every))
	for i := range 3 {
		now := time.Duration(i+1) * every
		require.Equal(t, 1, reports(now, every), now)
		require.Zero(t, reports(now+every/2, every), now)
	}
	require.Zero(t, reports(3*every+999*time.Millisecond, 0), "without a word it is a second")
	require.Equal(t, 1, reports(3*every+time.Second, 0))
}
