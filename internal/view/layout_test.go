package view

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// grown returns a view of a topic that has had these numbers of partitions.
func grown(t *testing.T, factor int32, partitions ...int32) *View {
	t.Helper()
	v := &View{Partitions: partitions[0], Factor: factor}
	for _, n := range partitions[1:] {
		next, err := v.Grow(n)
		require.NoError(t, err)
		v = &next
	}
	return v
}

func TestNewPartitionsAreNumberedBehindTheOld(t *testing.T) {
	v := grown(t, 2, 1, 3, 4)
	var reals, subs []int32
	for p := range v.Size() {
		reals, subs = append(reals, v.Real(p)), append(subs, v.Bucket(p).Index)
	}
	require.Equal(t, []int32{0, 0, 1, 2, 1, 2, 3, 3}, reals)
	require.Equal(t, []int32{0, 1, 0, 0, 1, 1, 0, 1}, subs)
	require.Equal(t, []fetch.Rule{{Partitions: 1, Factor: 2}, {Partitions: 3, Factor: 2}, {Partitions: 3, Factor: 2}, {Partitions: 4, Factor: 2}}, []fetch.Rule{v.RuleOf(0), v.RuleOf(1), v.RuleOf(2), v.RuleOf(3)})
	require.Equal(t, "1x2,3x2,4x2", v.Layout())
	require.False(t, v.Has(8))
}

func TestANumberKeepsItsMeaning(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 3))
	for range 100 {
		v := View{Partitions: 1 + random.Int32N(5), Factor: 2 + random.Int32N(7)}
		for range 6 {
			next, err := v.Grow(v.RealPartitions() + 1 + random.Int32N(4))
			require.NoError(t, err)
			require.Equal(t, next.RealPartitions()*v.Factor, next.Size())
			for p := range next.Size() {
				partition, sub := next.Real(p), next.Bucket(p).Index
				same := p == next.Virtual(partition, sub) && sub < next.RuleOf(partition).Factor
				if v.Has(p) {
					same = same && partition == v.Real(p) && sub == v.Bucket(p).Index && next.RuleOf(partition) == v.RuleOf(partition)
				} else {
					same = same && partition >= v.RealPartitions() && partition < next.RealPartitions()
				}
				require.True(t, same, "partition %d of %s", p, next.Layout())
			}
			v = next
		}
	}
}

func TestGrowthLeavesOtherImagesAlone(t *testing.T) {
	v := grown(t, 2, 1, 2, 3, 4)
	a, _ := v.Grow(5)
	b, _ := v.Grow(9)
	same, err := v.Grow(3)
	require.NoError(t, err)
	require.Equal(t, []int32{4, 5, 9, 4}, []int32{v.RealPartitions(), a.RealPartitions(), b.RealPartitions(), same.RealPartitions()})
}

func TestGrowthNearTheLimit(t *testing.T) {
	v := grown(t, 3000, 3, 6, 7)
	require.Equal(t, "3x3000,6x333,7x1", v.Layout())
	require.EqualValues(t, MaxPartitions, v.Size())
	require.EqualValues(t, MaxPartitions-1, v.PartitionFor(6, []byte("key"), 5))
	_, err := v.Grow(8)
	require.ErrorIs(t, err, ErrFull)
	_, err = grown(t, 4999, 2).Grow(5)
	require.ErrorIs(t, err, ErrFull, "two numbers are left for three partitions")
}

func FuzzParseLayout(f *testing.F) {
	for _, layout := range []string{"3x8", "3x8,5x8,6x1", "", "3", "3x1", "0x2", "3x8,3x8", "3x8,4x9", "3x8,4x0", "2x5000,3x1", "1x2,2147483647x2", "1x2,-2147483648x2"} {
		f.Add(layout)
	}
	f.Fuzz(func(t *testing.T, layout string) {
		v, err := ParseLayout(layout)
		if err != nil {
			require.NotContains(t, []string{"3x8", "3x8,5x8,6x1"}, layout)
			return
		}
		again, err := ParseLayout(v.Layout())
		require.NoError(t, err)
		require.Equal(t, v, again)
		require.LessOrEqual(t, v.Size(), int32(MaxPartitions))
		require.Equal(t, v.RealPartitions()-1, v.Real(v.Size()-1))
	})
}
