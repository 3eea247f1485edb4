package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// An offset that Kafka has lost is deleted on the daemon too, if it was too young to expire there. Kafka reports no times, so the link
// keeps a bound.

// missing returns those of the offsets that Kafka has had and no longer has.
func (all linkedPartitions) missing(onKafka Offsets) Offsets {
	gone := make(Offsets)
	for p, l := range all {
		if _, present := onKafka[p]; !present && l.Seen >= 0 {
			gone[p] = Offset{At: l.Seen}
		}
	}
	return gone
}

// noteRetention records in a step's links that Kafka's retention begins anew. now precedes the read of onKafka.
func (j *job) noteRetention(onKafka *Group, now time.Time) {
	switch {
	case j.commit != nil && len(j.commit) == len(j.want) && (j.standing >= guarded || !onKafka.expiresAsGroup):
		j.after.Terms.RetainedSince = now.UnixMilli()
	case j.standing >= handingOver && onKafka.Guarded && onKafka.expiresAsGroup:
		cmp.Or(j.after, j.before).Terms.RetainedSince = now.UnixMilli()
	}
}

// noteConfirmed sets [image.LinkTerms.Confirmed] in a step's links. now precedes the read of Kafka's group. A commit that repeats an offset
// is worth a record only in a group without members, since Kafka refuses to delete any other.
func (j *job) noteConfirmed(now time.Time) {
	if j.before == nil || !j.before.Mirrored {
		return
	}
	if j.commit == nil && sameLink(j.Link, j.before) && (j.HasMembers || j.LastCommit <= j.before.Terms.Confirmed) {
		return
	}
	confirm(j.before, now)
	confirm(j.after, now)
}

// confirm sets [image.LinkTerms.Confirmed] in a link, which may be nil.
func confirm(l *image.Link, now time.Time) {
	if l != nil && l.Terms.Claim != image.ClaimNone {
		l.Terms.Confirmed = now.UnixMilli()
	}
}

// deletedAtKafka returns the offsets of an empty group that a client has deleted on Kafka. It calls retention only if any are missing.
func deletedAtKafka(own *coordinator.LinkedGroup, onKafka Offsets, now time.Time, retention func() time.Duration) Offsets {
	l := own.Link
	if !hasBaseline(l) || l.Deleted || l.Terms.RetainedSince == 0 || own.HasMembers || own.HasParks {
		return nil
	}
	gone := partitionsOf(l).deleted(ownOffsets(own), onKafka)
	if len(gone) == 0 || now.Sub(time.UnixMilli(l.Terms.RetainedSince)) >= retention()/10*9 { // the rest allows for the clocks
		return nil
	}
	return gone
}

// confirmedDeletion returns the offsets of deletedAtKafka, once Kafka has confirmed that it lacks them.
func (b *Bridge) confirmedDeletion(ctx context.Context, own *coordinator.LinkedGroup, onKafka *Group) (Offsets, error) {
	gone := deletedAtKafka(own, onKafka.Offsets, b.cfg.Clock.Now(), func() time.Duration {
		retention, _ := b.retentionAt(ctx, onKafka.broker)
		return retention
	})
	if len(gone) == 0 || onKafka.broker == noBroker {
		return nil, nil
	}
	if confirmed, err := b.kafkaLacks(ctx, onKafka.broker, own.Name, gone.partitionSets()); !confirmed {
		return nil, err
	}
	if b.authority(own) == unknownAuthority {
		return nil, errUnknownAuthority
	}
	return gone, nil
}

// lockAndFollowDeletion is followDeletion for a look. It fails with errLinkChanged if the mirror has written the offsets again meanwhile.
func (b *Bridge) lockAndFollowDeletion(ctx context.Context, own *coordinator.LinkedGroup, gone Offsets) error {
	if !b.locks.lock(own.Name, ctx.Done()) {
		return ctx.Err()
	}
	defer b.locks.unlock(own.Name)
	present, err := b.linked(ctx, own.Name)
	if err != nil {
		return err
	}
	if present.Link != own.Link {
		return errLinkChanged
	}
	return b.followDeletion(ctx, own, gone)
}

// followDeletion deletes the offsets of confirmedDeletion, which outdates own. The caller holds the group's lock, because a stale link does
// not keep the deletion from applying. The group would then take the mirror's write back from Kafka, without the progress of its lanes.
func (b *Bridge) followDeletion(ctx context.Context, own *coordinator.LinkedGroup, gone Offsets) error {
	// As an expiry, the record is not mirrored, and spares the commits that may have followed the deletion, even if they repeat the offset.
	terms := own.Link.Terms
	before := min(own.LastCommit, max(terms.Confirmed, terms.CopiedCommit, terms.RetainedSince))
	deletion := &image.OffsetDelete{Group: own.Name, Topics: gone.partitionSets(), Expired: true, Before: before}
	linked, next := partitionsOf(own.Link), successor(own.Name, own.Link)
	for p := range gone {
		delete(linked, p)
	}
	next.Topics = linked.link(own.Name).Topics
	if err := errors.Join(b.loop.Replicate(ctx, []image.Record{deletion, next})...); err != nil {
		return fmt.Errorf("%w: %w", errLinkChanged, err)
	}
	b.cfg.Logger.Info("offsets that were deleted on Kafka are deleted on the daemon too", zap.String("group", own.Name), zap.Int("partitions", len(gone)))
	return nil
}

// kafkaLacks asks for offsets by name: a request for all silently omits the topics that the daemon's user may not describe.
func (b *Bridge) kafkaLacks(ctx context.Context, broker int32, group string, topics []image.PartitionSet) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Directory.Patience(kafka.RequestTimeout))
	defer cancel()
	req := &kmsg.OffsetFetchRequest{Group: group, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
		req.Groups[0].Topics = append(req.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	fetched, found := pipeline(ctx, b.client().Broker(int(broker)), fetchByName{req})[0], make(Offsets)
	err := cmp.Or(fetched.err, errGroupOmitted)
	if g := offsetsByGroup(fetched, group)[group]; g != nil {
		err = found.add(g)
	}
	if unavailable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return false, fmt.Errorf("cannot confirm a deletion on Kafka: %w", err)
	}
	return err == nil && len(found) == 0, nil
}

// warnOfKept reports the offsets that a group keeps although Kafka has lost them.
func (b *Bridge) warnOfKept(own *coordinator.LinkedGroup, covered, onKafka Offsets) {
	kept := partitionsOf(own.Link).missing(onKafka)
	maps.DeleteFunc(kept, func(p Partition, _ Offset) bool {
		_, has := covered[p]
		return !has
	})
	if len(kept) > 0 {
		b.cfg.Logger.Warn("offsets have expired or were deleted on Kafka, and the group keeps the daemon's: to start it anew, delete it at the daemon's address",
			zap.String("group", own.Name), zap.Int("partitions", len(kept)))
	}
}

func (o Offsets) partitionSets() (sets []image.PartitionSet) {
	for _, p := range o.Sorted() {
		if len(sets) == 0 || sets[len(sets)-1].Topic != p.Topic {
			sets = append(sets, image.PartitionSet{Topic: p.Topic})
		}
		t := &sets[len(sets)-1]
		t.Partitions = append(t.Partitions, p.Number)
	}
	return sets
}
