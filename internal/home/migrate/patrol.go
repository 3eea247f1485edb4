package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// patrolRounds is the number of the mirror's intervals between two patrols, and maxPatrolInterval bounds that time.
const (
	patrolRounds      = 10
	maxPatrolInterval = 10 * time.Second
)

// Patrol looks at Kafka's side of the running groups until ctx ends. It finds members on both sides. It also moves the baseline past
// commits that Kafka accepted only because it takes the group for empty: they must not replace the group's progress at its next start.
// Groups without a baseline get their first.
func (b *Bridge) Patrol(ctx context.Context) {
	denied := make(map[string]bool) // asked less often: each denial is a line in a broker's log
	for rounds := 1; ctx.Err() == nil; rounds++ {
		due, stop := b.cfg.Clock.NewTimer(min(patrolRounds*b.cfg.Interval, maxPatrolInterval))
		select {
		case <-due:
			b.patrol(ctx, denied)
		case <-ctx.Done():
		}
		stop()
		if rounds%sweepRounds == 0 {
			clear(denied)
		}
	}
}

func (b *Bridge) patrol(ctx context.Context, denied map[string]bool) {
	var names []string
	if b.cfg.Adopts() {
		names, _ = b.loop.Select(func(g coordinator.Standing) bool { // none on a follower
			_, guarded := b.guardOf(g.Name)
			return !guarded && !denied[g.Name] && (g.HasMembers || !hasBaseline(g.Link))
		})
	}
	both := make(map[string]bool)
	var marked []string
	for names := range slices.Chunk(names, batchGroups) {
		marked = append(marked, b.patrolBatch(ctx, names, true, both, denied)...)
	}
	b.awaitHeartbeats(ctx, marked)
	for names := range slices.Chunk(marked, batchGroups) {
		b.patrolBatch(ctx, names, false, both, denied)
	}
	before := *b.bothSides.Swap(&both)
	for name := range both {
		if !before[name] {
			b.warnings.Warn("the group has members on the daemon and on Kafka, which consume the same records", zap.String("group", name))
		}
	}
	b.pace.prune(b.cfg.Clock.Now())
	b.metrics.bothSides.Set(float64(len(both)))
	b.metrics.waiting.Set(float64(len(b.Waiting())))
}

// patrolBatch looks at some groups. With mark, it marks those that may have moved to Kafka as unheard, and returns them.
func (b *Bridge) patrolBatch(ctx context.Context, names []string, mark bool, both, denied map[string]bool) (marked []string) {
	before, err := b.loop.Standings(names)
	if err != nil {
		return nil
	}
	limited, cancel := b.cfg.Directory.WithPatience(ctx, kafkaTimeout, phasePatience)
	defer cancel()
	onKafka := b.reading(b.client(), false, before...).read(limited, names)
	after, err := b.loop.Standings(names)
	if err != nil {
		return nil
	}
	var outdated []string
	standings := make(map[string]coordinator.Standing)
	for i, g := range after {
		theirs := onKafka[g.Name]
		b.hideVisitors(g, theirs, nil, true)
		ran := before[i].HasMembers && g.HasMembers && !b.loop.Unheard(g.Name)
		if ran && mark && b.mayHaveMoved(g, theirs) {
			b.loop.MarkUnheard(g.Name)
			marked = append(marked, g.Name)
			continue
		}
		if ran && (theirs.HasMembers && !theirs.Guarded || unavailable(theirs.Err) && b.OnBothSides(g.Name)) {
			both[g.Name] = true
		}
		switch {
		case errors.Is(theirs.Err, kerr.GroupAuthorizationFailed):
			denied[g.Name] = true
		case theirs.Err != nil || theirs.Guarded || g.Link != before[i].Link || upToDate(g.Link, theirs.Offsets):
		case b.inDoubt(g): // the daemons may have been away, and its members gone
		case ran || !hasBaseline(g.Link):
			outdated = append(outdated, g.Name)
			standings[g.Name] = g
		}
	}
	if outdated == nil {
		return marked
	}
	groups, _ := b.loop.Linked(ctx, outdated) // after any error, the next patrol tries again
	var links []image.Record
	for i := range groups {
		switch g, theirs := standings[outdated[i]], onKafka[outdated[i]]; {
		case groups[i].Link != g.Link, g.HasMembers && b.mayBeRestored(limited, &groups[i], theirs.Offsets):
		case theirs.HasMembers && !g.HasMembers:
			links = append(links, runningOnKafka(&groups[i], theirs.Offsets))
		default:
			next, covered := rebased(&groups[i], theirs.Offsets, false), b.covered(&groups[i])
			carryOver(&groups[i], covered, next)
			links = append(links, next)
		}
	}
	b.loop.Replicate(ctx, links)
	return marked
}

// OnBothSides reports whether the last patrol found a running group with members on Kafka too.
func (b *Bridge) OnBothSides(group string) bool { return (*b.bothSides.Load())[group] }

// Waiting returns the groups whose joins or commits this daemon refuses at present, with the reasons.
func (b *Bridge) Waiting() map[string]error {
	waiting := b.pace.waiting(b.cfg.Clock.Now())
	maps.DeleteFunc(waiting, func(group string, _ error) bool { return b.cfg.AtKafka(group) })
	return waiting
}

// WaitsFor returns one entry of [Bridge.Waiting], or nil.
func (b *Bridge) WaitsFor(group string) error {
	if b.cfg.AtKafka(group) { // it has returned since, and its requests pass through
		return nil
	}
	return b.pace.waitsFor(b.cfg.Clock.Now(), group)
}
