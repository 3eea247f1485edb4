package nodes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDaemonsAnticipateWhatTheLeaderPlans(t *testing.T) {
	im := three(t)
	next := im.Anticipate([]uint64{1}, brokers(3), nil)
	require.True(t, next.Same(im.Plan(append(members(Gone, 1), members(Back, 2, 3)...), brokers(3), nil)))
	require.True(t, next.Stale(0))
	require.False(t, next.Stale(1))
	require.False(t, next.With(node(1)).Stale(0), "the old address works again")
}

func TestACommonAddressIsNeverStale(t *testing.T) {
	twin := node(1)
	twin.ID = 2
	im := (&Image{}).With(node(1)).With(twin).Plan(members(Stable, 1, 2), brokers(1), nil).Anticipate([]uint64{1}, brokers(1), nil)
	require.Equal(t, []uint64{2}, places(im))
	require.False(t, im.Stale(0))
}

func TestOneNodeWithoutASettingIsNotAll(t *testing.T) {
	newer := node(1)
	newer.Settings = []Setting{{"feature", "1"}}
	im := (&Image{}).With(newer)
	require.True(t, im.AllHave("feature"))
	require.False(t, im.With(node(2)).AllHave("feature"))
}
