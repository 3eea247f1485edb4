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

// The flags that select groups by a regular expression.
const (
	LaneGroupsFlag       = "lanes-groups"      // [Config.LaneGroups]
	CoordinateGroupsFlag = "coordinate-groups" // [Migration.Groups]
)

// allGroups is the expression that matches every name.
const allGroups = ".*"

// maxGroupPattern is the most bytes that an announcement has for a value.
const maxGroupPattern = 1024

// compileGroupPattern compiles an expression so that it matches whole names only. A dot matches a line break too.
func compileGroupPattern(expression string) (*regexp.Regexp, error) {
	if len(expression) > maxGroupPattern {
		return nil, fmt.Errorf("the expression has %d bytes, more than %d", len(expression), maxGroupPattern)
	}
	if _, err := regexp.Compile(expression); err != nil { // by itself: "a)|(b" is valid only between parentheses
		return nil, err
	}
	return regexp.Compile(wholeName(expression))
}

func wholeName(expression string) string { return `^(?s:` + expression + `)$` }

// patternSettings announces a flag's expression. The node id is part of the key: daemons must agree on the value of a key, and the
// expressions differ during a rolling restart.
func (c *Config) patternSettings(flag, expression string) []nodes.Setting {
	if expression == "" {
		return nil
	}
	return []nodes.Setting{{Key: flag + "." + strconv.FormatUint(c.NodeID, 10), Value: expression}}
}

// groupPatterns holds the expressions that all daemons have for one flag. A group is selected if any matches: an election must not
// change the selection.
type groupPatterns struct {
	expressions atomic.Pointer[[]*regexp.Regexp]
}

// follow combines this daemon's own expression with those that the others announce.
func (g *groupPatterns) follow(cfg *Config, im *nodes.Image, flag, own string) {
	texts := []string{own}
	for i := range im.Nodes {
		for _, s := range im.Nodes[i].Settings {
			if cfg.clustered() && im.Nodes[i].ID != cfg.NodeID && strings.HasPrefix(s.Key, flag+".") {
				texts = append(texts, s.Value)
			}
		}
	}
	slices.Sort(texts)
	var expressions []*regexp.Regexp
	for _, text := range slices.Compact(texts) {
		if re, err := compileGroupPattern(text); err == nil && text != "" { // each daemon has validated its own
			expressions = append(expressions, re)
		}
	}
	g.expressions.Store(&expressions)
}

func (g *groupPatterns) match(group string) bool {
	return slices.ContainsFunc(*g.expressions.Load(), func(re *regexp.Regexp) bool { return re.MatchString(group) })
}

// names is match without the expression for all groups, which is the default of --coordinate-groups.
func (g *groupPatterns) names(group string) bool {
	return slices.ContainsFunc(*g.expressions.Load(), func(re *regexp.Regexp) bool { return re.String() != wholeName(allGroups) && re.MatchString(group) })
}

// followPatterns takes the expressions of the other daemons from their announcements.
func (p *process) followPatterns(im *nodes.Image) {
	p.laneGroups.follow(&p.cfg, im, LaneGroupsFlag, p.cfg.LaneGroups)
	p.migration.groups.follow(&p.cfg, im, CoordinateGroupsFlag, p.cfg.Migration.Groups)
}
