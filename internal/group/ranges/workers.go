package ranges

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// takeWorkers numbers the workers of a join: the member's existing workers keep their numbers, and a worker-id that another member has
// is taken from that member. If that is not possible now, ok is false, and done reports whether the join was answered.
func (c *composer) takeWorkers(in *joining, sm, before *image.RangeMember, replaces string) (done, ok bool) {
	declared := []keyrange.DeclaredWorker{{Weight: layout.DefaultWeight}}
	if in.Range != nil {
		declared = in.Range.Workers
	}
	var had []string
	if mb := c.g.ByID[in.id]; mb != nil {
		had = mb.declared
	}
	type loss struct{ member, worker string }
	var losses []loss
	next := c.next
	for _, d := range declared {
		w := image.WorkerImage{ID: strings.Clone(d.ID), Weight: max(1, d.Weight)}
		if before != nil {
			for _, b := range before.Workers {
				if b.ID == d.ID && before.Plain == sm.Plain {
					w.Number = b.Number
				}
			}
		}
		if w.Number == 0 && in.Range != nil {
			if other := c.claimant(d.ID); other != "" && other != in.id && other != replaces {
				if slices.Contains(had, d.ID) {
					continue // another member has claimed it since: the newest claim counts
				}
				if c.touched[other] {
					return false, false
				}
				losses = append(losses, loss{other, d.ID})
			}
		}
		if w.Number == 0 {
			w.Number = next
			next++
		}
		sm.Workers = append(sm.Workers, w)
	}
	if len(sm.Workers) == 0 {
		c.g.fence(in.id)
		c.remove(in.id)
		c.g.Leader.Notice(event.Notice{Kind: event.MemberFenced, Group: c.g.Name, Member: in.id, Reason: "other members have claimed all its workers"})
		c.g.answerJoining(in, kind.RefusedJoin(image.FencedInstanceID, in.id))
		return true, false
	}
	c.next = next
	for _, l := range losses {
		c.takeWorkerFrom(l.member, l.worker, in.id)
	}
	for _, w := range sm.Workers {
		c.claim(w.ID, in.id)
	}
	return true, true
}

// takeWorkerFrom takes a worker from a member, or removes the member if it has no other.
func (c *composer) takeWorkerFrom(id, worker, to string) {
	c.g.Leader.Notice(event.Notice{
		Kind: event.WorkerFenced, Group: c.g.Name, Member: id, Value: worker, Reason: "member " + to + " has claimed worker " + worker,
	})
	i := slices.IndexFunc(c.r.Members, func(sm image.RangeMember) bool { return sm.Member.MemberID == id })
	if i < 0 {
		at := c.im.MemberIndex(id)
		sm := *c.im.Ranges.MemberAt(at)
		sm.Member = c.im.Members[at]
		sm.Member.Assignment = nil
		sm.Workers = slices.Clone(sm.Workers)
		c.r.Members = append(c.r.Members, sm)
		i = len(c.r.Members) - 1
	}
	sm := &c.r.Members[i]
	sm.Workers = slices.DeleteFunc(sm.Workers, func(w image.WorkerImage) bool { return w.ID == worker })
	c.lost = append(c.lost, id)
	c.touched[id] = true
	if len(sm.Workers) == 0 {
		c.r.Members = slices.Delete(c.r.Members, i, i+1)
		c.g.fence(id)
		c.remove(id)
	}
}

// endDrains frees the draining ranges of a static member that another process replaces: the new process runs none of their records.
func (c *composer) endDrains(sm *image.RangeMember) {
	for _, pi := range c.im.Ranges.Partitions {
		for i := range pi.Drains {
			if d := &pi.Drains[i]; sm.Has(d.Worker) && !d.Returning {
				c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeFree, layout.KeyOf(pi), d.Range, d.Worker, d.Lease))
			}
		}
	}
}
