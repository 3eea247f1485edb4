package migrate

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

// mirroredAt5 returns a group whose offset 5 of t-0 the mirror has written. Its last commit has the time 100.
func mirroredAt5(claim image.Claim, stored Offsets) *coordinator.LinkedGroup {
	own := &coordinator.LinkedGroup{Name: "g", Link: linkedPartitions{{"t", 0}: {Seen: 5, Sent: 5}}.link("g")}
	own.Link.Terms = image.LinkTerms{Claim: claim, CopiedCommit: 100}
	if stored != nil {
		own.Exists, own.LastCommit = true, 100
		own.Offsets = coordinator.MergeOffsets(nil, stored.ByTopic())
	}
	return own
}

func TestAGroupThatIsGoneFromTheDaemon(t *testing.T) {
	for name, c := range map[string]struct {
		claim                      image.Claim
		deleted, removes, restores bool
	}{
		"deleted":                 {image.ClaimFull, true, true, false},
		"deleted under v0.4.0":    {image.ClaimUnstated, true, true, false},
		"a deleted copy":          {image.ClaimNone, true, false, true},
		"deleted after its reset": {image.ClaimCommits, true, false, false},
		"expired":                 {image.ClaimFull, false, false, true},
		"expired under v0.4.0":    {image.ClaimUnstated, false, false, true},
	} {
		own, onKafka := mirroredAt5(c.claim, nil), &Group{Exists: true, Offsets: at("t", 5)}
		own.Link.Deleted = c.deleted
		for range 3 { // later rounds, before anything was written
			require.Equal(t, c.restores, len(toRestore(own, nil, onKafka.Offsets)) > 0, name)
			s := planUnder(authorityOf(home.None, false, termsOf(own).Claim), own, nil, onKafka, unguarded)
			require.Equal(t, c.removes, s.removeGroup, name)
			carryOver(own, nil, s.before)
			own.Link = s.before
		}
	}
}

func TestADeletionThatAnEarlierReleaseDidNotMirrorHolds(t *testing.T) {
	own := mirroredAt5(image.ClaimUnstated, nil)
	own.Link.Mirrored = false
	for range 2 {
		require.Empty(t, toRestore(own, nil, at("t", 5)))
		next := rebased(own, at("t", 5), false)
		carryOver(own, nil, next)
		own.Link = next
	}
}

func TestACopyIsWrittenOnlyAfterACommit(t *testing.T) {
	for _, as := range []standing{unguarded, followed} {
		for _, onKafka := range []*Group{{}, {Exists: true, Offsets: at("t", 5)}} {
			own := mirroredAt5(image.ClaimNone, at("t", 2))
			require.Nil(t, planUnder(authorityOf(home.None, false, termsOf(own).Claim), own, at("t", 2), onKafka, as).commit)
			own.LastCommit++
			require.Equal(t, at("t", 2), planUnder(authorityOf(home.None, false, termsOf(own).Claim), own, at("t", 2), onKafka, as).commit)
		}
	}
}

func TestOnlyOffsetsTooYoungToExpireCountAsDeleted(t *testing.T) {
	now := time.Unix(1e9, 0)
	deleted := func(change func(*coordinator.LinkedGroup)) Offsets {
		own := mirroredAt5(image.ClaimFull, at("t", 5, 7))
		own.Link.Terms.RetainedSince = now.Add(-time.Minute).UnixMilli()
		change(own)
		return deletedAtKafka(own, nil, now, func() time.Duration { return time.Hour })
	}
	require.Equal(t, at("t", 5), deleted(func(*coordinator.LinkedGroup) {}))
	for name, change := range map[string]func(*coordinator.LinkedGroup){
		"old":              func(g *coordinator.LinkedGroup) { g.Link.Terms.RetainedSince = now.Add(-time.Hour).UnixMilli() },
		"of unknown age":   func(g *coordinator.LinkedGroup) { g.Link.Terms.RetainedSince = 0 },
		"running":          func(g *coordinator.LinkedGroup) { g.HasMembers = true },
		"parked":           func(g *coordinator.LinkedGroup) { g.HasParks = true },
		"committed since":  func(g *coordinator.LinkedGroup) { g.Offsets[0].Partitions[0].Offset++ },
		"a failed look":    func(g *coordinator.LinkedGroup) { g.Link.Looked = false },
		"the mirror's own": func(g *coordinator.LinkedGroup) { g.Link.Deleted = true },
	} {
		require.Empty(t, deleted(change), name)
	}
}

func TestKafkasRetentionBeginsAnew(t *testing.T) {
	for name, c := range map[string]struct {
		want            int64
		as              standing
		classic, renews bool
	}{
		"a commit":                           {9, unguarded, false, true},
		"a commit to an empty classic group": {9, unguarded, true, false},
		"a guard member's commit":            {9, guarded, true, true},
		"it leaves a classic group":          {5, handingOver, true, true},
		"it leaves a consumer group":         {5, handingOver, false, false},
	} {
		onKafka := &Group{Exists: true, Offsets: at("t", 5), Guarded: c.as >= guarded, expiresAsGroup: c.classic}
		j := &job{want: at("t", c.want), standing: c.as}
		j.step = plan(mirroredAt5(image.ClaimFull, j.want), j.want, onKafka, c.as)
		j.noteRetention(onKafka, time.Unix(1, 0))
		require.Equal(t, c.renews, cmp.Or(j.after, j.before).Terms.RetainedSince != 0, name)
	}
}

func TestARepeatedLookBeforeADeletionSparesAClientsCommit(t *testing.T) {
	reachesKafka := func(stored, onKafka Offsets) bool {
		own := &coordinator.LinkedGroup{
			Name: "g", Exists: true, LastCommit: 1, Offsets: coordinator.MergeOffsets(nil, stored.ByTopic()),
			Link: linkedPartitions{{"t", 0}: {Seen: 7, Sent: 7}}.link("g"),
		}
		link := rebasedFor(coordinator.ToDelete, own, onKafka, false)
		link.Deleted = link.Mirrored
		return plan(&coordinator.LinkedGroup{Name: "g", Link: link}, nil, &Group{Exists: true, Offsets: onKafka}, unguarded).removeGroup
	}
	require.True(t, reachesKafka(at("t", 7), at("t", 7)), "the mirror's own offset")
	require.False(t, reachesKafka(at("t", 7), at("t", 8)), "the first attempt")
	require.False(t, reachesKafka(at("t", 8), at("t", 8)), "the second attempt")
}
