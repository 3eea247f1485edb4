package kafka

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPorts(t *testing.T) {
	p := Ports{Host: "h", First: 9193, Last: 9195, FirstID: 1000}
	require.NoError(t, p.Validate())
	require.Equal(t, int32(1002), p.LastID())
	for id, want := range map[int32]int32{1000: 9193, 1002: 9195} {
		port, ok := p.Port(id)
		require.True(t, ok)
		require.Equal(t, want, port)
	}
	for _, id := range []int32{999, 1003, 0, -1, math.MaxInt32, math.MinInt32} {
		_, ok := p.Port(id)
		require.False(t, ok, "id %d", id)
	}
}

func TestSharedPorts(t *testing.T) {
	p := Ports{Host: "h", First: 9193, Last: 9224, Shared: true}
	for id, want := range map[int32]int32{0: 9193, 1: 9194, 31: 9224, 32: 9193, 1001: 9202, 1002: 9203, math.MaxInt32: 9224} {
		port, ok := p.Port(id)
		require.True(t, ok)
		require.Equal(t, want, port, "id %d", id)
	}
	_, ok := p.Port(-1)
	require.False(t, ok)
}

// What an operator is told to do must help.
func TestAdviceForBrokersWithoutPorts(t *testing.T) {
	ports := func(n, firstID int32, shared bool) Ports {
		return Ports{Host: "h", First: 9193, Last: 9192 + n, FirstID: firstID, Shared: shared}
	}
	for _, tc := range []struct {
		ports Ports
		live  []int32
		want  string
	}{
		{ports(32, 0, false), []int32{1001, 1002}, "brokers 1001, 1002 have no port: with --first-broker-id 0, --broker-ports 9193-9224 stand for the ids 0-31; leave --first-broker-id out, or set it to 1001"},
		{ports(32, 1, false), []int32{0, 1}, "broker 0 has no port: with --first-broker-id 1, --broker-ports 9193-9224 stand for the ids 1-32; leave --first-broker-id out, or set it to 0"},
		{ports(32, 0, false), []int32{1, 1001}, "broker 1001 has no port: with --first-broker-id 0, --broker-ports 9193-9224 stand for the ids 0-31; leave --first-broker-id out"},
		{ports(2, 0, false), []int32{0, 1, 2}, "broker 2 has no port: with --first-broker-id 0, --broker-ports 9193-9194 stand for the ids 0-1; leave --first-broker-id out, and give --broker-ports 3 ports"},
		{ports(32, 0, true), []int32{5, 37}, "broker 37 has no port: a lower id has the same port of --broker-ports 9193-9224; with 33 ports each broker has one"},
		{ports(32, 0, true), []int32{0, 31, 1001}, ""},
	} {
		live := make([]Broker, len(tc.live))
		for i, id := range tc.live {
			live[i] = Broker{ID: id}
		}
		table := newTable(tc.ports, "c", 0, live, nil)
		require.Equal(t, tc.want, table.lacking)
	}
}

func TestTheLowestIDHasASharedPort(t *testing.T) {
	ports := Ports{Host: "h", First: 9193, Last: 9224, Shared: true}
	told := func(table *Table, id int32) int32 {
		_, port, _ := table.Advertised(id)
		return port
	}
	alone := newTable(ports, "c", 0, []Broker{{ID: 37, Addr: "a:37"}}, nil)
	require.Equal(t, int32(9198), told(alone, 37))
	require.Equal(t, int32(37), alone.AtPortOf(5), "who is behind the port of 5")
	addr, ok := alone.Upstream(5)
	require.True(t, ok)
	require.Equal(t, "a:37", addr)

	both := newTable(ports, "c", 0, []Broker{{ID: 37, Addr: "a:37"}, {ID: 5, Addr: "a:5"}}, alone)
	require.Equal(t, []int32{5}, both.IDs())
	require.Equal(t, int32(9198), told(both, 5))
	require.Zero(t, told(both, 37))
	require.Equal(t, int32(5), both.AtPortOf(5))
	addr, ok = both.Upstream(37) // Connections from before go on.
	require.True(t, ok)
	require.Equal(t, "a:37", addr)

	none := newTable(ports, "c", 0, []Broker{{ID: 1001, Addr: "a:1001"}}, newTable(ports, "c", 0, []Broker{{ID: 1002, Addr: "a:1002"}}, nil))
	require.Equal(t, int32(1002), none.AtPortOf(10), "it is away, and the port is still its own")
}

