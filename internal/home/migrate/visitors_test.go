package migrate

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

func both(own, other int64) Offsets {
	all := at("own", own)
	maps.Copy(all, at("other", other))
	return all
}

// visited returns Kafka's group with the guard member and one more, after a visitor has moved on from the mirrored offsets.
func visited(member guardmember.Member) *Group {
	g := &Group{Exists: true, HasMembers: true, Offsets: both(5, 70)}
	g.members = []guardmember.Member{{ID: "guard", Topics: []string{"own"}}, member}
	return g
}

var mirroredBoth = linkedPartitions{{"own", 0}: {Seen: 5, Sent: 5}, {"other", 0}: {Seen: 7, Sent: 7}}.link("g")

func (g *Group) hideFromOwn(changed ...string) {
	g.hide(mirroredBoth, []string{"own"}, changed, func(id string) bool { return id == "guard" })
}

func TestOnlyAKnownMemberOfOtherTopicsIsAVisitor(t *testing.T) {
	for name, c := range map[string]struct {
		member guardmember.Member
		visits bool
	}{
		"another topic": {guardmember.Member{Topics: []string{"other"}}, true},
		"both topics":   {guardmember.Member{Topics: []string{"other", "own"}}, false},
		"a regex":       {guardmember.Member{Topics: []string{"other"}, HasRegex: true}, false},
		"in a join":     {guardmember.Member{}, false},
	} {
		g := visited(c.member)
		g.hideFromOwn()
		assert.Equal(t, c.visits, !g.HasMembers, name)
		assert.Equal(t, c.visits, upToDate(mirroredBoth, g.Offsets), name)
	}
}

func TestTheMirrorLeavesAVisitorsOffsetsAndTheirBaselineAlone(t *testing.T) {
	present, departed := visited(guardmember.Member{Topics: []string{"other"}}), &Group{Exists: true, Offsets: both(5, 70)}
	present.hideFromOwn()
	departed.hideFromOwn("other")
	for _, onKafka := range []*Group{present, departed} {
		own := &coordinator.LinkedGroup{Name: "g", Exists: true, HasMembers: true, LastCommit: 100, Link: mirroredBoth}
		j := &job{step: plan(own, both(9, 7), onKafka, guarded)}
		require.NotNil(t, j.after, "the mirror has stopped")
		j.commit = both(9, 7) // as a renewal does
		j.spareVisitors(onKafka)
		assert.Equal(t, at("own", 9), j.commit)
		assert.Equal(t, at("other", 70), partitionsOf(j.after).unexplained(both(9, 70)))
	}
}

func TestAVisitorsTransactionHoldsUpNothing(t *testing.T) {
	for topic, want := range map[string]error{"other": nil, "own": kerr.UnstableOffsetCommit} {
		g := visited(guardmember.Member{Topics: []string{"other"}})
		g.Err, g.unstable = kerr.UnstableOffsetCommit, []string{topic}
		g.hideFromOwn()
		assert.Equal(t, want, g.Err)
	}
}
