package kind

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// EpochMember is the volatile state of a member of a [WorkingCopy].
type EpochMember struct {
	Member
	Resend       bool     // the client may not know its assignment
	RebalanceEnd Deadline // the end of the rebalance timeout
	Action       string   // the action that the member must complete by then, as the log names it

	dirty    bool // the next record has the member
	inFlight bool // the record in flight has the member
}

// NewMember returns a member that is not in the group yet.
func (w *WorkingCopy[M]) NewMember() *M {
	mb := new(M)
	common := w.hooks.Common(mb)
	common.Expiry = w.NewDeadline(func() { w.expire(mb, "session timed out") })
	common.RebalanceEnd = w.NewDeadline(func() { w.expire(mb, "did not "+common.Action+" within the rebalance timeout") })
	return mb
}

// Admit adds a member to the member list and the indexes, and starts its session if that is not running.
func (w *WorkingCopy[M]) Admit(mb *M, as *image.MemberImage) {
	common := &w.hooks.Common(mb).Member
	common.Load(as)
	w.Add(mb, common)
	w.hooks.Count(mb, 1)
	if !common.Expiry.Armed() {
		w.Leader.Renew(common)
	}
}

// Change lets set replace the state of a member, and keeps the indexes up to date. set returns the new state's common part.
func (w *WorkingCopy[M]) Change(mb *M, set func() *image.MemberImage) {
	common := &w.hooks.Common(mb).Member
	w.hooks.Count(mb, -1)
	w.Unindex(mb, common)
	common.Load(set())
	w.Index(mb, common)
	w.hooks.Count(mb, 1)
}

// Predecessor returns the member from whose state a joining one starts: itself, the static member that it replaces, or nil. A replaced
// member is removed, and the caller stores the new one. away says whether a member has left with epoch -2.
func (w *WorkingCopy[M]) Predecessor(id string, instance *string, reason string, away func(*M) bool) (from *M, replaced bool) {
	mb, old := w.ByID[id], w.Static(instance)
	if old != nil && (old != mb || away(old)) {
		if mb != nil && mb != old {
			w.Dismiss(mb, event.MemberLeft, "joins under another instance id")
		}
		w.remove(old)
		oldID := w.hooks.Common(old).ID
		w.Leader.Notice(event.Notice{Kind: event.MemberReplaced, Group: w.Name, Generation: w.Epoch, Member: id, Value: oldID, Reason: "in place of " + oldID})
		return old, true
	}
	if mb == nil {
		w.Report(event.MemberJoined, id, Reason(reason))
	}
	return mb, false
}

// HasCapacity reports whether a member with these ids is in the group, or fits into it.
func (w *WorkingCopy[M]) HasCapacity(maxSize int, id string, instance *string) bool {
	return len(w.Members) < maxSize || w.ByID[id] != nil || w.Static(instance) != nil
}

func (w *WorkingCopy[M]) remove(mb *M) {
	common, at := w.hooks.Common(mb), slices.Index(w.Members, mb)
	w.Members = slices.Delete(w.Members, at, at+1)
	w.Unindex(mb, &common.Member)
	w.hooks.Count(mb, -1)
	w.disarm(mb)
	w.next.removed = append(w.next.removed, common.ID)
	w.MarkChanged()
}

// Dismiss removes a member for good. Its assignment is free at once.
func (w *WorkingCopy[M]) Dismiss(mb *M, what event.NoticeKind, reason string) {
	w.Report(what, w.hooks.Common(mb).ID, reason)
	w.remove(mb)
	w.MemberLeft = true
}

func (w *WorkingCopy[M]) expire(mb *M, why string) {
	if w.CatchUp(); w.ByID[w.hooks.Common(mb).ID] == mb {
		w.Dismiss(mb, event.MemberExpired, why)
		w.hooks.AfterLeaves()
		w.Proceed()
	}
}

func (w *WorkingCopy[M]) disarm(mb *M) {
	common := w.hooks.Common(mb)
	w.Leader.Timers.Disarm(&common.Expiry)
	w.Leader.Timers.Disarm(&common.RebalanceEnd)
}

// Demand starts a member's rebalance timeout for an action, unless it is already running for that action.
func (w *WorkingCopy[M]) Demand(mb *EpochMember, action string) {
	if !mb.RebalanceEnd.Armed() || mb.Action != action {
		mb.Action = action
		w.Leader.Timers.Arm(&mb.RebalanceEnd, w.Leader.Now+mb.Rebalance)
	}
}

// CheckMembers verifies the invariants I6 (member index) and I11 (timers) of package group.
func (w *WorkingCopy[M]) CheckMembers() error {
	for _, mb := range w.Members {
		if common := w.hooks.Common(mb); !common.Expiry.Armed() {
			return fmt.Errorf("invariant I11 (timers): member %s has no session timer", common.ID)
		}
	}
	return w.CheckIndex(func(mb *M) *Member { return &w.hooks.Common(mb).Member })
}
