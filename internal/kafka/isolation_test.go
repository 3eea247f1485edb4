package kafka

import (
	"iter"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDetoursTakeTurns(t *testing.T) {
	now := time.Now()
	table := newTable(Ports{Host: "self", First: 9000, Last: 9009}, "c", 0, []Broker{{ID: 0}}, nil).advertising(Advertised{
		Isolation: NewIsolation(now),
		Address:   func(int32) (string, int32, bool) { return "b", 9000, true },
		Others: func(int32) iter.Seq2[string, int32] {
			return func(yield func(string, int32) bool) { _ = yield("b", 9000) && yield("c", 9000) }
		},
	})
	require.Empty(t, table.Detours(), "producers are not told aliases for which nobody has asked")
	named := map[string]int32{}
	for _, turn := range []time.Duration{0, detourTurn} {
		first, ok := table.Detour(0, "g", now.Add(turn))
		require.True(t, ok)
		last, _ := table.Detour(0, "g", now.Add(turn+detourTurn-1))
		require.Equal(t, first, last)
		named[first.Host] = first.ID
	}
	require.Equal(t, map[string]int32{"b": 0, "c": aliasAt("c", 9000)}, named, "the advertised address has no second id")
	require.Equal(t, []Broker{{ID: named["c"], Host: "c", Port: 9000}}, table.Detours())

	alone := table.advertising(Advertised{Isolation: NewIsolation(now), Others: func(int32) iter.Seq2[string, int32] { return maps.All(map[string]int32{}) }})
	_, ok := alone.Detour(0, "g", now)
	require.False(t, ok)
}