func TestPortsRefused(t *testing.T) {
	for text, p := range map[string]Ports{
		"the advertised host is empty":                           {First: 1, Last: 2},
		"the first broker port 0 is not within 1-65535":          {Host: "h", Last: 2},
		"the first broker port 70000 is not within 1-65535":      {Host: "h", First: 70000, Last: 70001},
		"the last broker port 1 is not within 2-65535":           {Host: "h", First: 2, Last: 1},
		"the last broker port 65536 is not within 2-65535":       {Host: "h", First: 2, Last: 65536},
		"the first broker id -1 is negative":                     {Host: "h", First: 1, Last: 2, FirstID: -1},
		"the first broker id 2147483647 is too high for 2 ports": {Host: "h", First: 1, Last: 2, FirstID: math.MaxInt32},
	} {
		require.EqualError(t, p.Validate(), text)
	}
}

func TestTableKeepsTheLastAddressOfThoseWhoLeft(t *testing.T) {
	a := newTable(testPorts, "c", 0, []Broker{{ID: 0, Addr: "a:1"}, {ID: 1, Addr: "b:1"}, {ID: 99, Addr: "x:1"}}, nil)
	b := newTable(testPorts, "c", 0, []Broker{{ID: 0, Addr: "a:2"}}, a)
	c := newTable(testPorts, "c", 0, []Broker{{ID: 0, Addr: "a:2"}}, b)
	for _, table := range []*Table{b, c} {
		require.Equal(t, []int32{0}, table.IDs())
		addr, ok := table.Upstream(0)
		require.True(t, ok)
		require.Equal(t, "a:2", addr)
		addr, ok = table.Upstream(1)
		require.True(t, ok)
		require.Equal(t, "b:1", addr)
		_, ok = table.Upstream(99) // It has no port, so nobody can ask for it.
		require.False(t, ok)
	}
}

// tableOf returns a table with these brokers live.
func tableOf(ports Ports, ids ...int32) *Table {
	live := make([]Broker, 0, len(ids))
	for _, id := range ids {
		live = append(live, Broker{ID: id, Host: "real", Port: 9092, Addr: "real:9092"})
	}
	return newTable(ports, "abc", ids[0], live, nil)
}

func TestCoordinatorIsStableAndFair(t *testing.T) {
	before, after := tableOf(testPorts, 0, 1, 2), tableOf(testPorts, 0, 1, 2, 3)
	const groups = 30_000
	count := map[int32]int{}
	moved := 0
	for i := range groups {
		group := fmt.Sprintf("group-%d", i)
		a, ok := before.Coordinator(group)
		require.True(t, ok)
		count[a]++
		b, _ := after.Coordinator(group)
		if a != b {
			require.Equal(t, int32(3), b, "a group moved between brokers that stayed")
			moved++
		}
	}
	for id, n := range count {
		require.InDelta(t, groups/3, n, groups*0.02, "broker %d", id)
	}
	require.InDelta(t, groups/4, moved, groups*0.02)
	// Fixed for ever: daemons of different versions have to agree.
	for group, id := range map[string]int32{"": 0, "g1": 0, "orders": 1, "payments": 2, "größe": 2} {
		got, _ := before.Coordinator(group)
		require.Equal(t, id, got, "group %q", group)
	}
	_, ok := (&Table{}).Coordinator("g")
	require.False(t, ok)
	// A broker without a port can be nobody's coordinator.
	for i := range 100 {
		id, ok := tableOf(Ports{Host: "g", First: 1, Last: 2, FirstID: 5}, 1, 5, 6, 9).Coordinator(fmt.Sprint(i))
		require.True(t, ok)
		require.Contains(t, []int32{5, 6}, id)
	}
}

// A client may know an old address for an id that has moved: groups are given to others as long as there are any.
func TestCoordinatorsAreReachable(t *testing.T) {
	plain := tableOf(testPorts, 0, 1, 2)
	moved := plain.advertising(Advertised{Reachable: func(id int32) bool { return id != 1 }})
	none := plain.advertising(Advertised{Reachable: func(int32) bool { return false }})
	for i := range 1000 {
		group := fmt.Sprint(i)
		before, _ := plain.Coordinator(group)
		id, ok := moved.Coordinator(group)
		require.True(t, ok)
		require.NotEqual(t, int32(1), id)
		if before != 1 {
			require.Equal(t, before, id, "a group moved that had no reason to")
		}
		id, ok = none.Coordinator(group)
		require.True(t, ok)
		require.Equal(t, before, id)
	}
	require.Equal(t, []int32{0, 1, 2}, moved.IDs())
}

func BenchmarkCoordinator(b *testing.B) {
	table := tableOf(testPorts, 0, 1, 2)
	b.ReportAllocs()
	for b.Loop() {
		table.Coordinator("a-group-of-a-usual-length")
	}
}
