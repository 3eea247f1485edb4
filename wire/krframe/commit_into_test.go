package krframe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// TestParseCommitInto: nothing of the frame before is left, whatever its form.
func TestParseCommitInto(t *testing.T) {
	many := &Commit{Loads: []keyrange.SlotLoad{{Slot: 1, PerMille: 2}}}
	for i := range uint32(5) {
		many.Ranges = append(many.Ranges, keyrange.CommitRange{Range: keyrange.Range{Lo: i, Hi: i}, Lease: 1, Position: keyrange.Position{LeaderEpoch: -1}})
	}
	one := &Commit{Ranges: many.Ranges[1:2]}
	coarse := &Commit{Coarse: &CoarseCommit{Worker: "w", Applied: 3, Position: keyrange.Position{Offset: 9, LeaderEpoch: -1}}}
	none := &Commit{}
	var f Commit
	for _, want := range []*Commit{one, many, one, coarse, many, none, coarse, one} {
		b := AppendCommit(nil, want)
		require.NoError(t, ParseCommitInto(&f, b))
		require.Equal(t, want.Coarse, f.Coarse)
		require.Len(t, f.Ranges, len(want.Ranges))
		for i := range want.Ranges {
			require.Equal(t, want.Ranges[i], f.Ranges[i])
		}
		require.Equal(t, want.Loads, f.Loads)
		require.ErrorIs(t, ParseCommitInto(&f, b[:len(b)-1]), ErrFrame)
	}
	b := AppendCommit(nil, one)
	require.Zero(t, testing.AllocsPerRun(100, func() { _ = ParseCommitInto(&f, b) }))
}

// TestTheShortWayRefusesWhatTheLongWayRefuses: a commit that is changed in any byte is read alike both ways.
func TestTheShortWayRefusesWhatTheLongWayRefuses(t *testing.T) {
	whole := AppendCommit(nil, &Commit{Ranges: []keyrange.CommitRange{
		{Range: keyrange.Range{Lo: 0, Hi: 7}, Lease: 5, Release: true, Position: keyrange.Position{Offset: 70, LeaderEpoch: 1}},
		{Range: keyrange.Range{Lo: 8, Hi: 1<<32 - 1}, Lease: keyrange.MaxLease, Reset: true, Position: keyrange.Position{Offset: -60, LeaderEpoch: -1}},
	}})
	short, long := 0, 0
	for at := range whole {
		for v := range 256 {
			b := append([]byte(nil), whole...)
			b[at] = byte(v)
			var quick Commit
			ok := parseFine(&quick, b)
			r := open(b, KindCommit)
			var want Commit
			err := parseSlowly(&r, &want)
			if ok {
				short++
				require.NoError(t, err)
				require.Equal(t, want.Ranges, quick.Ranges)
				continue
			}
			long++
			require.Error(t, err, "byte %d is %d: the long way reads it", at, v)
		}
	}
	require.Positive(t, short)
	require.Positive(t, long)
}
