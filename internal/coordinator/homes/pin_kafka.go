package homes

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator/guardmember"
	"github.com/coordinatord/coordinatord/internal/coordinator/migrate"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/position"
)

// Kafka has only commits. So a secured position goes there as a pin: a commit that its metadata marks, and that the offset -1 ends.

const (
	pinTimeout = 5 * time.Second
	// maxRebalances bounds the search for the generation of a member that no gateway sees.
	maxRebalances = 16
)

func isEager(s home.Spec) bool {
	return !s.Consumer && slices.ContainsFunc(s.Assignors, func(name string) bool { return !consumerproto.IsCooperative(name) })
}

func offsetsOf(ps image.Positions, metadata func(offset int64) string) migrate.Offsets {
	offsets := make(migrate.Offsets)
	for _, p := range ps.List {
		if p.Secured() {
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
	ctx, cancel := context.WithTimeout(ctx, pinTimeout+r.slack(&home.Action{Op: home.PinAtKafka}))
	defer cancel()
	err := r.pinAtKafka(ctx)
	if outcomeOf(err) == home.Denied || errors.Is(err, kerr.OffsetMetadataTooLarge) {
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
	return r.commitAsMember(ctx, nil, func() (migrate.Offsets, error) {
		committed, _, err := r.client().Positions(ctx, r.group, pins.Topics())
		maps.DeleteFunc(pins, func(p migrate.Partition, _ migrate.Offset) bool { _, ok := committed[p]; return ok })
		return pins, err
	})
}

// findPins returns errPending if Kafka's group has pins.
func (r *runner) findPins(ctx context.Context, topics []string) error {
	_, pins, err := r.client().Positions(ctx, r.group, topics)
	if err == nil && len(pins) > 0 {
		return errPending
	}
	return err
}

// endPins removes the pins of Kafka's group. Kafka has no conditional commit, so those of a running group with commits stay, and the error is
// errPending: its next commit could be overwritten, and replaces the pin anyway.
func (r *runner) endPins(ctx context.Context, topics, members []string) error {
	return r.commitAsMember(ctx, members, func() (migrate.Offsets, error) {
		committed, pins, err := r.client().Positions(ctx, r.group, topics)
		if err == nil && len(members) > 0 && len(pins) > 0 && len(committed) > 0 {
			return nil, errPending
		}
		for p, pin := range pins {
			pins[p] = migrate.Offset{At: -1, LeaderEpoch: -1, TopicID: pin.TopicID}
		}
		return pins, err
	})
}

// commitAsMember tries each sender that Kafka may accept. It reads the offsets just before each attempt, since members may commit too.
func (r *runner) commitAsMember(ctx context.Context, members []string, read func() (migrate.Offsets, error)) (err error) {
	for _, sender := range r.senders(ctx, members) {
		var offsets migrate.Offsets
		if offsets, err = read(); err != nil || len(offsets) == 0 {
			return err
		}
		err = r.client().CommitAs(ctx, r.group, sender, offsets)
		if !errors.Is(err, kerr.UnknownMemberID) && !errors.Is(err, kerr.IllegalGeneration) && !errors.Is(err, kerr.StaleMemberEpoch) {
			break
		}
	}
	return err
}

// senders lists the identities that Kafka's group may have, given its members if they are known.
func (r *runner) senders(ctx context.Context, members []string) (senders []guardmember.Identity) {
	if guard, held := r.pool.Identity(r.group); held {
		r.generation = guard.Generation
		return append(senders, guard)
	}
	if len(members) == 0 {
		senders = append(senders, guardmember.Identity{Generation: -1})
	}
	for _, m := range r.cfg.QueryMembers(ctx, []string{r.group})[r.group] {
		if len(members) == 0 || slices.Contains(members, m.ID) {
			senders = append(senders, guardmember.Identity{MemberID: m.ID, Generation: m.Generation})
		}
	}
	for i := int32(0); len(members) > 0 && i <= maxRebalances; i++ { // DescribeGroups does not tell the generation
		senders = append(senders, guardmember.Identity{MemberID: members[0], Generation: r.generation + i})
	}
	return senders
}
