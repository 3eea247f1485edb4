package homes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/position"
)

// A hand-over revokes all partitions, and so follows the rule of package position. A takeover can wait, and a return cannot.

// arrivalTime is how long positions are kept for members that have yet to join the daemon's group.
const arrivalTime = time.Minute

// StartQuery asks where the members of a group began in the partitions without a commit.
type StartQuery struct {
	Spec      home.Spec
	Committed migrate.Offsets
	// Within is the time in which the members got their partitions. Unseen says that some got them earlier.
	Within time.Duration
	Unseen bool
	// HadPins says that members may have begun at the pins of an earlier hand-over.
	HadPins bool
	Group   string
	// Revoking is the age of the revocation, which is complete; 0: it has not begun.
	Revoking time.Duration
}

// Start answers a [StartQuery] for one partition.
type Start struct {
	migrate.Partition
	TopicID image.TopicID
	position.Evidence
	Unread bool // no member has fetched it
	ReadOn bool // a reader has fetched records of it
}

func (s *Start) secured() (image.Position, position.Doubt) {
	offset, doubt := s.Earliest()
	return image.Position{
		Topic: s.Topic, ID: s.TopicID, Partition: s.Number, Resume: offset, FromStart: s.FromStart,
		Start: max(s.Start, offset), Exact: s.Exact || doubt == "", Since: time.Now().Add(-s.Age).UnixMilli(),
	}, doubt
}

// needsNone reports whether no member has a position to lose, while the log start could replay the topic's history.
func (s *Start) needsNone() bool {
	_, doubt := s.Earliest()
	return s.Unread && doubt != ""
}

// secure stores the positions of the members of Kafka's group before they revoke, or returns why the takeover has to wait.
func (r *runner) secure(ctx context.Context, spec home.Spec, members []string) error {
	committed, pins, err := r.client().Positions(ctx, r.group, spec.Topics)
	if err != nil {
		return err
	}
	q := StartQuery{Group: r.group, Spec: spec, Committed: committed, HadPins: len(r.loop.Home(r.group).Spec.Topics) > 0}
	q.Within, q.Unseen = r.longestStay(ctx, members)
	starts, err := r.cfg.Starts(ctx, q)
	if err != nil || len(starts) == 0 {
		return err
	}
	ps := image.Positions{Awaited: int32(len(members))}
	for _, s := range starts {
		if pin, ok := pins[s.Partition]; ok {
			s.Start, s.Exact = pin.At, true
			s.FromStart, s.Unread = false, false
		}
		p, doubt := s.secured()
		if doubt != "" && (s.LogStart < 0 || !r.published(r.group).urged()) { // a park cannot wait
			return errors.New("the takeover " + doubt.Reason(s.Topic, s.Number))
		}
		if !s.needsNone() { // a member may crash before it has fetched all its partitions
			ps.Put(p)
		}
	}
	return r.storePositions(ctx, ps)
}

// longestStay returns for how long members of Kafka's group may have had partitions, and whether the gateways have missed a join.
func (r *runner) longestStay(ctx context.Context, members []string) (longest time.Duration, unseen bool) {
	joined := make(map[string]time.Duration)
	for _, m := range r.cfg.QueryMembers(ctx, []string{r.group})[r.group] {
		joined[m.ID] = m.Joined
	}
	for _, id := range members {
		longest = max(longest, cmp.Or(joined[id], time.Since(time.UnixMilli(r.loop.Home(r.group).Since))))
		unseen = unseen || joined[id] == 0
	}
	return longest, unseen
}

// positions returns a copy of those of the daemon's group, and the number of its members.
func (r *runner) positions() (ps image.Positions, members int) {
	r.loop.ReadImage(func(st *image.State) {
		if im := st.Group(r.group); im != nil {
			ps, members = im.Positions.Clone(), len(im.Members)
		}
	})
	return ps, members
}

func (r *runner) positionRecord(ps image.Positions) image.Record {
	ps.Until = time.Now().Add(arrivalTime).UnixMilli()
	return &image.PositionUpdate{Group: r.group, HandOver: true, Positions: ps}
}

func (r *runner) storePositions(ctx context.Context, ps image.Positions) error {
	return r.loop.Replicate(ctx, []image.Record{r.positionRecord(ps)})[0]
}

