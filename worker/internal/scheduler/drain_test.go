package scheduler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Two neighbours under one lease drain up to different offsets. The lower one must not wait for the offset of the other,
// which the log may never reach.
func TestNeighboursDrainUpToTheirOwnOffsets(t *testing.T) {
	b, w, p, task := held(t, "key")
	b.Done(task, 0)
	near, far := keyrange.Range{Hi: 1<<31 - 1}, keyrange.Range{Lo: 1 << 31, Hi: 1<<32 - 1}
	b.Apply(0, map[Part][]Grant{part0: {
		{Range: near, Worker: w, Lease: 1, Draining: true, Until: 5},
		{Range: far, Worker: w, Lease: 1, Draining: true, Until: 50},
	}})
	commit := func() (released []keyrange.Range) {
		for _, c := range b.Commits(time.Minute, CommitOptions{MaxSteps: 8, Stuck: time.Hour, Release: true}) {
			for _, r := range c.Ranges {
				if r.Release {
					released = append(released, r.Range)
				}
			}
			b.Acked(&c, make([]Answer, len(c.Ranges)))
		}
		return released
	}
	require.Empty(t, commit())
	b.Steer(p, 0)
	b.Pass(p, &p.Main, 5)
	require.Equal(t, []keyrange.Range{near}, commit())
}
