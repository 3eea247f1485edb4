package homes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/position"
)

// A pause revokes all partitions, and so follows the rule of package position. With auto.offset.reset=latest, a quiet partition without a
// commit would lose every record that arrives until the group resumes. The position has to outlast the members, who may be replaced during
// the pause, so it is stored as a commit.

const pausedReason = "it is paused, and a return would end the pause"

// CommitStarts commits the offsets at which the members of a group began its partitions without a commit. If one is in doubt it commits
// nothing, or with force the others.
func (d *Driver) CommitStarts(ctx context.Context, group string, force bool) error {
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
	if len(q.Spec.Topics) == 0 {
		return nil
	}
	starts, err := d.cfg.Starts(ctx, q)
	if err != nil && !force {
		return fmt.Errorf("%w: %w", ErrNotYet, err)
	}
	var positions []image.Position
	for i := range starts {
		s := &starts[i]
		switch p, doubt := s.secured(); {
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
