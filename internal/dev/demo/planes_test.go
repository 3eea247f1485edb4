package demo

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlanes(t *testing.T) {
	k, err := readKeys(planesTable)
	require.NoError(t, err)
	require.Len(t, k.names, 4043)
	require.Equal(t, 336_776-2_512, k.total())
	name, part := k.top()
	require.Equal(t, "N725MQ", name)
	require.Less(t, part, 0.05)
	seen := map[string]bool{}
	for _, n := range k.names {
		require.False(t, seen[n], n)
		seen[n] = true
	}
}

func TestKeysComeAsOftenAsTheTableSays(t *testing.T) {
	k, err := readKeys("# where from\na 70\n\nb 25\nc 5\n")
	require.NoError(t, err)
	dice := rand.New(rand.NewPCG(1, 2))
	got := map[string]int{}
	const n = 100_000
	for range n {
		got[k.draw(dice)]++
	}
	require.Len(t, got, 3)
	for name, part := range map[string]float64{"a": 0.7, "b": 0.25, "c": 0.05} {
		require.InDelta(t, part, float64(got[name])/n, 0.01, name)
	}
}

func TestTablesThatCannotBeRead(t *testing.T) {
	for _, table := range []string{"", "# only words\n", "a\n", "a b\n", "a 0\n", "a -3\n", "a 1 2\n"} {
		_, err := readKeys(table)
		require.Error(t, err, "%q", table)
	}
}
