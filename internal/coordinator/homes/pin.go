package homes

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator/guardmember"
	"github.com/coordinatord/coordinatord/internal/coordinator/migrate"
	"github.com/coordinatord/coordinatord/internal/home"
)

func (r *runner) pin(ctx context.Context, record home.Record) error {
	linked, err := r.loop.Linked(ctx, []string{r.group})
	if err != nil {
		return err
	}
	committed := make(map[migrate.Partition]bool)
	for _, t := range linked[0].Offsets {
		for _, p := range t.Partitions {
			committed[migrate.Partition{Topic: t.Topic, Number: p.Partition}] = p.Offset >= 0
		}
	}
	starts, err := r.cfg.Starts(ctx, r.group, record, committed)
	if err != nil {
		return err
	}
	return r.commit(ctx, starts.ByTopic())
}

// pinAtKafka commits as one of the group's members, since Kafka accepts no other sender.
func (r *runner) pinAtKafka(ctx context.Context, record home.Record) error {
	committed, err := r.client().Committed(ctx, r.group, record.Spec.Topics)
	if err != nil {
		return err
	}
	starts, err := r.cfg.Starts(ctx, r.group, record, committed)
	if err != nil || len(starts) == 0 {
		return err
	}
	senders := r.senders(ctx)
	// A slow member may have committed meanwhile.
	if committed, err = r.client().Committed(ctx, r.group, starts.Topics()); err != nil {
		return err
	}
	for p := range committed {
		delete(starts, p)
	}
	for _, sender := range senders {
		err = r.client().CommitAs(ctx, r.group, sender, starts)
		if !errors.Is(err, kerr.UnknownMemberID) && !errors.Is(err, kerr.IllegalGeneration) && !errors.Is(err, kerr.StaleMemberEpoch) {
			break
		}
	}
	return err
}

// senders lists the members that Kafka's group may have.
func (r *runner) senders(ctx context.Context) (senders []guardmember.Identity) {
	if guard, held := r.pool.Identity(r.group); held {
		return append(senders, guard)
	}
	for _, m := range r.cfg.QueryMembers(ctx, []string{r.group})[r.group] {
		senders = append(senders, guardmember.Identity{MemberID: m.ID, Generation: m.Generation})
	}
	return append(senders, guardmember.Identity{Generation: -1}) // a failed join has removed them all
}
