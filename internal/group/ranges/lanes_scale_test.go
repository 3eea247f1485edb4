package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
)

// A partition that was split empty may be split further after its first commit. With hundreds of quiet ones, that happens all the time.
func TestFirstCommitsOfQuietPartitionsKeepADivisionByWork(t *testing.T) {
	w := newLaneWorld(t, func(c *group.Config) { c.MaxOwners = 4 })
	w.topic("t", 1, 6)
	for p := range int32(6) {
		w.logOf("t", p)[1] = 0
	}
	w.rate, w.batchTime = 0, time.Second
	w.add(12)
	w.run(20 * time.Second)
	w.burst(20) // the first commit of the partition that gets the backlog
	w.run(20 * time.Second)
	w.burst(6000)
	w.run(25 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
	joins := w.joins
	w.run(time.Minute)
	for _, c := range w.consumers {
		c.commitOffsets(c.positions)
		w.run(time.Second)
	}
	require.Equal(t, joins, w.joins)
}

// BenchmarkLargeLaneGroup measures the steps for which other groups wait, with 400 members on 300 partitions.
func BenchmarkLargeLaneGroup(b *testing.B) {
	w := newLaneWorld(b)
	w.Unchecked = true
	w.topic("t", 1, 300)
	for p := range int32(300) {
		w.logOf("t", p)[1] = 0
	}
	w.rate = 0
	w.add(400)
	w.run(6 * time.Second)
	g := awake(w.Leader)
	require.GreaterOrEqual(b, len(g.Image.SplitPartitions()), 100)
	b.Run("reconcile", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			g.Reconcile()
		}
	})
	b.Run("describe", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			g.Describe(new(event.DescribedGroup))
		}
	})
}
