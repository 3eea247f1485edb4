package streams

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// reconcile moves a member one step towards its target. It first revokes the tasks that it loses, in its old epoch. Only then does it enter
// the target's epoch and get the target's free tasks. owned is nil if the request has no report.
func (g *Group) reconcile(mb *member, owned *tasks.Roles) image.StreamsMember {
	m := mb.state
	if mayRun(owned, m.Revoking, m.Assigned) {
		return m // a newer target waits for the revocation under way
	}
	kept, lost := changeRoles(m.Assigned, m.Target)
	if mayRun(owned, lost, kept) {
		// Tasks that were revoked before stay the member's until its epoch grows, because any plain commit with that epoch passes.
		setTasks(&m, kept, lost.Union(m.Revoking))
		return m
	}
	if m.Epoch != g.TargetEpoch {
		m.Previous, m.Epoch = m.Epoch, g.TargetEpoch
	}
	var assigned tasks.Roles
	held := m.Held().All()
	for _, role := range tasks.AllRoles {
		assigned[role] = m.Target[role].Filter(func(id tasks.ID) bool {
			return kept[role].Has(id) || g.free(mb, role, id, held.Has(id))
		})
	}
	for _, role := range [...]tasks.Role{tasks.Standby, tasks.Warmup} { // these go on restoring until the active task is free
		assigned[role] = assigned[role].Union(kept[role].Minus(assigned[tasks.Active]))
	}
	if assigned.Equal(m.Target) {
		assigned = m.Target // shared lists are compared in constant time
	}
	setTasks(&m, assigned, tasks.Roles{})
	return m
}

// changeRoles divides the assigned tasks into those that the member keeps, in their new roles, and those that it has to revoke. An active
// task that becomes a standby is in both. A task that is to become active keeps its role for now.
func changeRoles(assigned, target tasks.Roles) (kept, lost tasks.Roles) {
	all, wanted := assigned.All(), target.All()
	kept[tasks.Active] = assigned[tasks.Active].Intersect(target[tasks.Active])
	lost[tasks.Active] = assigned[tasks.Active].Minus(target[tasks.Active])
	for _, role := range [...]tasks.Role{tasks.Standby, tasks.Warmup} {
		kept[role] = all.Intersect(target[role]).Union(assigned[role].Intersect(target[tasks.Active]))
		lost[role] = assigned[role].Minus(wanted)
	}
	return kept, lost
}

// mayRun reports whether a member may still run one of the revoked tasks: as an active task, or in any role unless it keeps the task.
func mayRun(owned *tasks.Roles, revoked, kept tasks.Roles) bool {
	if owned == nil {
		return revoked.Len() > 0
	}
	return slices.ContainsFunc(revoked[tasks.Active], owned[tasks.Active].Has) || slices.ContainsFunc(revoked.All(), func(id tasks.ID) bool {
		_, runs := owned.RoleOf(id)
		_, keeps := kept.RoleOf(id)
		return runs && !keeps
	})
}

// free reports whether a member can take a task: no other member of its process holds it, and an active task is active nowhere else.
func (g *Group) free(mb *member, role tasks.Role, id tasks.ID, holds bool) bool {
	others := g.holders[processTask{mb.state.Process, id}]
	if holds {
		others--
	}
	owner := g.owners[id]
	if plant.UnrevokedTask && owner != nil && owner.state.Revoking[tasks.Active].Has(id) {
		owner = nil
	}
	return (others == 0 || plant.TaskInProcessTwice) && (role != tasks.Active || owner == nil || owner == mb)
}

// setTasks replaces a member's tasks. New active tasks count as assigned in its present epoch.
func setTasks(m *image.StreamsMember, assigned, revoking tasks.Roles) {
	before, since := m.ActiveTasks(), m.Since
	m.Assigned, m.Revoking, m.Since = assigned, revoking, nil
	for _, id := range m.ActiveTasks() {
		epoch := m.Epoch
		if i, ok := before.Index(id); ok {
			epoch = since[i]
		}
		m.Since = append(m.Since, epoch)
	}
}
