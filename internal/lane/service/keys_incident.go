package service

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/homes"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// incident is the leader's work for the park of a key in one group.
type incident struct {
	svc   *Service
	loop  *coordinator.Loop
	group string
}

// take serves laneconfig.Take. It disturbs no group that could not park afterwards for want of lanes.
func (in incident) take(ctx context.Context) error {
	atKafka := in.svc.cfg.Homes.StoredRoute(in.group).Kafka
	if !atKafka && in.loop.Stores(in.group) {
		return nil
	}
	var off bool
	in.loop.ReadImage(func(st *image.State) { off = st.LaneMode(in.group) == lane.Off })
	switch {
	case in.loop.LanesSwitchedOn(in.group), !off && in.svc.cfg.LaneGroups(in.group):
		return in.refusal(in.svc.cfg.Homes.Driver().Take(ctx, in.group))
	}
	if missing := in.svc.cfg.Homes.Driver().MissingACL(ctx, in.group); missing != "" {
		return refuseKeys(image.InvalidRequest, "%s", missing.Reason())
	}
	if atKafka {
		return refuseKeys(image.GroupIDNotFound, "the group runs on Kafka, and it has no lanes; switch them on first (coordinatord lanes enable)")
	}
	return refuseKeys(image.GroupIDNotFound, "there is no group %.250s on the daemon; if Kafka has it, switch its lanes on first (coordinatord lanes enable)", in.group)
}

func (in incident) refusal(err error) error {
	switch {
	case err == nil, errors.Is(err, coordinator.ErrNotLeading):
		return coordinator.AsNotLeader(err)
	case errors.Is(err, homes.ErrNotYet):
		return refuseKeys(image.RebalanceInProgress, "%v", err)
	case errors.Is(err, homes.ErrNoGroup):
		return refuseKeys(image.GroupIDNotFound, "there is no group %.250s", in.group)
	}
	return refuseKeys(image.InvalidRequest, "%v", err)
}

// park stores a park. In a partition without a commit it first commits the offset at which the members began.
func (in incident) park(ctx context.Context, c event.ChangePark) (result event.ChangeParkResult, err error) {
	defer in.svc.cfg.Homes.Driver().Parked(in.group)
	if in.assignsItself(ctx, &c) {
		return result, in.refusal(homes.ErrNoMembers)
	}
	result, err = in.propose(ctx, c)
	if err == nil && result.Code == image.GroupIDNotFound { // Kafka may have it, without offsets
		result.NeedsCommit, err = true, in.take(ctx)
	}
	if err != nil || !result.NeedsCommit {
		return result, err
	}
	limit := c.Offset
	if limit < 0 {
		limit = math.MaxInt64
	}
	if err := in.svc.cfg.Homes.Driver().CommitStart(ctx, in.group, migrate.Partition{Topic: c.Topic, Number: c.Partition}, limit); err != nil {
		return result, in.refusal(err)
	}
	result, err = in.propose(ctx, c)
	if result.NeedsCommit { // the partition was between two owners
		result.Code = image.RebalanceInProgress
	}
	return result, err
}

func (in incident) propose(ctx context.Context, c event.ChangePark) (event.ChangeParkResult, error) {
	if c.Offset < 0 {
		c.First = firstWaiting(ctx, in.loop, in.svc.cfg.Cache, &c)
	}
	return in.loop.ChangePark(ctx, c)
}

// assignsItself reports whether the last commit of an empty group came from a client that also reads the partition, and so from no tool.
func (in incident) assignsItself(ctx context.Context, c *event.ChangePark) bool {
	client, ok := in.loop.Outsider(in.group)
	log, committed, emptyFor := fetch.Log{Topic: c.Topic, Partition: c.Partition}, int64(0), time.Hour
	in.loop.ReadImage(func(st *image.State) {
		im := st.Group(in.group)
		ok = ok && im != nil && len(im.Members) == 0
		if !ok {
			return
		}
		log.TopicID = st.PresentID(c.Topic, c.ID)
		committed, ok = slotOffset(im, c.Topic, log.TopicID, c.Partition, c.Slot)
		if im.ProtocolType != "" {
			emptyFor = time.Since(time.UnixMilli(im.StateTime))
		}
	})
	if !ok {
		return false
	}
	runs := in.svc.cfg.Homes.FetchesOf(ctx, log, client, emptyFor)
	return slices.ContainsFunc(runs, func(run readers.Run) bool { return run.First.Age < emptyFor && run.Lowest() <= committed })
}
