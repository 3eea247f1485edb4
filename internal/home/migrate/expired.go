package migrate

import (
	"context"
	"maps"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// An offset that Kafka has and the daemon lacks is taken again, unless the link says that the group is meant to be without it.

// folded returns a group's offsets by real partition, without regard to log starts. views are those of which it has offsets.
func folded(own *coordinator.LinkedGroup, views []*view.View) Offsets {
	offsets := ownOffsets(own)
	for _, v := range views {
		offsets.Fold(v, make([]int64, v.RealPartitions()))
	}
	return offsets
}

// covered returns the real partitions in which a group has an offset, of a topic or of a view.
func (b *Bridge) covered(own *coordinator.LinkedGroup) Offsets {
	offsets := folded(own, b.viewsOf(own))
	b.noteTopics(offsets)
	return offsets
}

// expiredHere returns the linked partitions whose offsets have expired on the daemon, or have gone with a mere copy.
func expiredHere(own *coordinator.LinkedGroup, covered Offsets) linkedPartitions {
	old, linked := own.Link, partitionsOf(own.Link)
	switch {
	case old == nil, isCopy(own) && !own.Exists:
		return linked
	case old.Deleted, old.Terms.Claim == image.ClaimUnstated && !old.Mirrored: // the latter is the trace of a deletion in v0.4.0
		return nil
	}
	maps.DeleteFunc(linked, func(p Partition, l image.LinkedPartition) bool {
		_, has := covered[p]
		return has || l.Sent == image.SentIgnored
	})
	return linked
}

// toRestore returns those of Kafka's offsets that fill the gaps of expiredHere.
func toRestore(own *coordinator.LinkedGroup, covered, onKafka Offsets) Offsets {
	restore, expired := make(Offsets), expiredHere(own, covered)
	for p, o := range onKafka {
		if _, ok := expired[p]; ok || isCopy(own) && !own.Exists {
			restore[p] = o
		}
	}
	return restore
}

// restorable is toRestore without offsets that Kafka has only because the mirror has renewed them along with the group's others. Those of
// a topic that the group no longer reads would otherwise pass back and forth for ever.
func (b *Bridge) restorable(ctx context.Context, own *coordinator.LinkedGroup, covered Offsets, onKafka *Group) Offsets {
	restore := toRestore(own, covered, onKafka.Offsets)
	if len(restore) > 0 && len(covered) > 0 && !isCopy(own) {
		if theirs, known := b.retentionAt(ctx, onKafka.broker); known && theirs <= b.cfg.Retention() {
			clear(restore)
		}
	}
	return restore
}

// carryOver completes the next link of a group, which may be nil. It sets the terms, and marks the offsets that the group lacks for
// another reason than expiry.
func carryOver(own *coordinator.LinkedGroup, covered Offsets, next *image.Link) {
	if next == nil || next.Drop {
		return
	}
	next.Terms = termsOf(own)
	if begunByStranger(own.Link, covered, next) {
		next.Terms.RetainedSince = 0 // the group counts as never mirrored, also for later leaders, until a write succeeds
	}
	next.Deleted = next.Deleted && deletesAtKafka(own.Link)
	if next.Deleted { // the mirror has yet to find its own offsets
		return
	}
	linked, expired := partitionsOf(next), expiredHere(own, covered)
	for p, l := range linked {
		_, has := covered[p]
		_, restorable := expired[p]
		switch {
		case !has && !restorable:
			l.Sent = image.SentIgnored
		case l.Sent == image.SentIgnored:
			l.Sent = -1
		}
		linked[p] = l
	}
	next.Topics = linked.link(own.Name).Topics
}
