package krframe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func oneRange() *Commit {
	return &Commit{Ranges: []keyrange.CommitRange{{Range: keyrange.Whole(), Lease: 4711, Position: keyrange.Position{Offset: 1000, LeaderEpoch: 3}}}}
}

// TestCommitOfOneRangeCostsLittle: commits are what a coordinator reads most.
func TestCommitOfOneRangeCostsLittle(t *testing.T) {
	f := oneRange()
	b := AppendCommit(nil, f)
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, _ = ParseCommit(b) }), 2.0)
	require.Zero(t, testing.AllocsPerRun(100, func() { b = AppendCommit(b[:0], f) }))
}

func BenchmarkParseCommit(b *testing.B) {
	raw := AppendCommit(nil, oneRange())
	b.ReportAllocs()
	for b.Loop() {
		if _, err := ParseCommit(raw); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkAppendCommit(b *testing.B) {
	f := oneRange()
	var raw []byte
	b.ReportAllocs()
	for b.Loop() {
		raw = AppendCommit(raw[:0], f)
	}
}
