package scheduler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The commit after a truncation puts a whole range at its oldest open record, and with it slots that were committed further.
// Their progress has to be committed again, even if the range is divided meanwhile and they get no new record.
func TestProgressThatAResetTookBackIsCommittedAgain(t *testing.T) {
	b, w, p, running := held(t, "slow")
	var stored keyrange.Frontier
	commit := func(stuck time.Duration) {
		for _, c := range b.Commits(time.Minute, CommitOptions{MaxSteps: 8, Stuck: stuck}) {
			for _, r := range c.Ranges {
				if r.Reset {
					stored.Reset(r.Range, r.Position)
				} else {
					stored.Raise(r.Range, r.Position)
				}
			}
			b.Acked(&c, make([]Answer, len(c.Ranges)))
		}
	}
	b.Offer(p, &p.Main, []*kgo.Record{{Offset: 19, Key: []byte("slow")}}, 0)
	commit(time.Second)
	require.EqualValues(t, 20, stored.At(0).Offset)
	b.Truncated(p, keyrange.Position{Offset: 10})
	commit(time.Hour)
	require.Zero(t, stored.At(0).Offset)

	b.Apply(0, map[Part][]Grant{part0: {{Range: keyrange.Range{Hi: running.Slot - 1}, Worker: w, Lease: 1, Until: -1}}})
	commit(time.Hour)
	require.EqualValues(t, 10, stored.At(0).Offset)
}

func TestATruncationDuringACommitIsCommitted(t *testing.T) {
	b, _, p, _ := held(t, "slow")
	options := CommitOptions{MaxSteps: 8}
	b.Offer(p, &p.Main, []*kgo.Record{{Offset: 19, Key: []byte("slow")}}, 0)
	inFlight := b.Commits(time.Minute, options)[0]
	b.Truncated(p, keyrange.Position{Offset: 10})
	b.Acked(&inFlight, make([]Answer, len(inFlight.Ranges)))

	commits := b.Commits(time.Minute, options)
	require.Len(t, commits, 1)
	require.True(t, commits[0].Ranges[0].Reset)
	require.EqualValues(t, 10, commits[0].Ranges[0].Position.Offset)
}

// One commit cannot take back more than krframe.MaxRanges ranges. A range left at its old position would skip the new log's records.
func TestAResetReachesMoreRangesThanFitIntoACommit(t *testing.T) {
	for _, count := range []uint32{krframe.MaxRanges, krframe.MaxRanges + 1, 2*krframe.MaxRanges + 1} {
		b := New(Limits{Records: 100, Bytes: 1 << 20, Slot: 10, Shelved: 10})
		w := b.AddWorker("a", 1)
		var stored keyrange.Frontier
		var grants []Grant
		for slot := range count {
			r, at := keyrange.Range{Lo: slot, Hi: slot}, keyrange.Position{Offset: 100}
			grants = append(grants, Grant{Range: r, Worker: w, Lease: keyrange.Lease(1 + slot), Until: -1, Steps: []keyrange.Step{{Lo: slot, Position: at}}})
			stored.Raise(r, at)
		}
		b.Apply(0, map[Part][]Grant{part0: grants})
		b.Truncated(b.Find(part0), keyrange.Position{Offset: 40})

		options := CommitOptions{MaxSteps: krframe.MaxRanges}
		for range 3 {
			for _, c := range b.Commits(time.Minute, options) {
				require.LessOrEqual(t, len(c.Ranges), krframe.MaxRanges)
				for _, r := range c.Ranges {
					require.True(t, r.Reset)
					stored.Reset(r.Range, r.Position)
				}
				b.Acked(&c, make([]Answer, len(c.Ranges)))
			}
		}
		for slot := range count {
			require.EqualValues(t, 40, stored.At(slot).Offset, "slot %d of %d", slot, count)
		}
		require.Empty(t, b.Commits(time.Minute, options), "the reset ends")
		require.EqualValues(t, (count-1)/krframe.MaxRanges, b.PartialResets())
	}
}
