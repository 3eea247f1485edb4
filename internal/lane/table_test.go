package lane

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestCountsAreMultiplesOfTheRealOne(t *testing.T) {
	member, other := Client{"app", "/10.0.0.1"}, Client{"app", "/10.0.0.2"}
	table := &Table{Partitions: 3, First: FirstFor(3)}
	table.Show(member, CountFor(table.First))
	require.EqualValues(t, 129, table.Shown(member, 3))
	require.EqualValues(t, 129, table.Limit(3))
	require.EqualValues(t, 3, table.Shown(other, 3))
	require.EqualValues(t, 130, table.Shown(member, 10), "growth into blanks shows at once")
	require.EqualValues(t, 3, table.Shown(other, 101), "growth into lanes is hidden")

	require.EqualValues(t, 132, table.Shown(member, 4), "the count does not fall")
	grown := table.Successor()
	grown.Resize(4)
	require.EqualValues(t, 132, grown.Shown(member, 4))
	require.EqualValues(t, 132, grown.Limit(4))

	table.Show(Client{ID: "app"}, 192)
	require.EqualValues(t, 192, table.Shown(other, 3), "from any host")

	var none *Table
	require.EqualValues(t, 7, none.Shown(member, 7))
	require.EqualValues(t, 7, none.Limit(7))
}

func TestASuccessorLeavesItsTableAlone(t *testing.T) {
	low, high := Halves(keyrange.Whole())
	table := &Table{First: 100, Lanes: append(make([]Lane, 0, 4), Lane{0, low}), Scope: []ScopedClient{{ID: "a", Count: 128}}}
	one, two := table.Successor(), table.Successor()
	one.Lanes, two.Lanes = append(one.Lanes, Lane{0, high}), append(two.Lanes, Lane{1, high})
	one.Show(Client{ID: "a"}, 192)

	l, ok := one.Lane(101)
	require.True(t, ok)
	require.Equal(t, Lane{0, high}, l)
	_, ok = table.Lane(101)
	require.False(t, ok)
	require.EqualValues(t, 128, table.CountOf(Client{ID: "a"}))
}

func TestTheLowestHoldOfAClientCountsUntilItEnds(t *testing.T) {
	a, b := Client{"a", "/h"}, Client{"b", "/h"}
	table := &Table{Holds: []Hold{{Offset: 9, Until: 200, Clients: []Client{a}}, {Offset: 5, Until: 100, Clients: []Client{{ID: "a"}}}}}
	for now, want := range map[int64]int64{99: 5, 100: 9} {
		offset, held := table.HeldAt(a, Lane{}, now)
		require.True(t, held)
		require.Equal(t, want, offset)
	}
	for _, miss := range []struct {
		c         Client
		partition int32
		now       int64
	}{{a, 0, 200}, {a, 1, 0}, {b, 0, 0}} {
		_, held := table.HeldAt(miss.c, Lane{Partition: miss.partition}, miss.now)
		require.False(t, held, "%+v", miss)
	}
}

func TestAnEntryForAnyHostCoversOnlyItsClientID(t *testing.T) {
	table := &Table{Scope: []ScopedClient{
		{Client{"a", "/2"}, 64, Missed},
		{Client{"b", ""}, 128, Narrow},
		{Client{"b", "/2"}, 64, Missed},
		{Client{"b", "/4"}, 192, 0},
	}}
	for _, want := range []ScopedClient{
		{Client{"a", "/1"}, 0, 0},
		{Client{"a", "/2"}, 64, Missed},
		{Client{"a", "/3"}, 0, 0},
		{Client{"b", ""}, 128, Narrow},
		{Client{"b", "/1"}, 128, Narrow},
		{Client{"b", "/2"}, 128, Missed},
		{Client{"b", "/4"}, 192, 0},
		{Client{"b", "/5"}, 128, Narrow},
		{Client{"c", "/1"}, 0, 0},
	} {
		reach, ok := table.ReachOf(want.Client)
		require.Equal(t, want, ScopedClient{want.Client, table.CountOf(want.Client), reach})
		require.Equal(t, want.Count > 0, ok)
	}
}
