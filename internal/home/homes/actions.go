package homes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

var errPending = errors.New("the daemon's group has not given up its partitions yet")

// unevenError is [event.ReleaseResult.WaitsFor].
type unevenError struct{ error }

// perform carries out an action that was decided on a record.
func (r *runner) perform(ctx context.Context, record home.Record, a *handover.Action) (result handover.Result) {
	if a.Timeout > 0 {
		var done func(handover.Outcome)
		ctx, done = r.limit(ctx, record.Phase, a)
		defer func() { done(result.Outcome) }()
	}
	var err error
	switch a.Op {
	case handover.Wait, handover.Stop:
		select {
		case <-ctx.Done():
		case <-r.wake:
		}
	case handover.Store:
		if a.Record.Phase == home.None {
			r.mirrorDeletion(ctx)
		}
		r.doubtMembers(record.Phase, a.Record.Phase)
		var positions []image.Record
		if positions, err = r.carryPositions(ctx, record, a.Record.Phase); err == nil {
			err = r.store(ctx, r.group, record, a.Record, r.machine.Reason(), positions...)
		}
	case handover.Describe:
		result.Kafka, err = r.describe(ctx)
	case handover.QueryMembers:
		r.orderFirst(ctx, r.group, record, a.First)
		result.Sightings, err = r.querySightings(ctx, r.group)
	case handover.Inspect:
		err = r.inspect(ctx, a.Spec.Topics, &result)
	case handover.Probe:
		err = r.probe(ctx, a)
	case handover.Join:
		err = r.asLeader(ctx, func() error { return r.join(ctx, a) })
	case handover.Resume:
		err = r.pool.Resume(ctx, r.group, r.holdings.withKept(r.kind.guardSpec(a.Spec)))
	case handover.Leave:
		err = r.asLeader(ctx, func() error { return r.pool.Leave(ctx, r.group) })
	case handover.Open:
		_, err = r.release(ctx, event.ReleaseOff)
	case handover.Merge:
		removal := r.loop.RemoveMembers(ctx, r.group, a.Remove)
		result.Departed, err = r.release(ctx, event.ReleaseMerge)
		err = errors.Join(removal, err)
	case handover.Unpark:
		result.Departed, err = r.release(ctx, event.ReleaseRevoke)
	case handover.Close:
		_, err = r.release(ctx, event.ReleaseClose)
	case handover.Abort:
		err = r.asLeader(ctx, func() error { return r.abortSuperseded(ctx, a.Members) })
	case handover.Copy:
		err = r.copyOffsets(ctx, record.Spec)
	case handover.Pin:
		err = r.pin(ctx, record)
	case handover.PinAtKafka:
		err = r.pinAtKafka(ctx)
	case handover.Secure:
		err = r.secure(ctx, a.Spec, a.Members)
	case handover.FindPins:
		err = r.findPins(ctx)
	case handover.EndPins:
		err = r.endServedPins(ctx, record.Spec.Topics, len(a.Members) > 0)
	case handover.Write, handover.Overwrite:
		err = r.write(ctx, a.Op, record.Phase)
	}
	if err != nil {
		result.Outcome, result.Error = outcomeOf(err), r.explainDenial(ctx, record, err).Error()
	}
	return result
}

// slack returns how often the patience for slow brokers is added to the timeout of an action, which takes several round trips.
func slack(a *handover.Action) int {
	const usual = 5
	switch {
	case a.Op == handover.Wait || a.Brief:
		return 0
	case a.Op == handover.Write || a.Op == handover.Overwrite: // it first waits for the mirror's present batch
		return 2 * usual
	}
	return usual
}

func (r *runner) write(ctx context.Context, op handover.Op, phase home.Phase) error {
	switch {
	case r.loop.HasApp(r.group): // no offset of a real partition fits the state of a scaled application
		return nil
	case op == handover.Overwrite:
		return r.mirror.Overwrite(ctx, r.group)
	case phase.HasGuard():
		return r.mirror.Return(ctx, r.group)
	}
	return r.mirror.Sync(ctx, r.group)
}

