package groupsim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// reportAge bounds the age of the task offsets by which the leader decides: a thread that stalls stays a member for a session.
const reportAge = 2 * sessionTimeout

// checkTargets judges the change of the targets by a record.
func (a *application) checkTargets() {
	im, before := a.leader.Image().Group(groupName), a.targets
	if !im.IsStreams() {
		a.targets = nil
		clear(a.lists)
		return
	}
	// One record may hold an assignment under the former config, and the change of that config.
	warmly := a.warmly && im.Streams.Settings.Warmups > 0
	a.targets, a.warmly = slices.Clone(im.Streams.Members), im.Streams.Settings.Warmups > 0
	if !im.Streams.Topology.Equal(a.topology) {
		a.targets, a.foreign = nil, true
		return
	}
	if a.foreign {
		a.foreign, a.replacedAt = false, a.now
	}
	a.checkPause()
	warmups := 0
	for i := range a.targets {
		to := &a.targets[i]
		var had tasks.Roles
		if n := slices.IndexFunc(before, func(m image.StreamsMember) bool { return m.Member.MemberID == to.Member.MemberID }); n >= 0 {
			had = before[n].Target
		}
		for range to.Target[tasks.Warmup].Minus(had[tasks.Warmup]) {
			a.count("warm-up")
		}
		warmups += len(to.Target[tasks.Warmup].Filter(func(id tasks.ID) bool { // those of a scaling have no limit
			return a.record() == nil || slices.ContainsFunc(a.targets, func(m image.StreamsMember) bool { return m.Target[tasks.Active].Has(id) })
		}))
		for _, id := range to.Target[tasks.Active].Minus(had[tasks.Active]).Filter(a.isStateful) {
			if warmly {
				a.checkMove(id, before, to)
			}
		}
	}
	if im.Streams.TargetEpoch == im.Streams.Epoch && warmups > int(im.Streams.Settings.Warmups) {
		a.violate("there are %d warm-ups, and %d are allowed", warmups, im.Streams.Settings.Warmups)
	}
}

// checkMove demands that a stateful task that is processing, or paused, goes to another process only if that has its state.
func (a *application) checkMove(id tasks.ID, before []image.StreamsMember, to *image.StreamsMember) {
	thread := func(m *image.StreamsMember) *thread {
		if i := slices.IndexFunc(a.threads, func(t *thread) bool { return t.id == m.Member.MemberID }); i >= 0 {
			return a.threads[i]
		}
		return nil
	}
	role := tasks.Active
	if a.record() != nil && !slices.ContainsFunc(before, func(m image.StreamsMember) bool { return len(m.Target[tasks.Active]) > 0 }) {
		role = tasks.Warmup // the pause of a scaling ends
	}
	i := slices.IndexFunc(before, func(m image.StreamsMember) bool { return m.Target[role].Has(id) && m.Assigned[role].Has(id) })
	if i < 0 {
		return
	}
	owner, next, c := thread(&before[i]), thread(to), a.store(id)
	if owner == nil || next == nil || !owner.rightful()[role].Has(id) || owner.in.state[id] < c.end {
		return
	}
	end := c.end
	if a.now < c.burstAt+reportAge {
		end = c.former
	}
	switch {
	case next.in == owner.in:
		a.count("move within a process")
	case end-1-next.in.state[id] <= acceptableLag:
		a.count("warm move")
	case next.in.version == 0, next.stalledUntil > 0 && a.now < next.stalledUntil+tasks.Patience, a.now < next.stuckUntil+tasks.Patience && next.stuckUntil > 0:
		// It has shown no progress for tasks.Patience.
	default:
		a.violate("%s is taken from %s for %s, which has restored %d of %d records", id, owner.name, next.name, next.in.state[id], c.end)
	}
}
