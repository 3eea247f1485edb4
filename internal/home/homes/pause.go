package homes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/position"
)

// A pause revokes all partitions, and so follows the rule of package position. With auto.offset.reset=latest, a quiet partition without a
// commit would lose every record that arrives until the group resumes. The position has to outlast the members, who may be replaced during
// the pause, so it is stored as a commit.

// addedTimeout leaves groups resume the time to end the pause.
const addedTimeout = 5 * time.Second

const pausedReason = "it is paused, and a return would end the pause"

// startQuery asks for the partitions of a group that have no commit. It has no topics if none of them matters.
func (d *Driver) startQuery(group string) StartQuery {
	q := StartQuery{Group: group, Committed: make(migrate.Offsets)}
	d.loop.ReadImage(func(st *image.State) {
		im := st.Group(group)
		if im == nil || st.App(group) != nil { // a scaled application has other partitions, and offsets in all of them
			return
		}
		q.Spec, q.Within = d.ownGroup(im).Spec, time.Since(time.UnixMilli(im.StateTime))
		for _, t := range im.Topics {
			t.Each(func(partition int32, o image.Offset) {
				if o.Offset >= 0 && t.ID == st.PresentID(t.Topic.Name, image.TopicID{}) {
					q.Committed[migrate.Partition{Topic: t.Topic.Name, Number: partition}] = migrate.Offset{At: o.Offset}
				}
			})
		}
	})
	return q
}

// neverCommits is a doubt: a commit would stay, and each later restart of such a group would go back to it.
const neverCommits position.Doubt = "the group has read records and has never committed, so each later restart would repeat them"

// CommitStarts commits the offsets at which the members of a group began its partitions without a commit. If one is in doubt it commits
// nothing, or with force the others.
func (d *Driver) CommitStarts(ctx context.Context, group string, force bool) error {
	q := d.startQuery(group)
	if len(q.Spec.Topics) == 0 {
		return nil
	}
	starts, err := d.cfg.Starts(ctx, q)
	if err != nil && !force {
		return fmt.Errorf("%w: %w", ErrNotYet, err)
	}
	var positions []image.Position
	uncommitting := len(q.Committed) == 0 && slices.ContainsFunc(starts, func(s Start) bool { return s.ReadOn })
	for i := range starts {
		s := &starts[i]
		p, doubt := s.secured()
		if uncommitting {
			doubt = neverCommits
		}
		switch {
		case s.FromStart, s.needsNone(): // its next owner skips nothing
		case doubt == "", doubt == position.UnknownLibrary, doubt == position.UnknownStart && s.Start >= 0:
			positions = append(positions, p)
		case !force:
			return fmt.Errorf("%s-%d has no commit, and its position is in doubt: %s; with --force it resumes by auto.offset.reset, "+
				"and latest skips the records of the pause", s.Topic, s.Number, doubt)
		}
	}
	for _, p := range positions {
		if err := d.commitFirst(ctx, group, p); err != nil && !force {
			return err
		}
	}
	return nil
}

// CommitAdded prepares the end of a pause. It commits the log start of each partition without a commit whose records have all arrived
// during the pause, as in one that was added. The members would have read these with either reset policy. A failure is only logged, since
// a group must be able to resume while a partition is offline.
func (d *Driver) CommitAdded(ctx context.Context, group string) {
	var pause *image.Pause
	d.loop.ReadImage(func(st *image.State) {
		// Only now does the group take a commit without a member. A client that resumes after its offset would skip the first record.
		if im := st.Group(group); im.IsPaused() && im.Unreleased() == "" && !st.LaneTrust(group).ResumesAfter {
			pause = im.Pause
		}
	})
	q := d.startQuery(group)
	if pause == nil || len(q.Spec.Topics) == 0 || len(q.Committed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Directory.Patience(addedTimeout))
	defer cancel()
	starts, err := d.cfg.Starts(ctx, q)
	starts = slices.DeleteFunc(starts, func(s Start) bool { return s.FromStart || s.LogStart >= 0 && s.LogStart == s.LogEnd })
	requests, added := make([]kafka.OffsetRequest, len(starts)), make(migrate.Offsets)
	for i := range starts {
		requests[i] = kafka.OffsetRequest{Topic: starts[i].Topic, ID: starts[i].TopicID, Partition: starts[i].Number, At: pause.Since}
	}
	for i, first := range d.cfg.Directory.ListOffsets(ctx, requests) {
		if err = cmp.Or(err, first.Err); first.Err == nil && first.Offset == starts[i].LogStart {
			added[starts[i].Partition] = migrate.Offset{At: first.Offset, LeaderEpoch: -1, TopicID: starts[i].TopicID}
		}
	}
	if len(added) > 0 {
		topics := added.ByTopic()
		d.loop.SeeTopics(topics)
		err = cmp.Or(err, d.loop.Replicate(context.WithoutCancel(ctx), []image.Record{&image.OffsetCommit{
			Group: group, Precondition: image.Precondition{Generation: -1, Simple: true}, CommitTime: time.Now().UnixMilli(), ExpireTime: -1, Topics: topics,
		}})[0])
	}
	if err != nil {
		d.cfg.Logger.Warn("a partition that was added during a pause may resume by auto.offset.reset", zap.String("group", group), zap.Error(err))
	}
}

// commitFirst commits a position, unless its partition has a commit by now.
func (d *Driver) commitFirst(ctx context.Context, group string, p image.Position) error {
	topics := migrate.Offsets{{Topic: p.Topic, Number: p.Partition}: {At: p.Resume, LeaderEpoch: -1, TopicID: p.ID}}.ByTopic()
	d.loop.SeeTopics(topics)
	var commits []image.Record
	d.loop.ReadImage(func(st *image.State) {
		for _, sender := range st.Group(group).FirstCommitters(p) {
			commits = append(commits, &image.OffsetCommit{Group: group, Precondition: sender, CommitTime: time.Now().UnixMilli(), ExpireTime: -1, Topics: topics})
		}
	})
	if commits != nil && !slices.Contains(d.loop.Replicate(ctx, commits), nil) {
		return fmt.Errorf("%w: it rebalances", ErrNotYet)
	}
	return nil
}
