package homes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// A group that crashes on a record is never stable, and may have no commit. This file makes it fit for the park of a key.

// urgeTime is how long one call of [Driver.Take] counts. The operator's command repeats it, and parks the key as soon as it succeeds.
const urgeTime = 5 * time.Second

// maxFirstBatch is how many offsets from the log start a record may be, to count as part of the first batch of a stopped group.
const maxFirstBatch = 1000

var (
	// ErrNotYet wraps the reason of a call that is worth repeating.
	ErrNotYet = errors.New("the group is not ready")
	// ErrNoGroup means that neither side has the group.
	ErrNoGroup = errors.New("there is no such group")
	// ErrNoMembers means that the group's consumers are no members, and so would get a parked key all the same.
	ErrNoMembers = errors.New("its consumers assign partitions themselves, so the daemon cannot keep a key from them; " +
		"move them past the record with coordinatord groups reset-offsets")
)

// Take makes the daemon the home of a group now. It adopts a stopped group, and takes a running one over although it is not stable.
func (d *Driver) Take(ctx context.Context, group string) error {
	if !d.leads.Load() {
		return coordinator.ErrNotLeading
	}
	if missing := d.MissingACL(ctx, group); missing != "" {
		return errors.New(missing.Reason())
	}
	if !d.atKafka(group) && !d.loop.Stores(group) {
		if err := d.adopt(ctx, group); !errors.Is(err, coordinator.ErrOnKafka) {
			return err
		}
	}
	if !d.atKafka(group) {
		return nil
	}
	d.setUrge(group, time.Now().Add(urgeTime))
	return fmt.Errorf("%w: it runs on Kafka: %s", ErrNotYet, cmp.Or(d.published(group).reason, "the takeover begins"))
}

func (d *Driver) adopt(ctx context.Context, group string) error {
	if !d.cfg.Enabled() {
		return ErrNoGroup
	}
	switch g, err := d.pool.Describe(ctx, group); {
	case err == nil && g.State == "Dead":
		return ErrNoGroup
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNotYet, err)
	case g.ProtocolType == "":
		return ErrNoMembers
	}
	if _, err := d.mirror.Look(ctx, []string{group}, coordinator.ToJoin, nil); err != nil {
		return fmt.Errorf("%w: %w", ErrNotYet, err)
	}
	return nil
}

// Parked lets the members of a group start that [Driver.Take] has held.
func (d *Driver) Parked(group string) { d.setUrge(group, time.Time{}) }

func (d *Driver) setUrge(group string, until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.runners[group]; r != nil {
		if !r.state.urged() {
			await.Signal(r.wake)
		}
		r.state.urgedUntil = until
	}
}

func (p published) urged() bool { return time.Now().Before(p.urgedUntil) }

// awaitPark holds a join between a takeover and its park. The member would crash once more, and stay for another session.
func (d *Driver) awaitPark(ctx context.Context, group string) {
	for d.loop.Home(group).Phase != home.None && !d.atKafka(group) && d.published(group).urged() {
		if !await.Sleep(ctx, guardPoll) {
			return
		}
	}
}

// CommitStart gives a partition without a commit the earliest position that its members could have had, and at most limit.
func (d *Driver) CommitStart(ctx context.Context, group string, p migrate.Partition, limit int64) error {
	start, err := d.startOf(ctx, group, p, limit)
	if err != nil {
		return err
	}
	start.Resume = min(start.Resume, limit)
	return d.commitFirst(ctx, group, start)
}

// startOf prefers a stored position to the gateways' memory of fetches.
func (d *Driver) startOf(ctx context.Context, group string, p migrate.Partition, limit int64) (image.Position, error) {
	q := StartQuery{Group: group, Spec: d.loop.Home(group).Spec, Within: arrivalTime}
	var stored image.Positions
	var running bool
	d.loop.ReadImage(func(st *image.State) {
		im := st.Group(group)
		if im == nil {
			return
		}
		stored = im.Positions.Clone()
		running = len(im.Members) > 0
		if running {
			q.Spec, q.Within = d.ownGroup(im).Spec, time.Since(time.UnixMilli(im.StateTime))
		}
	})
	q.Spec.Topics = []string{p.Topic}
	found := func(s Start) bool { return s.Partition == p && s.LogStart >= 0 }
	starts, err := d.cfg.Starts(ctx, q)
	if err == nil && !slices.ContainsFunc(starts, found) { // all fetches may be those of namesakes
		q.Spec.ClientIDs = nil
		starts, err = d.cfg.Starts(ctx, q)
	}
	if err != nil {
		return image.Position{}, fmt.Errorf("%w: %w", ErrNotYet, err)
	}
	i := slices.IndexFunc(starts, found)
	if i < 0 {
		return image.Position{}, fmt.Errorf("cannot look up the log start offset of %s-%d", p.Topic, p.Number)
	}
	s := &starts[i]
	if known := stored.Find(s.Topic, s.TopicID, s.Number); known != nil {
		s.Start, s.Exact = known.Start, known.Exact
	}
	if running && s.Start < 0 { // they may have begun at the log end
		return image.Position{}, fmt.Errorf("%w: %s-%d has no commit, and the daemon has not seen where its member began; "+
			"stop the members, and set an offset (coordinatord groups reset-offsets)", ErrNotYet, p.Topic, p.Number)
	}
	if history := min(limit, s.LogEnd) - s.LogStart; s.Start < 0 && history > maxFirstBatch {
		return image.Position{}, fmt.Errorf("%s-%d has no commit, and beginning at the log start could deliver %d offsets that the group was never to read; "+
			"set an offset first (coordinatord groups reset-offsets)", p.Topic, p.Number, history)
	}
	start, _ := s.secured() // a park cannot wait for the end of a doubt
	return start, nil
}