// carryPositions prepares a change of phase, and returns the records that follow that of the home.
func (r *runner) carryPositions(ctx context.Context, old home.Record, next home.Phase) ([]image.Record, error) {
	ps, members := r.positions()
	if next == home.Returning {
		r.revoked = members > 0
	}
	switch {
	case next == home.Returning && r.revoked: // the starts must outlast their members, and Kafka may not respond
		ps.Awaited = max(ps.Awaited, int32(members))
		for i := range ps.List {
			p := &ps.List[i]
			p.Member = ""
			if !p.Secured() {
				p.Resume = p.Start
			}
		}
	case len(ps.List) == 0 && ps.Awaited == 0:
		return nil, nil
	case next == home.OnKafka:
		if err := r.pinForReturn(ctx, old); err != nil {
			return nil, err
		}
		ps = image.Positions{}
	case next == home.Returning && time.Now().UnixMilli() > ps.Until, old.Phase.Revokes() && len(ps.List) == 0:
		ps = image.Positions{}
	case !old.Phase.Revokes():
		return nil, nil
	}
	return []image.Record{r.positionRecord(ps)}, nil
}

// pin completes the positions once the members have revoked. It takes the earliest that they could have had.
func (r *runner) pin(ctx context.Context, record home.Record) error {
	stored, _ := r.positions()
	if record.Phase != home.TakingOver && stored.Awaited == 0 && !r.revoked {
		return nil // the members have left by themselves
	}
	committed, err := r.ownOffsets(ctx)
	if err != nil {
		return err
	}
	var ending errgroup.Group // the members pause for each round trip
	if record.Phase == home.TakingOver {
		ending.Go(func() error { return r.endPins(ctx, record.Spec.Topics) })
	}
	starts, err := r.cfg.Starts(ctx, StartQuery{
		Group: r.group, Spec: record.Spec, Committed: committed, Within: time.Since(time.UnixMilli(record.Since)),
		Revoking: max(1, time.Since(time.UnixMilli(int64(record.Epoch)))),
	})
	if err = cmp.Or(ending.Wait(), err); err != nil {
		return err
	}
	// A deploy moves every partition, so on Kafka too the members would give up their positions. A group that never commits would replay
	// all that it has read.
	resets := len(committed) == 0 && record.Phase == home.Returning && r.pool.Status(r.group).Contested
	ps := image.Positions{Awaited: stored.Awaited}
	for _, s := range starts {
		known := stored.Find(s.Topic, s.TopicID, s.Number)
		s.FromStart = known != nil && known.FromStart // they may have begun at a secured position
		if known != nil && (known.Exact || !s.Exact) {
			s.Start, s.Exact = known.Start, known.Exact
			s.Age = time.Since(time.UnixMilli(known.Since))
		}
		switch p, doubt := s.secured(); {
		case resets && s.ReadOn, known == nil && s.needsNone():
		case known == nil && record.Phase == home.TakingOver && doubt == position.UnknownStart && s.Start < 0: // secure has left it out
		case s.LogStart < 0 && s.Start < 0:
			err = fmt.Errorf("cannot look up the log start offset of %s-%d", s.Topic, s.Number)
		default:
			ps.Put(p)
			r.reportDoubt(p, doubt)
		}
	}
	if slices.EqualFunc(ps.List, stored.List, func(a, b image.Position) bool { return image.ComparePositions(a, b) == 0 && a.Resume == b.Resume }) {
		return err
	}
	return cmp.Or(r.storePositions(ctx, ps), err)
}

func (r *runner) reportDoubt(p image.Position, doubt position.Doubt) {
	if doubt != "" && doubt != position.UnknownLog {
		r.cfg.Logger.Warn("a partition without a commit goes on at the earliest position that its member could have had, and may repeat records",
			zap.String("group", r.group), zap.String("topic", p.Topic), zap.Int32("partition", p.Partition), zap.Int64("offset", p.Resume),
			zap.String("reason", string(doubt)))
	}
}

func (r *runner) ownOffsets(ctx context.Context) (migrate.Offsets, error) {
	linked, err := r.loop.Linked(ctx, []string{r.group})
	if err != nil {
		return nil, err
	}
	committed := make(migrate.Offsets)
	for _, t := range linked[0].Offsets {
		for _, p := range t.Partitions {
			if p.Offset >= 0 {
				committed[migrate.Partition{Topic: t.Topic, Number: p.Partition}] = migrate.Offset{At: p.Offset}
			}
		}
	}
	return committed, nil
}
