package homes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	kafkapins "github.com/coordinatord/coordinatord/internal/kafka/pins"
	"github.com/coordinatord/coordinatord/internal/position"
)

// Kafka has only commits. So a secured position goes there as a pin: a commit that its metadata marks, and that the offset -1 ends.

const pinTimeout = 5 * time.Second

func offsetsOf(ps image.Positions, metadata func(offset int64) string) migrate.Offsets {
	offsets := make(migrate.Offsets)
	for _, p := range ps.List {
		if p.Given() {
			offsets[migrate.Partition{Topic: p.Topic, Number: p.Partition}] = migrate.Offset{At: p.Resume, LeaderEpoch: -1, TopicID: p.ID, Metadata: metadata(p.Resume)}
		}
	}
	return offsets
}

// pinForReturn is the last step of a hand-over that ends on Kafka. Without the guard member, Kafka's members may have begun already.
func (r *runner) pinForReturn(ctx context.Context, record home.Record) error {
	if !record.Phase.Revokes() || !r.pool.Status(r.group).Held {
		return nil
	}
	ctx, cancel := r.cfg.Directory.WithPatience(ctx, pinTimeout, slack(&handover.Action{Op: handover.PinAtKafka}))
	defer cancel()
	err := r.pinAtKafka(ctx)
	if outcomeOf(err) == handover.Denied || errors.Is(err, kerr.OffsetMetadataTooLarge) {
		r.cfg.Logger.Warn("Kafka refuses the positions of partitions without a commit; they start by auto.offset.reset", zap.String("group", r.group), zap.Error(err))
		return nil
	}
	return err
}

// pinAtKafka gives Kafka the secured positions of the partitions that have no commit there.
func (r *runner) pinAtKafka(ctx context.Context) error {
	ps, _ := r.positions()
	pins := offsetsOf(ps, position.Metadata)
	if len(pins) == 0 {
		return nil
	}
	return r.commitAsMember(ctx, func() (migrate.Offsets, error) {
		committed, _, err := r.mirror.Urgent(r.client()).Positions(ctx, r.group, pins.Topics())
		maps.DeleteFunc(pins, func(p migrate.Partition, _ migrate.Offset) bool { _, ok := committed[p]; return ok })
		return pins, err
	})
}

// findPins returns errPending if Kafka's group has pins.
func (r *runner) findPins(ctx context.Context) error {
	pins, err := kafkapins.List(ctx, r.client().Client, r.group)
	if err == nil && len(pins) > 0 {
		return errPending
	}
	return err
}

// endServedPins carries out [handover.EndPins]. A topic that the daemon may not describe has no pin, and must not keep those of the others.
func (r *runner) endServedPins(ctx context.Context, topics []string, inUse bool) error {
	topics, err := r.cfg.Directory.RefreshAllowed(ctx, topics)
	switch {
	case err != nil:
		return err
	case inUse:
		return r.endPinsInUse(ctx, topics)
	}
	return r.endPins(ctx, topics)
}

// endPins removes the pins of a group that is empty on Kafka, or that the guard member holds. Kafka refuses that once a member has joined.
func (r *runner) endPins(ctx context.Context, topics []string) error {
	_, pins, err := r.mirror.Urgent(r.client()).Positions(ctx, r.group, topics)
	if err != nil || len(pins) == 0 {
		return err
	}
	for p, pin := range pins {
		pins[p] = migrate.Offset{At: -1, LeaderEpoch: -1, TopicID: pin.TopicID}
	}
	if guard, held := r.pool.Identity(r.group); held {
		return r.mirror.Urgent(r.client()).CommitAs(ctx, r.group, guard, pins)
	}
	partitions := make(kadm.TopicsSet)
	for p := range pins {
		partitions.Add(p.Topic, p.Number)
	}
	// A deletion needs another ACL, but leaves no entry that could confuse tools.
	if deleted, err := kadm.NewClient(r.client().Client).DeleteOffsets(ctx, r.group, partitions); cmp.Or(err, deleted.Error()) == nil {
		return nil
	}
	return r.client().Commit(ctx, r.group, pins)
}

// endPinsInUse is endPins for a running group. If that has commits, its next ones will replace the pins, and the error is errPending.
func (r *runner) endPinsInUse(ctx context.Context, topics []string) error {
	if err := r.findPins(ctx); !errors.Is(err, errPending) {
		return err
	}
	committed, _, err := r.client().Positions(ctx, r.group, topics)
	if err != nil || len(committed) > 0 {
		return cmp.Or(err, errPending)
	}
	err = kafkapins.End(ctx, r.client().Client, r.group)
	if err != nil && !errors.Is(err, kafkapins.ErrCommitted) && !r.pinsReported {
		r.pinsReported = true
		r.cfg.Logger.Warn("cannot end the pins of a running group yet; until then its rebalances on Kafka repeat records",
			zap.String("group", r.group), zap.String("transactional_id", kafkapins.TransactionalID(r.group)), zap.Error(err))
	}
	return err
}

// commitAsMember tries each sender that Kafka may accept. It reads the offsets just before each attempt, since members may commit too.
func (r *runner) commitAsMember(ctx context.Context, read func() (migrate.Offsets, error)) (err error) {
	for _, sender := range r.senders(ctx) {
		var offsets migrate.Offsets
		if offsets, err = read(); err != nil || len(offsets) == 0 {
			return err
		}
		err = r.mirror.Urgent(r.client()).CommitAs(ctx, r.group, sender, offsets)
		if !errors.Is(err, kerr.UnknownMemberID) && !errors.Is(err, kerr.IllegalGeneration) && !errors.Is(err, kerr.StaleMemberEpoch) {
			break
		}
	}
	return err
}

// senders lists the identities that Kafka's group may have.
func (r *runner) senders(ctx context.Context) []guardmember.Identity {
	if guard, held := r.pool.Identity(r.group); held {
		return []guardmember.Identity{guard}
	}
	senders := []guardmember.Identity{{Generation: -1}}
	for _, m := range r.cfg.QueryMembers(ctx, []string{r.group})[r.group] {
		senders = append(senders, guardmember.Identity{MemberID: m.ID, Generation: m.Generation})
	}
	return senders
}
