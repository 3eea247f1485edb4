package coordinator

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneSource is the daemons' knowledge that lanes need.
type LaneSource interface {
	// Survey fills in the result, within a few seconds. It is called concurrently.
	Survey(ctx context.Context, s *event.Survey)
	// LogEnd returns [event.PartitionRanges.LogEnd]. It must not block.
	LogEnd(p event.GroupPartition) keyrange.Position
}

// LaneTables returns the lane tables that this node has applied, nil if there are none, and a channel that is closed when they are
// replaced. Any goroutine may call it; it does not block.
func (c *Core) LaneTables() (tables *lane.Tables, replaced <-chan struct{}) {
	return c.lanes.load()
}

// LaneTables is [Core.LaneTables].
func (l *Loop) LaneTables() (tables *lane.Tables, replaced <-chan struct{}) {
	return l.core.LaneTables()
}

// LanesLookedUp takes results of [Output.LaneLookups].
func (c *Core) LanesLookedUp(now time.Time, results *event.LanesLookedUp) {
	c.step(now, results)
}

// addLogEnds completes the lanes of a commit. The resolver has just made sure that the known log ends cover them.
func (c *Core) addLogEnds(ev event.Event) {
	commit, _ := ev.(*event.Commit)
	if txn, ok := ev.(*event.TxnCommit); ok {
		commit = &txn.Commit
	}
	if commit == nil || len(commit.Ranges) == 0 || c.laneSource == nil {
		return
	}
	at := 0
	for _, t := range commit.Topics {
		for _, p := range t.Partitions {
			if at < len(commit.Ranges) && commit.Ranges[at].Lane {
				id := c.m.Image().PresentID(t.Name, t.ID)
				commit.Ranges[at].LogEnd = c.laneSource.LogEnd(event.GroupPartition{Topic: t.Name, ID: id, Partition: p.Partition})
			}
			at++
		}
	}
}

// lookUpLanes runs each survey on a goroutine of its own, so that a table that is slow to replicate delays no other.
func (l *Loop) lookUpLanes(all event.LaneLookups) {
	for i := range all.Surveys {
		l.done.Go(func() {
			l.cfg.Lanes.Survey(l.ctx, &all.Surveys[i])
			l.do(func(now time.Time) { l.core.LanesLookedUp(now, &event.LanesLookedUp{Surveys: all.Surveys[i : i+1]}) })
		})
	}
	if all.BacklogsDue && l.backlogsDue != nil {
		l.backlogsDue()
	}
}

// OnBacklogsDue makes the loop call wake now, and whenever a group waits for the next call of [Loop.Backlogs]. wake must not block.
func (l *Loop) OnBacklogsDue(wake func()) {
	l.do(func(time.Time) {
		l.backlogsDue = wake
		wake()
	})
}

// Backlogs returns the lookups of range groups that are due, none on a follower. deliver takes any of them with their results; it may be
// called several times, and does not block. Backlogs also begins the inspections that are due.
func (l *Loop) Backlogs() (lookups []event.Backlog, deliver func([]event.Backlog)) {
	var term uint64
	if l.leading.Load() {
		_ = l.call(func(now time.Time) { // after Close nothing is due
			term = l.core.term
			due := l.core.step(now, event.ListBacklogs{})
			lookups = due.Backlogs
			if len(due.Inspections) > 0 {
				l.done.Go(func() { l.inspect(l.ctx, term, now, due.Inspections) })
			}
		})
	}
	return lookups, func(results []event.Backlog) {
		slices.SortStableFunc(results, func(a, b event.Backlog) int { return strings.Compare(a.Group, b.Group) })
		l.do(func(now time.Time) {
			l.found = append(l.found, foundBacklogs{term, results})
			if len(l.found) == 1 {
				l.deliverBacklogs(now)
			}
		})
	}
}

// foundBacklogs is results that the machine has yet to get, sorted by group.
type foundBacklogs struct {
	term    uint64
	results []event.Backlog
}

// Each group is reconciled for its results. So beyond backlogsAtOnce of them, further groups wait behind the other inputs, unless more
// than maxFound deliveries do.
const (
	backlogsAtOnce = 8
	maxFound       = 16
)

// deliverBacklogs gives the machine the oldest results, and stays in the inbox while there are more.
func (l *Loop) deliverBacklogs(now time.Time) {
	for due := true; due; due = len(l.found) > maxFound {
		f := &l.found[0]
		n := min(backlogsAtOnce, len(f.results))
		for n < len(f.results) && f.results[n].Group == f.results[n-1].Group {
			n++
		}
		if l.core.term == f.term { // each term has a clock of its own
			l.core.LanesLookedUp(now, &event.LanesLookedUp{Backlogs: f.results[:n]})
		}
		f.results = f.results[n:]
		if len(f.results) == 0 {
			l.found = slices.Delete(l.found, 0, 1)
		}
	}
	if len(l.found) > 0 {
		l.do(l.deliverBacklogs)
	}
}

// SetLanes updates the lane switch of a group, which need not exist. The result has InvalidConfig, and a message for the operator, if the
// group cannot have lanes. After an error, or another code, the mode may still be stored.
func (l *Loop) SetLanes(ctx context.Context, group string, u lane.Update) (event.SetLanesResult, error) {
	out := new(event.SetLanesResult)
	request := func(id event.ReqID) event.Event {
		return event.SetLanes{Req: id, Group: group, Mode: u.Mode, Options: &u.Options, Keep: u.Keep, EndParks: u.EndParks}
	}
	code, err := l.query(ctx, request, func(res event.Result) image.Code {
		*out = res.(event.SetLanesResult)
		return out.Code
	})
	switch {
	case err != nil:
		return event.SetLanesResult{}, err
	case code != out.Code || code == image.NotCoordinator:
		return event.SetLanesResult{}, ErrNotLeading
	}
	return *out, nil
}

// ListLanes describes the groups that have lanes switched on or off, or a split partition, by name.
func (l *Loop) ListLanes(ctx context.Context) ([]event.LaneDescription, error) {
	out := new(event.ListLanesResult)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.ListLanes{Req: id} }, func(res event.Result) image.Code {
		*out = res.(event.ListLanesResult)
		return out.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	if err != nil {
		return nil, err
	}
	return out.Groups, nil
}

// CheckLanes returns the state machine's findings about a group, which need not have lanes, or exist.
func (l *Loop) CheckLanes(ctx context.Context, group string) (*event.CheckLanesResult, error) {
	out := new(event.CheckLanesResult)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.CheckLanes{Req: id, Group: group} }, func(res event.Result) image.Code {
		*out = res.(event.CheckLanesResult)
		return out.Code
	})
	switch {
	case err != nil:
		return nil, err
	case code != image.None:
		return nil, ErrNotLeading
	}
	return out, nil
}
