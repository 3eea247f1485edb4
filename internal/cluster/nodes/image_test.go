package nodes

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPort(t *testing.T) {
	n := Node{FirstPort: 9193, LastPort: 9195, FirstBroker: 1000}
	for id, want := range map[int32]uint16{1000: 9193, 1002: 9195} {
		port, ok := n.Port(id)
		require.True(t, ok)
		require.Equal(t, want, port)
	}
	for _, id := range []int32{999, 1003, 0, -1, math.MaxInt32, math.MinInt32} {
		_, ok := n.Port(id)
		require.False(t, ok, "id %d", id)
	}
}

func TestSharedPorts(t *testing.T) {
	shared := []Setting{{SharedPorts, "true"}}
	n := Node{ID: 1, FirstPort: 9193, LastPort: 9224, Settings: shared}
	for id, want := range map[int32]uint16{0: 9193, 31: 9224, 32: 9193, 1001: 9202, math.MaxInt32: 9224} {
		port, ok := n.Port(id)
		require.True(t, ok)
		require.Equal(t, want, port, "id %d", id)
	}
	_, ok := n.Port(-1)
	require.False(t, ok)

	// Where fewer ports are shared, two ids can meet that have ports of their own elsewhere.
	few := Node{ID: 2, FirstPort: 9193, LastPort: 9194, Settings: shared}
	im := &Image{Nodes: []Node{n, few}, Placement: []BrokerNode{{Broker: 1001, Node: 2}, {Broker: 1002, Node: 2}, {Broker: 1003, Node: 2}}}
	for id, want := range map[int32]uint64{1001: 2, 1002: 2, 1003: 1} {
		told, ok := im.Advertiser(id)
		require.True(t, ok)
		require.Equal(t, want, told.ID, "id %d", id)
	}
}

func TestAnIDWithoutAPlaceHasAnAdvertiser(t *testing.T) {
	im := &Image{}
	_, ok := im.Advertiser(0)
	require.False(t, ok)
	im = im.With(node(1)).With(node(2)).With(node(3))
	for broker, want := range []uint64{1, 2, 3, 1} {
		n, ok := im.Advertiser(int32(broker))
		require.True(t, ok)
		require.Equal(t, want, n.ID)
	}
	im.Nodes[1].Gone = true
	n, ok := im.Advertiser(1)
	require.True(t, ok)
	require.Equal(t, uint64(3), n.ID, "not one that is away")
	_, ok = im.Advertiser(99)
	require.False(t, ok, "nobody has a port for it")

	im.Placement = []BrokerNode{{Broker: 1, Node: 2}}
	n, _ = im.Advertiser(1)
	require.Equal(t, uint64(2), n.ID, "what is placed counts")
	im.Nodes[1].LastPort = im.Nodes[1].FirstPort
	n, _ = im.Advertiser(1)
	require.Equal(t, uint64(3), n.ID, "the one that it is placed on has no port for it")
}

func TestDifferences(t *testing.T) {
	here := &Node{ID: 1, Settings: []Setting{{"a", "1"}, {"b", "2"}, {"new", "x"}}}
	there := &Node{ID: 2, Settings: []Setting{{"a", "1"}, {"b", "3"}, {"old", "y"}}}
	require.Empty(t, Differences(here, here))
	require.Equal(t, "b is 2 on node 1 and 3 on node 2", Differences(here, there))
}