func outcomeOf(err error) handover.Outcome {
	switch {
	case errors.As(err, new(unevenError)):
		return handover.Uneven
	case errors.Is(err, errPending), errors.Is(err, kerr.UnstableOffsetCommit):
		return handover.Pending
	case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
		return handover.Denied
	case isRefusal(err), errors.Is(err, guardmember.ErrBesideVisitors), errors.Is(err, migrate.ErrVisited):
		return handover.Refused
	case errors.Is(err, guardmember.ErrNotAlone), errors.Is(err, migrate.ErrInUse):
		return handover.InUse
	case errors.Is(err, migrate.ErrBehind):
		return handover.Behind
	case errors.Is(err, guardmember.ErrLost):
		return handover.Lost
	}
	return handover.Failed
}

// asLeader verifies leadership before f, which could remove the guard member of a later leader.
func (r *runner) asLeader(ctx context.Context, f func() error) error {
	if _, err := r.loop.Linked(ctx, []string{r.group}); err != nil {
		return err
	}
	return f()
}

func (r *runner) client() migrate.Client { return migrate.Client{Client: r.cfg.Directory.Client()} }

func (r *runner) describe(ctx context.Context) (handover.Group, error) {
	g, err := r.pool.Describe(ctx, r.group)
	if err != nil || g.State != "Dead" {
		r.closeVisited(&g)
		theirs := r.kafkaGroup(&g)
		theirs.Stays = r.whyNotTaken(r.group, g.ProtocolType)
		return theirs, err
	}
	other := r.client().Read(ctx, r.group)[r.group]
	if other.HasMembers {
		return handover.Group{Members: []handover.Member{{}}, Bound: "it is not a group of plain consumers"}, nil
	}
	return handover.Group{}, other.Err
}

// release also returns [handover.Result.Departed]. The stored members were read first, so a new one cannot pass for departed.
func (r *runner) release(ctx context.Context, step event.ReleaseStep) (departed []string, err error) {
	result, err := r.loop.Release(ctx, r.group, step)
	if err != nil {
		return nil, err
	}
	slices.Sort(result.Members)
	for _, member := range r.own.Members {
		if _, found := slices.BinarySearch(result.Members, member.ID); !found {
			departed = append(departed, member.ID)
		}
	}
	switch {
	case result.WaitsFor != "":
		err = unevenError{errors.New(result.WaitsFor)}
	case step == event.ReleaseMerge && !result.Merged, step == event.ReleaseClose && !result.Final:
		err = errPending
	}
	return departed, err
}

func (r *runner) copyOffsets(ctx context.Context, members home.Spec) error {
	offsets, err := r.mirror.StableOffsets(ctx, r.group, members.Topics)
	if err != nil {
		return err
	}
	if err := r.mirror.DropDeleted(ctx, r.group, offsets); err != nil {
		return err
	}
	if err := r.commit(ctx, offsets); err != nil || len(members.ClientIDs) > 0 {
		return err
	}
	return r.mirror.EndClaim(ctx, r.group) // an empty group may start on Kafka again
}

// mirrorDeletion runs before a record is dropped, which ends the mirroring of a group from Kafka. After an error Kafka keeps its offsets.
func (r *runner) mirrorDeletion(ctx context.Context) {
	if r.Follows(r.group) && !r.loop.Stores(r.group) && !r.loop.HasApp(r.group) {
		if err := r.mirror.Sync(ctx, r.group); err != nil && ctx.Err() == nil {
			r.cfg.Logger.Warn("a group is gone from the daemon, and Kafka may keep its offsets", zap.String("group", r.group), zap.Error(err))
		}
	}
}

// commit stores offsets in the daemon's empty group.
func (r *runner) commit(ctx context.Context, offsets []image.OffsetTopic) error {
	if len(offsets) == 0 {
		return nil
	}
	r.loop.SeeTopics(offsets)
	adoption := image.OffsetAdopt{Group: r.group, CommitTime: time.Now().UnixMilli(), Topics: offsets}
	return r.loop.Replicate(ctx, []image.Record{adoption.Commit()})[0]
}
