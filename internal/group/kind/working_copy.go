package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// WorkingCopy is the state of a consumer group or a streams group on the Raft leader: the committed state (its image), and on top of it
// the changes that are not committed yet (ADR 24). M is the kind's member type, which embeds [EpochMember].
type WorkingCopy[M any] struct {
	*Group
	*MemberSet[M]
	*image.ConsumerEpochs
	Reconciling int  // members that have not reached the target; [Hooks.Count] maintains it
	MemberLeft  bool // a member has left, and the group epoch has not been raised for that yet

	hooks    Hooks[M]
	active   bool   // between Activate and Deactivate
	sequence uint64 // of the image on which the working copy is based

	topicChanges uint64        // one more than the image's count of topic changes when TopicsHash was last checked; 0: check it again
	targetAt     time.Duration // when the targets were last computed; negative: the next are computed at once

	next     batch[M]  // changes that are not proposed yet
	proposed *batch[M] // nil: this working copy has no proposal in flight

	failedSequence uint64   // of the last record that was reported as failed
	retry          Deadline // finds out whether that record was committed after all, unless a request does first
}

// Hooks are the parts of a [WorkingCopy] that depend on the kind.
type Hooks[M any] struct {
	Common func(*M) *EpochMember
	// Count adds a member to the kind's indexes if by is 1, and removes it if by is -1.
	Count func(mb *M, by int)
	// LoadGroup copies the state beside the members from the image, ConsumerEpochs included.
	LoadGroup func()
	// LoadMember copies the member with this index from the image, and calls [WorkingCopy.Admit].
	LoadMember func(mb *M, index int)
	// Publish updates the state that ListGroups and metrics report.
	Publish func()
	// AfterLeaves raises the group epoch after a member has expired.
	AfterLeaves func()
	// Record returns the record of the pending changes, and a function, or nil, that is called when the record has taken effect.
	Record func(sequence uint64, changed []*M, removed []string) (r image.Record, committed func())
}

// NewWorkingCopy returns a working copy that is empty until [WorkingCopy.Activate]. The kind owns the memory of the members and the epochs.
func NewWorkingCopy[M any](base *Group, members *MemberSet[M], epochs *image.ConsumerEpochs, hooks Hooks[M]) WorkingCopy[M] {
	return WorkingCopy[M]{Group: base, MemberSet: members, ConsumerEpochs: epochs, hooks: hooks, targetAt: -1}
}

// Activate loads the members of the image, each with a fresh session timeout. With resend, each gets its assignment again.
func (w *WorkingCopy[M]) Activate(resend bool) {
	w.active = true
	w.retry = w.NewDeadline(func() {
		w.CatchUp()
		w.resolveOutcome()
		w.Proceed()
	})
	w.load(resend)
}

// Deactivate disarms all deadlines, drops the changes that were not proposed, and returns their requests.
func (w *WorkingCopy[M]) Deactivate() (requests []event.Event) {
	w.active = false
	w.Leader.Timers.Disarm(&w.retry)
	for _, mb := range w.Members {
		w.disarm(mb)
	}
	for _, a := range w.takeNext().responses {
		w.Leader.Delayed--
		requests = append(requests, a.request)
	}
	return requests
}

// load resets the working copy to the image. Sessions keep running.
func (w *WorkingCopy[M]) load(resend bool) {
	im := w.Image
	for _, mb := range w.Members {
		w.hooks.Count(mb, -1)
		if im.MemberIndex(w.hooks.Common(mb).ID) < 0 {
			w.disarm(mb)
		}
	}
	before := w.ByID
	*w.MemberSet, w.sequence, w.topicChanges = NewMemberSet[M](), im.Sequence, 0
	w.hooks.LoadGroup()
	for i := range im.Members {
		mb := before[im.Members[i].MemberID]
		if mb == nil {
			mb = w.NewMember()
		}
		common := w.hooks.Common(mb)
		common.dirty, common.inFlight, common.Resend = false, false, resend
		w.hooks.LoadMember(mb, i)
	}
	w.hooks.Publish()
}

// CatchUp loads a record that was reported as failed but was committed. If changes are pending, their proposal is rejected for its old
// sequence number, and that causes the reload.
func (w *WorkingCopy[M]) CatchUp() {
	if w.sequence != w.Image.Sequence && w.proposed == nil && w.next.changes == 0 {
		w.load(true)
	}
}

