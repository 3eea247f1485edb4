package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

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
