package ranges

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/loads"
	"github.com/coordinatord/coordinatord/internal/group/stuck"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
)

// A range group does not poll Kafka. The leader's loop over all cursors takes the lookups that are due, and returns their results
// together. A lookup carries its own context, so it may get no result or a late one.

// ListBacklogs adds the lookups that are due to the effects.
func (g *Group) ListBacklogs() {
	if !g.active || !g.Image.IsRange() {
		return
	}
	maps.DeleteFunc(g.logs, func(key layout.Key, _ *logState) bool { return g.partitionOf(key) == nil && g.starts[key] == nil })
	loads.ForgetDeleted(g.Group)
	workers := g.balancesWorkers()
	measures := workers || g.lanes.Enabled() && len(g.workers) > 1
	overdue := false
	for i, pi := range g.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		l, watched := g.logOf(key), g.lanes.Watcher().Watches(key)
		overdue = overdue || l.truncation != nil && g.Leader.Now >= l.foundAt+resetPatience
		if layout.Outdated(g.Group, pi) || !g.lookupDue(l, watched || pi.HasParks() || workers && loads.Of(g.Group, key).Hot() || measures && loads.FollowsEnd(g.Group, key)) {
			continue
		}
		b := event.Backlog{
			Group: g.Name, Topic: key.Topic, ID: key.ID, Partition: key.Partition,
			AskedAt: g.Leader.Now, CheckRead: watched, WantsIsolation: measures && loads.Of(g.Group, key).Deep(),
		}
		b.WantsPlacement = watched && g.lanes.Watcher().WantsPlacement(key)
		l.offered = true
		g.addEvidence(&b, pi, l)
		if watched && (b.Split || !g.Image.Uncommitted(pi)) {
			b.Ranges = g.lanes.Watcher().CursorsOf(pi)
		}
		if workers || b.Ranges != nil {
			g.askForProfile(&b, pi)
		}
		if !watched && !l.unreadable {
			b.Ranges = stuck.ParkCursors(pi)
		}
		g.Leader.Effects.Lanes.Backlogs = append(slices.Grow(g.Leader.Effects.Lanes.Backlogs, len(g.Image.Ranges.Partitions)-i), b)
	}
	if overdue {
		g.version++
		g.Proceed()
	}
}

// lookupDue reports whether a round has to look at a log. The checks of all groups fall into the same round, to share its requests.
func (g *Group) lookupDue(l *logState, watched bool) bool {
	switch {
	case l.truncation != nil || g.Leader.Now < l.validFrom:
		return false
	case l.wanted || !l.judged:
		return true
	case watched:
		return g.Leader.Now-l.askedAt >= layout.LookupInterval/2 // not in each extra round that another group asks for
	}
	interval := max(g.Leader.Config.LogCheck, kind.RetryDelay)
	return g.Leader.Now/interval > l.askedAt/interval
}

// wantLookup asks for a round now, unless a lookup of the partition is awaited already.
func (g *Group) wantLookup(key layout.Key) {
	if l := g.logOf(key); !l.wanted {
		l.wanted = true
		g.Leader.Effects.Lanes.BacklogsDue = true
	}
}

// BacklogsFound takes results of [Group.ListBacklogs]. It reconciles the group once for all of them, and only if one has news.
func (g *Group) BacklogsFound(results []event.Backlog) {
	if !g.active || !g.Image.IsRange() {
		return
	}
	news := loads.Note(g.Group, results)
	for i := range results {
		news = g.takeResult(&results[i]) || news
	}
	if g.balanceWorkers() {
		g.structure++
		news = true
	}
	if g.lanes.ReviewFacts() || news {
		g.version++
		g.Proceed()
	}
}

func (g *Group) takeResult(b *event.Backlog) (news bool) {
	key := layout.NewKey(b.Topic, b.ID, b.Partition)
	pi := g.partitionOf(key)
	l, watched := g.logs[key], b.CheckRead && g.lanes.Watcher().Watches(key)
	if b.EndOnly || pi == nil || l == nil || l.truncation != nil || b.AskedAt < max(l.validFrom, l.askedAt) {
		return false
	}
	if watched {
		news = g.lanes.Watcher().TakeAccess(b)
	}
	if b.Code != image.None {
		l.failedAt = g.Leader.Now
		l.unreadable = l.unreadable || b.Code == image.TopicAuthorizationFailed
		return news || l.wanted // which stays set, so that the lookup is repeated no sooner than in the next round
	}
	if b.Split != (pi.Lanes != nil) {
		return news // it has the wrong evidence
	}
	news = news || l.wanted || !l.judged || l.start != b.Start || l.end != b.End.Offset || l.epoch != b.End.LeaderEpoch
	l.wanted = false
	formerEnd := l.end
	l.askedAt, l.foundAt = b.AskedAt, g.Leader.Now
	l.start, l.startAt = b.Start, g.Leader.Now
	l.end, l.epoch = b.End.Offset, b.End.LeaderEpoch
	if g.takeVerdicts(key, l, b) {
		return true
	}
	g.takeOvershoot(key, pi, b, formerEnd)
	if watched {
		news = g.lanes.Watcher().Take(pi, b) || news
	}
	if !g.Image.Uncommitted(pi) {
		g.followParks(key, pi, b)
		g.passLogStart(key, pi, b.Start)
	}
	return news || len(g.logChanges) > 0
}

// askForProfile has a partition sampled while any piece of it is late.
func (g *Group) askForProfile(b *event.Backlog, pi *image.PartitionImage) {
	key := layout.KeyOf(pi)
	b.WantsProfile = loads.Of(g.Group, key).Behind()
	for _, r := range b.Ranges {
		delay, known := g.lanes.Watcher().Lateness(key, r.Range)
		b.WantsProfile = b.WantsProfile || known && delay > balance.OnTime && !pi.IsParked(r.Range)
	}
	b.WantsProfile = loads.FollowsEnd(g.Group, key) && b.WantsProfile
	b.ProfileFrom = pi.UnparkedFrontier().LowWatermark().Offset
}