// Resign answers all delayed requests with NotCoordinator.
func (w *WorkingCopy[M]) Resign() { w.refuse(w.takeNext().responses, image.NotCoordinator) }

// Idle reports whether the group is empty and has no pending change.
func (w *WorkingCopy[M]) Idle() bool {
	return len(w.Members) == 0 && w.next.changes == 0 && w.proposed == nil && !w.retry.Armed()
}

// PendingMemberGone does nothing: no member waits for another to join.
func (*WorkingCopy[M]) PendingMemberGone(bool) {}

// TopicLost does nothing: the next heartbeat checks the topics.
func (*WorkingCopy[M]) TopicLost(string) {}

// OffsetsListed does nothing: the group looks up no offsets.
func (*WorkingCopy[M]) OffsetsListed([]event.ListedOffset) {}

// Fetched adds nothing to the offsets of the image.
func (*WorkingCopy[M]) Fetched([]event.FetchedTopic, bool) {}

// Report writes a notice about a member, or about the group if memberID is empty.
func (w *WorkingCopy[M]) Report(what event.NoticeKind, memberID, reason string) {
	n := event.Notice{Kind: what, Group: w.Name, Generation: w.Epoch, Member: memberID, Reason: reason}
	if memberID == "" {
		n.Count = len(w.Members)
	}
	w.Leader.Notice(n)
}

// StateByEpochs returns the state of a consumer group or a streams group.
func StateByEpochs(e image.ConsumerEpochs, members, reconciling int) State {
	switch {
	case members == 0:
		return StateEmpty
	case e.TargetEpoch < e.Epoch:
		return StateAssigning
	case reconciling > 0:
		return StateReconciling
	}
	return StateStable
}

// RaiseEpoch raises the group epoch by one, which also covers the members that have left.
func (w *WorkingCopy[M]) RaiseEpoch(reason string) {
	if w.TargetEpoch == w.Epoch && len(w.Members) > 0 {
		w.Report(event.RebalanceStarted, "", reason)
	}
	w.Epoch, w.MemberLeft = w.Epoch+1, false
	w.MarkChanged()
}

// SettleIfEmpty ends the rebalance of a group whose last member has left.
func (w *WorkingCopy[M]) SettleIfEmpty() {
	if len(w.Members) == 0 {
		w.TargetEpoch, w.targetAt = w.Epoch, -1
		w.Report(event.GroupEmptied, "", "")
	}
}

// TopicsDue reports whether TopicsHash may be outdated since the last call.
func (w *WorkingCopy[M]) TopicsDue() bool {
	before := w.topicChanges
	w.topicChanges = w.Leader.Durable.TopicChanges() + 1
	return before != w.topicChanges
}

// RecheckTopics makes [WorkingCopy.TopicsDue] true, because the group now uses other topics.
func (w *WorkingCopy[M]) RecheckTopics() { w.topicChanges = 0 }

// TargetDue reports whether the targets are outdated, and the assignment interval has passed.
func (w *WorkingCopy[M]) TargetDue(interval time.Duration) bool {
	return w.TargetEpoch != w.Epoch && (w.targetAt < 0 || w.Leader.Now >= w.targetAt+interval)
}

// TargetComputed records that the members have their targets for the group epoch.
func (w *WorkingCopy[M]) TargetComputed() {
	w.TargetEpoch, w.targetAt, w.Reconciling = w.Epoch, w.Leader.Now, len(w.Members)
	w.MarkChanged()
	w.Report(event.AssignmentStored, "", "")
}

// MakeClassicFor handles a JoinGroup to an empty group, which becomes a classic group and keeps its offsets.
func (w *WorkingCopy[M]) MakeClassicFor(j *event.Join) {
	switch {
	case w.Busy || w.Changes() > 0:
		w.Proceed()
		w.EnqueueJoin(j)
	case j.MemberID != "":
		w.Leader.RefuseJoin(j, image.UnknownMemberID, j.MemberID)
	default:
		r := &image.GroupMeta{Group: w.Name, Sequence: w.sequence + 1, Phase: image.PhaseEmpty, StateTime: w.Leader.Wall}
		w.ConvertFor(r, *j)
	}
}
