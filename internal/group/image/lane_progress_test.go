package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestWhichNamesakeCountsForALaneBelowTheLogStart(t *testing.T) {
	const logStart = 500
	client, lanes := Client{ID: "rdkafka", Host: "/10.0.0.1"}, &LaneImage{Starts: []uint32{0, 8}}
	group := func(host string, fetched, other int64) *Group {
		p := &PartitionImage{Topic: "t", Lanes: lanes, Frontier: keyrange.NewFrontier(keyrange.Position{Offset: other})}
		p.Frontier.Reset(p.LaneAt(0), keyrange.Position{Offset: fetched})
		im := &Group{Ranges: &Ranges{active: true}}
		im.Ranges.Partitions = []*PartitionImage{p}
		im.Members = []MemberImage{{Client: Client{ID: client.ID, Host: host}}}
		return im
	}
	healthy, stuck, slow := group(client.Host, 550, 560), group(client.Host, 100, 110), group(client.Host, 100, 570)
	for name, c := range map[string]struct {
		groups []*Group
		want   int64
	}{
		"a healthy group hides no loss":        {[]*Group{healthy, stuck}, 110},
		"in either order":                      {[]*Group{stuck, healthy}, 110},
		"the daemon may have raised the lane":  {[]*Group{healthy}, 560},
		"of two that are behind, the furthest": {[]*Group{slow, stuck}, 570},
		"the host outranks the offset":         {[]*Group{healthy, group("/10.0.0.2", 100, 110)}, 560},
	} {
		st := &State{order: c.groups}
		reached, ok := st.LanesReached(client, "t", TopicID{}, 0, lanes.at(0), logStart)
		require.True(t, ok, name)
		require.Equal(t, c.want, reached, name)
	}
}
