package daemon

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestSurveyUnitesTheProducersOfAllDaemons(t *testing.T) {
	for _, count := range []int{0, 5, 100} {
		s := &event.Survey{Topic: "orders", Sequence: 4}
		var want []lane.Client
		for i := range count {
			s.Clients = append(s.Clients, lane.Client{ID: strconv.Itoa(i%3) + strings.Repeat("\xff", 30_000), Host: strconv.Itoa(i)})
			if i%3 != 2 {
				want = append(want, s.Clients[i])
			}
		}
		var requests atomic.Int32
		got := findProducers(t.Context(), s, func(_ context.Context, part *admin.Survey) []admin.Surveyed {
			requests.Add(1)
			daemons := make([]admin.Surveyed, 3) // daemon n has the producers whose id begins with n
			for i, c := range part.Clients {
				daemons[c.ID[0]-'0'].Producers = append(daemons[c.ID[0]-'0'].Producers, i)
			}
			return daemons[:2]
		})
		require.Equal(t, want, got)
		require.EqualValues(t, max(1, (count+7)/8), requests.Load())
	}
}

func TestSurveySkipsDaemonsThatAreDown(t *testing.T) {
	im := &nodes.Image{Nodes: []nodes.Node{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, Gone: true}, {ID: 5, Gone: true}}}
	members := []raftstore.Member{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3}, {ID: 4}, {ID: 5, Alive: true}, {ID: 6}}
	require.Equal(t, []uint64{2, 3, 5}, surveyTargets(1, im, members))
}

func TestSurveyAwaitsTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, start := [16]byte{1}, time.Now()
		// The table of sequence n is applied after n seconds.
		tables := func() (*lane.Tables, <-chan struct{}) {
			replaced := make(chan struct{})
			time.AfterFunc(time.Second, func() { close(replaced) })
			if n := uint64(time.Since(start) / time.Second); n > 0 {
				return lane.NewTables([]*lane.Table{{ID: id, Sequence: n}}), replaced
			}
			return nil, replaced
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
		defer cancel()
		for _, step := range [][2]uint64{{0, 0}, {3, 3000}, {2, 3000}, {9, 5500}} {
			awaitLaneTable(ctx, tables, id, step[0])
			require.EqualValues(t, step[1], time.Since(start).Milliseconds())
		}
	})
}

func TestLaneGroupsMatchWholeNames(t *testing.T) {
	var groups groupPatterns
	groups.follow(&Config{}, &nodes.Image{}, LaneGroupsFlag, "")
	require.False(t, groups.match(""))
	groups.follow(&Config{}, &nodes.Image{}, LaneGroupsFlag, "billing|mail-.*")
	for name, want := range map[string]bool{"billing": true, "mail-eu": true, "billing-2": false, "e-mail-eu": false, "billing\n": false} {
		require.Equal(t, want, groups.match(name), name)
	}
	for _, bad := range []string{"(", "a)|(b", strings.Repeat("a", maxGroupPattern+1)} {
		require.ErrorContains(t, (&Config{Group: DefaultConfig().Group, LaneGroups: bad}).validateGroup(), "--lanes-groups: ")
	}
}

func TestSettingsOfLanesMayDifferBetweenDaemons(t *testing.T) {
	announcement := func(id uint64, groups string, anyHost bool) (*Config, nodes.Node) {
		cfg := DefaultConfig()
		cfg.NodeID, cfg.Join, cfg.LaneGroups, cfg.Group.Lanes.AnyHost = id, "peer:1", groups, anyHost
		settings := append(cfg.GroupSettings(), cfg.patternSettings(LaneGroupsFlag, cfg.LaneGroups)...)
		sortSettings(settings)
		return &cfg, nodes.Node{ID: id, Settings: settings}
	}
	_, before := announcement(1, "former", false)
	cfg, first := announcement(1, "billing", false)
	_, second := announcement(2, "mail", true)
	require.Empty(t, nodes.Differences(&first, &second))
	var groups groupPatterns
	groups.follow(cfg, &nodes.Image{Nodes: []nodes.Node{before, second}}, LaneGroupsFlag, cfg.LaneGroups)
	require.True(t, groups.match("billing"))
	require.True(t, groups.match("mail"))
	require.False(t, groups.match("former"), "its own earlier announcement does not count")
}
