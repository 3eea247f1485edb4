package scale

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTopicsOfANeighbourAreNotUsed(t *testing.T) {
	s := &Status{App: &App{Name: "shop", Factor: 2, Inputs: []Input{{Topic: "orders", Partitions: 3}}, Changelogs: []Changelog{{Topic: "shop-sums-changelog"}}}}
	s.Inputs = []string{"orders", "shop-later-repartition"}
	require.True(t, s.MayUse("shop-sums-changelog", 12))
	require.True(t, s.MayUse("shop-later-changelog", 6))
	require.True(t, s.MayUse("shop-later-repartition", 1))
	require.False(t, s.MayUse("shop-audit-x-changelog", 3))
	require.False(t, s.MayUse("shop-audit-x-repartition", 6))
}
