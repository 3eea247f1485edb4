package nodes_test

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func nodesSamples() map[string]*nodes.Image {
	return map[string]*nodes.Image{
		"empty": {},
		"three": {
			Sequence: 300,
			Nodes: []nodes.Node{
				{
					ID: 1, Run: 1 << 63, Release: "1.2.3", Host: "c1.example.com", Bootstrap: 9192, FirstPort: 9193, LastPort: 9224, FirstBroker: 1000,
					Settings: []nodes.Setting{{Key: "group.initial.rebalance.delay.ms", Value: "3000"}, {Key: "group.max.size", Value: "2147483647"}},
				},
				{ID: 2, Host: "c2.example.com", Draining: true},
				{ID: math.MaxUint64, Bootstrap: math.MaxUint16, FirstPort: math.MaxUint16, LastPort: math.MaxUint16, FirstBroker: math.MaxInt32, Gone: true, Returning: true},
			},
			Placement: []nodes.BrokerNode{{Broker: 0, Node: 1}, {Broker: 1, Node: 2, Trail: []uint64{1, math.MaxUint64}}, {Broker: 7, Node: 1}, {Broker: math.MaxInt32, Node: math.MaxUint64}},
		},
	}
}

// TestGoldenNodes: as TestGoldenRecords.
func TestGoldenNodes(t *testing.T) {
	const dir = "../../../testdata/nodes"
	type golden struct {
		Image *nodes.Image `json:"image"`
		Hex   string       `json:"hex"`
	}
	if *update {
		for name, im := range nodesSamples() {
			out, err := json.MarshalIndent(golden{im, hex.EncodeToString(nodes.Append(nil, im))}, "", "  ")
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(dir, 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name+".json"), append(out, '\n'), 0o644))
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(files), len(nodesSamples()))
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		var g golden
		require.NoError(t, json.Unmarshal(raw, &g))
		b, err := hex.DecodeString(g.Hex)
		require.NoError(t, err)
		require.True(t, nodes.IsRecord(b))
		got, err := nodes.Decode(b)
		require.NoError(t, err)
		require.Equal(t, g.Image, got, file)
		require.Equal(t, g.Hex, hex.EncodeToString(nodes.Append(nil, g.Image)), file)
	}
}

func TestDamagedNodes(t *testing.T) {
	b := nodes.Append(nil, nodesSamples()["three"])
	for n := range b {
		_, err := nodes.Decode(b[:n])
		require.Error(t, err, "cut to %d of %d bytes", n, len(b))
	}
	_, err := nodes.Decode(append(b, 0))
	require.ErrorIs(t, err, codec.ErrTrailing)
	_, err = nodes.Decode([]byte{codec.Format + 1, codec.KindNodes, 0, 0, 0})
	require.ErrorIs(t, err, image.ErrRecordFormat)
	_, err = image.DecodeRecord(b)
	require.ErrorIs(t, err, image.ErrRecordFormat, "a release that takes it for a record of groups stops")
	_, err = image.DecodeKey(nodes.CopyKey)
	require.Error(t, err)
	twice := &nodes.Image{Nodes: []nodes.Node{{ID: 2}, {ID: 2}}}
	_, err = nodes.Decode(nodes.Append(nil, twice))
	require.ErrorIs(t, err, codec.ErrRange)
}

func FuzzDecodeNodes(f *testing.F) {
	for _, im := range nodesSamples() {
		f.Add(nodes.Append(nil, im))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		im, err := nodes.Decode(b)
		if err != nil {
			return
		}
		again, err := nodes.Decode(nodes.Append(nil, im))
		require.NoError(t, err)
		require.Equal(t, im, again)
		for _, broker := range []int32{math.MinInt32, -1, 0, 1, math.MaxInt32} {
			im.Advertiser(broker)
		}
		im.Plan([]nodes.Member{{ID: 1, Presence: nodes.Stable}}, []int32{0, 1}, nil)
	})
}

var update = flag.Bool("update", false, "write the golden files anew")
