package daemon

import (
	"context"
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/home/proof"
)

// aclCheckTimeout bounds the check of ACLs. Its first request may make Kafka create the offsets topic.
const aclCheckTimeout = 20 * time.Second

// anyName stands for the part of a group's name that an expression leaves open.
const anyName = "coordinatord-check"

// CheckProof runs the proof that precedes the move of a group, for the groups that the settings give to the daemon:
//
//  1. for a name from each alternative of the expressions, which stands for the groups that do not exist yet;
//  2. for the groups that Kafka lists, with their topics.
//
// So an operator who grants only some groups passes by naming those in --coordinate-groups. The notes are about ACLs that no proof needs.
func CheckProof(ctx context.Context, cfg *Config) (findings, notes []gateway.Finding) {
	if !cfg.Migration.Adopt && cfg.Migration.Mirror != MirrorAlways {
		return nil, nil
	}
	client, err := cfg.ownClient()
	if err != nil {
		return nil, nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	c := proofCheck{Client: migrate.Client{Client: client}, cfg: cfg}
	if err := c.run(ctx); err != nil {
		c.findings = append(c.findings, gateway.Finding{Text: fmt.Sprintf("Cannot check the daemon's ACLs on groups: %v.", err)})
	}
	return c.findings, c.notes
}

type proofCheck struct {
	migrate.Client
	cfg             *Config
	findings, notes []gateway.Finding
}

func (c *proofCheck) run(ctx context.Context) error {
	samples := slices.Concat(sampleNames(c.cfg.Migration.Groups), sampleNames(c.cfg.LaneGroups))
	slices.Sort(samples)
	samples = slices.Compact(samples)
	if err := c.prove(ctx, samples); err != nil || c.findings != nil { // each listed group would add a denial to a broker's log
		return err
	}
	listed, err := c.selectedGroups(ctx)
	if err != nil {
		return err
	}
	if err := c.prove(ctx, listed); err != nil {
		return err
	}
	if len(samples) > 0 && c.cfg.Migration.right() == migrate.MayRead {
		if err := c.checkMirror(ctx, samples); err != nil {
			return err
		}
	}
	if c.findings == nil {
		c.findings = append(c.findings, gateway.Finding{OK: true, Text: fmt.Sprintf(
			"The daemon's user has %v on the groups that the daemon is to coordinate, and on the topics of those that Kafka has (%d).", c.cfg.Migration.right(), len(listed))})
	}
	return nil
}

// prove adds one finding for the groups whose proofs fail.
func (c *proofCheck) prove(ctx context.Context, groups []string) error {
	results := c.Prove(ctx, c.cfg.Migration.right(), groups...)
	var failures []string
	for _, group := range groups {
		acl, denied := errors.AsType[proof.MissingACL](results[group])
		prefix, open := strings.CutSuffix(group, anyName)
		switch {
		case !denied && results[group] != nil:
			return results[group]
		case !denied:
		case group == anyName:
			failures = append(failures, fmt.Sprintf("%v on all groups", c.cfg.Migration.right()))
		case open:
			failures = append(failures, fmt.Sprintf("%v on the groups with the prefix %s", c.cfg.Migration.right(), prefix))
		case strings.HasSuffix(string(acl), " group "+group):
			failures = append(failures, string(acl))
		default:
			failures = append(failures, fmt.Sprintf("%s, for the group %s", string(acl), group))
		}
	}
	const named = 5
	if len(failures) > named {
		failures = append(failures[:named], fmt.Sprintf("ACLs for %d more groups", len(failures)-named))
	}
	if failures != nil {
		c.fail(strings.Join(failures, "; "))
	}
	return nil
}

func (c *proofCheck) fail(missing string) {
	text := fmt.Sprintf("The daemon's user lacks %s. Such groups stay on Kafka. Grant that, or leave them out of --%s.", missing, CoordinateGroupsFlag)
	if !c.cfg.Migration.Adopt {
		text = fmt.Sprintf("For --%s the daemon's user lacks %s.", mirrorFlag, missing)
	}
	c.findings = append(c.findings, gateway.Finding{Text: text})
}

// selectedGroups returns those of Kafka's groups that the settings give to the daemon, sorted.
func (c *proofCheck) selectedGroups(ctx context.Context) (groups []string, err error) {
	var coordinated, laned groupPatterns
	coordinated.follow(c.cfg, new(nodes.Image), CoordinateGroupsFlag, c.cfg.Migration.Groups)
	laned.follow(c.cfg, new(nodes.Image), LaneGroupsFlag, c.cfg.LaneGroups)
	for _, shard := range c.RequestSharded(ctx, new(kmsg.ListGroupsRequest)) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			if !strings.EqualFold(g.GroupType, "share") && (coordinated.match(g.Group) || laned.match(g.Group)) {
				groups = append(groups, g.Group)
			}
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// checkMirror covers what is unknown of new groups: without any readable topic none could move. It also checks DELETE.
func (c *proofCheck) checkMirror(ctx context.Context, samples []string) error {
	topics, err := c.ListTopicRights(ctx)
	if err != nil {
		return err
	}
	if c.findings == nil && topics.Readable == 0 && len(topics.Unreadable) > 0 {
		c.fail(topics.MissingACL())
	}
	for _, group := range samples {
		may, err := c.MayDelete(ctx, group)
		if err != nil {
			return err
		}
		if may {
			continue
		}
		finding := gateway.Finding{Text: "The daemon's user lacks DELETE on the groups, so a deletion on the daemon leaves Kafka's offsets."}
		if c.cfg.Migration.Mirror == MirrorAlways {
			c.findings = append(c.findings, finding)
		} else {
			c.notes = append(c.notes, finding)
		}
		break
	}
	return nil
}

// These bound the names for one expression, and for one class of characters.
const (
	maxSamples      = 100
	maxClassSamples = 10
)

// sampleNames returns a name for each alternative of an expression, such as billing and mail-coordinatord-check for billing|mail-.*.
func sampleNames(expression string) []string {
	whole, err := compileGroupPattern(expression)
	if err != nil || expression == "" {
		return nil
	}
	parsed, err := syntax.Parse("(?s:"+expression+")", syntax.Perl)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(samplesOf(parsed.Simplify()), func(name string) bool { return name == "" || !whole.MatchString(name) })
}

func samplesOf(re *syntax.Regexp) (names []string) {
	switch re.Op { //nolint:exhaustive // The other operators match no text.
	case syntax.OpLiteral:
		return []string{string(re.Rune)}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{"."} // as in a name whose dots were not escaped
	case syntax.OpCharClass:
		for span := range slices.Chunk(re.Rune, 2) { // the parser also makes a class of a|b
			for r := max(span[0], '-'); r <= span[1] && len(names) < maxClassSamples; r++ {
				names = append(names, string(r))
			}
		}
		return names
	case syntax.OpStar, syntax.OpPlus:
		if op := re.Sub[0].Op; op == syntax.OpAnyChar || op == syntax.OpAnyCharNotNL {
			return []string{anyName}
		}
		names = samplesOf(re.Sub[0])
		return names[:min(len(names), 1)]
	case syntax.OpCapture:
		return samplesOf(re.Sub[0])
	case syntax.OpQuest:
		return append(samplesOf(re.Sub[0]), "")
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			names = append(names, samplesOf(sub)...)
		}
		return names[:min(len(names), maxSamples)]
	case syntax.OpConcat:
		names = []string{""}
		for _, sub := range re.Sub {
			var longer []string
			for _, end := range samplesOf(sub) {
				for _, name := range names {
					longer = append(longer, name+end)
				}
			}
			names = longer[:min(len(longer), maxSamples)]
		}
		return names
	}
	return []string{""}
}
