package tasks

import (
	"maps"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSets(t *testing.T) {
	s := NewSet(ID{"1", 0}, ID{"0", 10}, ID{"0", 2}, ID{"1", 0})
	require.Equal(t, "0_2,0_10,1_0", s.String())
	require.Equal(t, map[string][]int32{"0": {2, 10}, "1": {0}}, maps.Collect(s.BySubtopology()))

	a, b := set(1, 2, 3), set(3, 4)
	require.Equal(t, set(1, 2, 3, 4), a.Union(b))
	require.Equal(t, set(3), a.Intersect(b))
	require.Equal(t, set(1, 2), a.Minus(b))
	require.Nil(t, a.Minus(a))
	require.True(t, set(1, 3).Within(a) && set().Within(nil))
	require.False(t, b.Within(a))
	require.Equal(t, set(1, 2, 3), a)
}

func TestRolesCompareRoleByRole(t *testing.T) {
	a, b := Roles{set(0, 1), set(2), nil}, Roles{set(0), nil, set(2)}
	require.Equal(t, "active{0_0}", a.Intersect(b).String())
	require.Equal(t, "active{0_1} standby{0_2}", a.Minus(b).String())
	require.Equal(t, "active{0_0,0_1} standby{0_2} warm-up{0_2}", a.Union(b).String())
	require.True(t, b.All().Within(a.All()))
	require.False(t, b.Within(a))
	require.True(t, Roles{Set{}}.Equal(Roles{}))
	role, ok := b.RoleOf(ID{"0", 2})
	require.True(t, ok && role == Warmup)
}

func TestOffsets(t *testing.T) {
	_, duplicate, ok := NewOffsets([]Offset{{ID{"0", 1}, 1}, {ID{"0", 0}, 1}, {ID{"0", 1}, 2}})
	require.False(t, ok)
	require.Equal(t, ID{"0", 1}, duplicate)

	// A task that has caught up reports its position, and as the end the offset of the last record.
	p := Progress{Offsets: sums(set(0, 1, 2), 8), EndOffsets: Offsets{{ID{"0", 0}, 7}, {ID{"0", 1}, math.MaxInt64}, {ID{"0", 3}, 9}}}
	for partition, known := range []bool{true, false, false, false} {
		lag, ok := p.Lag(ID{"0", int32(partition)})
		require.Zero(t, lag)
		require.Equal(t, known, ok)
	}
}
