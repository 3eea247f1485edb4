package views

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLagOfPartitionsWithoutRecords(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 8})
	kcat, admin := r.join("kcat", ""), r.DaemonAdmin()
	for range 2 { // the second time the partitions have offsets
		r.awaitRecords(r.write(300, 10, 3), kcat)
		r.awaitNoLag(admin, kcat.name)
	}
}

func TestLagOfAClientThatRepeatsItsCommit(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 8})
	admin := r.DaemonAdmin()
	aiokafka := r.join("aiokafka", "repeats")
	r.awaitRecords(slices.Concat(r.write(400, 10), r.write(400, 10, 0)), aiokafka)
	r.awaitNoLag(admin, aiokafka.name)
	for range 20 {
		before := len(aiokafka.lines("committed"))
		r.Await("a commit", func(c *assert.CollectT) { require.Greater(c, len(aiokafka.lines("committed")), before) })
		require.Zero(t, r.lag(t, admin, aiokafka.name))
	}
	commits := aiokafka.lines("committed")
	repeated := commits[len(commits)-1].Offsets[1]
	require.Positive(t, repeated)
	require.Less(t, repeated, r.End, "the client itself has moved on, so the test shows nothing")
}
