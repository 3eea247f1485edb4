package service

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// servedTimeout bounds the check of the offsets that the daemons have served, at a fast broker.
const servedTimeout = 10 * time.Second

// rangeCursors is the [cursor.Client] of range groups: lanes and workers.
type rangeCursors struct {
	svc      *Service
	profiles profiles
	checking sync.Map // the event.GroupPartition of each call of checkServed in flight
}

// FollowRangeGroups adds the range groups to the loop over all cursors.
func (svc *Service) FollowRangeGroups() {
	c := &rangeCursors{svc: svc}
	svc.node.Loop().OnBacklogsDue(svc.cfg.Cursors.Add(c.round, 1))
}

func logOfGroup(p *event.GroupPartition) fetch.Log {
	return fetch.Log{Topic: p.Topic, TopicID: p.ID, Partition: p.Partition}
}

func (c *rangeCursors) round() ([]cursor.Query, func([]int, []cursor.Result)) {
	backlogs, deliver := c.svc.node.Loop().Backlogs()
	queries := make([]cursor.Query, len(backlogs))
	committed := make(map[[2]string]bool) // by group and topic
	for i := range backlogs {
		b := &backlogs[i]
		if b.ForProbe {
			queries[i] = queryOf(b, !b.WithAborted)
			continue
		}
		key := [2]string{b.Group, b.Topic}
		isolated := len(b.Ranges) > 0 || b.WantsIsolation
		if _, known := committed[key]; !known && isolated {
			committed[key] = c.svc.cfg.Fetches.ReadsCommitted(b.Group, b.Topic)
		}
		queries[i] = queryOf(b, isolated && committed[key])
	}
	return queries, func(indexes []int, results []cursor.Result) {
		found := make([]event.Backlog, 0, len(indexes))
		for i, index := range indexes {
			b, bounds := &backlogs[index], results[i].Bounds
			fillBacklog(b, &results[i], queries[index].Committed)
			if b.Code == image.None && b.Split {
				// Lanes are advanced up to here without a fetch. And the daemon that has served them may die with its broker.
				c.svc.cfg.Truncations.Note(queries[index].Log, bounds.Epoch, bounds.High)
			}
			if b.Code != image.None || !b.Split || b.Verified < 0 || b.Verified >= bounds.Epoch {
				c.svc.intact.note(b, &bounds)
				found = append(found, *b)
			} else if _, running := c.checking.LoadOrStore(b.GroupPartition, nil); !running {
				go func() {
					defer c.checking.Delete(b.GroupPartition)
					c.checkServed(b, bounds)
					deliver(c.svc.addPlacements([]event.Backlog{*b}, deliver))
				}()
			}
		}
		c.profiles.fill(c.svc.cfg.Meter, found)
		deliver(c.svc.addPlacements(found, deliver))
	}
}

func queryOf(b *event.Backlog, committed bool) cursor.Query {
	q := cursor.Query{
		Log: logOfGroup(&b.GroupPartition), Committed: committed, CheckRead: b.CheckRead, EvidenceAt: time.UnixMilli(b.EvidenceAt),
		Cursors: make([]fetch.Cursor, len(b.Ranges)), List: b.List,
	}
	for i := range b.Ranges {
		q.Cursors[i] = fetch.Cursor{Selector: fetch.Slots(b.Ranges[i].Range).By(b.Order), From: b.Ranges[i].From}
	}
	for i := range b.Ranges {
		if b.Ranges[i].WantsAgeAfter {
			q.Cursors = append(q.Cursors, fetch.Cursor{Selector: q.Cursors[i].Selector, From: q.Cursors[i].From + 1})
		}
	}
	for e := range b.Judged {
		q.Evidence = append(q.Evidence, e.Position)
	}
	return q
}

func fillBacklog(b *event.Backlog, r *cursor.Result, committed bool) {
	b.Code = image.Code(r.Code)
	if b.Code != image.None {
		return
	}
	b.End = keyrange.Position{Offset: r.Bounds.High, LeaderEpoch: r.Bounds.Epoch}
	b.Start, b.Limit = r.Bounds.Start, r.Bounds.High
	if committed {
		b.Limit = r.Bounds.Stable
	}
	after := r.Next[len(b.Ranges):]
	for i, next := range r.Next[:len(b.Ranges)] {
		to := &b.Ranges[i]
		to.Next = keyrange.Position{Offset: next.Offset, LeaderEpoch: next.BatchEpoch}
		to.Pending, to.ManyKeys = next.Found, next.ManyKeys
		to.Lost, to.Refused = next.Lost, next.Refused
		if !next.Arrived.IsZero() {
			to.Age = time.Since(next.Arrived)
		}
		if to.WantsAgeAfter {
			if !after[0].Arrived.IsZero() {
				to.AgeAfter = time.Since(after[0].Arrived)
			}
			after = after[1:]
		}
	}
	for _, listed := range r.Records {
		records := make([]lane.Record, len(listed))
		for i := range listed {
			records[i] = lane.Record(listed[i])
		}
		b.Records = append(b.Records, records)
	}
	verdicts := r.Verdicts
	for e := range b.Judged {
		e.Truncated, e.At = verdicts[0].Truncated, verdicts[0].At
		verdicts = verdicts[1:]
	}
}

// checkServed adds, after an election, the evidence of all daemons: members may have read beyond the last log end that the leader saw.
func (c *rangeCursors) checkServed(b *event.Backlog, bounds watch.Bounds) {
	log := logOfGroup(&b.GroupPartition)
	ctx, cancel := context.WithTimeout(context.Background(), c.svc.cfg.Watch.Patience(log, servedTimeout))
	defer cancel()
	for _, epoch := range slices.Compact([]int32{b.Verified, bounds.Epoch - 1}) {
		served := keyrange.Position{Offset: c.svc.ServedAnywhere(ctx, log, epoch), LeaderEpoch: epoch}
		verdict := c.svc.cfg.Watch.Judge(ctx, log, served, time.Now())
		if verdict.Code != 0 || verdict.Generation != bounds.Generation {
			b.Code = image.CoordinatorNotAvailable
			return
		}
		b.Evidence = append(b.Evidence, event.Evidence{Position: served, Truncated: verdict.Truncated, At: verdict.At})
	}
}

// LogEnd implements coordinator.LaneSource.
func (svc *Service) LogEnd(p event.GroupPartition) keyrange.Position {
	if bounds, known := svc.cfg.Watch.Known(logOfGroup(&p)); known {
		return keyrange.Position{Offset: bounds.High, LeaderEpoch: bounds.Epoch}
	}
	return keyrange.Position{}
}
