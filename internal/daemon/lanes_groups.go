package daemon

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// LaneGroupsFlag names [Config.LaneGroups].
const LaneGroupsFlag = "lanes-groups"

// laneGroupsPrefix and the node id are the key under which a daemon announces its expression. Daemons must agree on the value of a
// key, and the expressions differ during a rolling restart.
const laneGroupsPrefix = LaneGroupsFlag + "."

// maxLaneGroups is the most bytes that an announcement has for a value.
const maxLaneGroups = 1024

// compileLaneGroups compiles an expression so that it matches whole names only.
func compileLaneGroups(expression string) (*regexp.Regexp, error) {
	if len(expression) > maxLaneGroups {
		return nil, fmt.Errorf("the expression has %d bytes, more than %d", len(expression), maxLaneGroups)
	}
	if _, err := regexp.Compile(expression); err != nil { // by itself: "a)|(b" is valid only between parentheses
		return nil, err
	}
	return regexp.Compile(`^(?:` + expression + `)$`)
}

func (c *Config) laneSettings() []nodes.Setting {
	if c.LaneGroups == "" {
		return nil
	}
	return []nodes.Setting{{Key: laneGroupsPrefix + strconv.FormatUint(c.NodeID, 10), Value: c.LaneGroups}}
}

// laneGroups holds the expressions of all daemons. A group has lanes if any matches: an election must not switch them off.
type laneGroups struct {
	expressions atomic.Pointer[[]*regexp.Regexp]
}

// follow takes this daemon's expression from cfg, and those of the others from their announcements.
func (g *laneGroups) follow(cfg *Config, im *nodes.Image) {
	texts := []string{cfg.LaneGroups}
	for i := range im.Nodes {
		for _, s := range im.Nodes[i].Settings {
			if cfg.clustered() && im.Nodes[i].ID != cfg.NodeID && strings.HasPrefix(s.Key, laneGroupsPrefix) {
				texts = append(texts, s.Value)
			}
		}
	}
	slices.Sort(texts)
	var expressions []*regexp.Regexp
	for _, text := range slices.Compact(texts) {
		if re, err := compileLaneGroups(text); err == nil && text != "" { // each daemon has validated its own
			expressions = append(expressions, re)
		}
	}
	g.expressions.Store(&expressions)
}

func (g *laneGroups) match(group string) bool {
	return slices.ContainsFunc(*g.expressions.Load(), func(re *regexp.Regexp) bool { return re.MatchString(group) })
}
