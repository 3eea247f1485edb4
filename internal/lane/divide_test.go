package lane

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

func wholeColumns(n int) *Input {
	in := &Input{Grain: Even, MaySplit: func(int, keyrange.Range) bool { return true }}
	for range n {
		in.Columns = append(in.Columns, Column{Pieces: []Piece{{Range: keyrange.Whole()}}, Partitions: 1, Splittable: true})
	}
	return in
}

// shares returns each worker's part of a partition's slots, summed over the columns, and checks the cuts.
func shares(t require.TestingT, in *Input) map[keyrange.Worker]float64 {
	out := make(map[keyrange.Worker]float64)
	for _, c := range in.Columns {
		next := uint64(0)
		for _, p := range c.Pieces {
			_, isLane := Depth(p.Range)
			require.True(t, isLane && uint64(p.Range.Lo) == next, "%v", c.Pieces)
			next += p.Range.Size()
			out[p.Owner] += float64(p.Range.Size()) / (1 << 32)
		}
		require.EqualValues(t, 1<<32, next)
	}
	return out
}

func TestSharesStayEvenWhileMembersComeAndGo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		columns := rapid.IntRange(1, 5).Draw(t, "columns")
		in, next := wholeColumns(columns), keyrange.Worker(1)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			for range rapid.IntRange(0, min(3, 32-len(in.Members))).Draw(t, "joins") {
				in.Members, next = append(in.Members, Member{Worker: next, Weight: 100}), next+1
			}
			if len(in.Members) > 1 && rapid.Bool().Draw(t, "leave") {
				i := rapid.IntRange(0, len(in.Members)-1).Draw(t, "leaver")
				in.Members = slices.Delete(in.Members, i, i+1)
			}
			require.Empty(t, Divide(in))
			got := shares(t, in)
			for _, m := range in.Members {
				require.InDelta(t, 1, got[m.Worker]*float64(len(in.Members))/float64(columns), 0.2501, "%v", got)
			}
			before := slices.Clone(in.Columns)
			Divide(in)
			require.Equal(t, before, in.Columns, "a fixed point")
			for _, c := range in.Columns {
				require.LessOrEqual(t, len(c.Pieces), 256)
			}
		}
	})
}

func TestOnePartitionGivesNearlyTheSpeedOfItsMembers(t *testing.T) {
	in := wholeColumns(1)
	for n := 1; n <= 32; n++ {
		in.Members = append(in.Members, Member{Worker: keyrange.Worker(n), Weight: 100})
		Divide(in)
		largest := 0.0
		for _, share := range shares(t, in) {
			largest = max(largest, share)
		}
		require.GreaterOrEqual(t, 1/largest, map[int]float64{7: 6, 8: 7.5, 32: 28}[n], "%d members", n)
	}
}

func TestTheGrainBoundsLanesOrShares(t *testing.T) {
	for columns := 1; columns <= 3; columns++ {
		coarse, fine := wholeColumns(columns), wholeColumns(columns)
		coarse.Grain, fine.Grain = Coarse, Fine
		for n := 1; n <= 32; n++ {
			for _, in := range []*Input{coarse, fine} {
				in.Members = append(in.Members, Member{Worker: keyrange.Worker(n), Weight: 100})
				Divide(in)
				before := slices.Clone(in.Columns)
				Divide(in)
				require.Equal(t, before, in.Columns, "a fixed point")
				require.Len(t, shares(t, in), n)
			}
			lanes := 0
			for _, c := range coarse.Columns {
				lanes += len(c.Pieces)
			}
			require.Equal(t, max(n, columns), lanes)
			for _, share := range shares(t, fine) {
				require.LessOrEqual(t, share*float64(n)/float64(columns), 17.0/16)
			}
		}
	}
}

func TestMembersOutsideTheScopeHoldWholePartitionsOnly(t *testing.T) {
	in := wholeColumns(2)
	in.Members = []Member{{Worker: 1}, {Worker: 2}, {Worker: 3}, {Worker: 4}}
	Divide(in)
	in.Members = append(in.Members, Member{Worker: 5, WholeOnly: true}, Member{Worker: 6, WholeOnly: true})
	require.Equal(t, []int{1}, Divide(in), "one partition is left to the lanes")
	require.Zero(t, shares(t, in)[5])

	in.Columns[1].Pieces = []Piece{{Range: keyrange.Whole()}}
	require.Empty(t, Divide(in))
	require.Equal(t, map[keyrange.Worker]float64{1: 0.25, 2: 0.25, 3: 0.25, 4: 0.25, 5: 1}, shares(t, in))
}

func TestUnsplittableColumnsStayAsTheyAre(t *testing.T) {
	in := wholeColumns(2)
	low, high := Halves(keyrange.Whole())
	lowest, second := Halves(low)
	in.Columns[0].Pieces, in.Columns[1].Splittable = []Piece{{lowest, 1}, {second, 0}, {high, 0}}, false
	in.Members = []Member{{Worker: 1}, {Worker: 2}, {Worker: 3}, {Worker: 4}}
	Divide(in)
	require.Len(t, shares(t, in), 4)
	require.Equal(t, []Piece{{keyrange.Whole(), 2}}, in.Columns[1].Pieces)
}
