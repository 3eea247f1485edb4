package kind

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// batch holds the decisions that share one record, and the responses that wait for it.
type batch[M any] struct {
	changes   int // 0: there is nothing to write
	members   []*M
	removed   []string
	responses []response
}

type response struct {
	req     event.ReqID
	request event.Event // decided again if the record is stale
	result  event.Result
}

// MarkChanged says that the next record has to be written.
func (w *WorkingCopy[M]) MarkChanged() { w.next.changes++ }

// Changes counts the changes that are not proposed yet.
func (w *WorkingCopy[M]) Changes() int { return w.next.changes }

// MarkDirty includes a member in the next record.
func (w *WorkingCopy[M]) MarkDirty(mb *M) {
	w.MarkChanged()
	if common := w.hooks.Common(mb); !common.dirty {
		common.dirty = true
		w.next.members = append(w.next.members, mb)
	}
}

func (w *WorkingCopy[M]) takeNext() batch[M] {
	b := w.next
	w.next, w.MemberLeft = batch[M]{}, false
	return b
}

// MustQueue reports whether a request must be queued: for a conversion or deletion, or behind queued requests. Requests keep their order,
// or else the repeated join of a static member would be fenced by its first one.
func (w *WorkingCopy[M]) MustQueue() bool { return w.Busy && (w.proposed == nil || len(w.Queue) > 0) }

// Respond sends a response once the state that it shows is committed: that of the member about, or of the whole group if about is nil.
func (w *WorkingCopy[M]) Respond(about *EpochMember, req event.ReqID, request event.Event, result event.Result) {
	if w.outcomeUnknown() {
		w.resolveOutcome()
		about = nil
	}
	switch a := (response{req, request, result}); {
	case w.next.changes > 0 && (about == nil || about.dirty):
		w.next.responses = append(w.next.responses, a)
		w.Leader.Delayed++
	case w.proposed != nil && (about == nil || about.inFlight):
		w.proposed.responses = append(w.proposed.responses, a)
		w.Leader.Delayed++
	default:
		w.Leader.Reply(req, result)
	}
	w.Proceed()
}

// outcomeUnknown reports whether a proposal that was reported as failed may still take effect, and so contradict a response sent now.
func (w *WorkingCopy[M]) outcomeUnknown() bool { return w.sequence < w.failedSequence }

// resolveOutcome forces a record, even an empty one, with the sequence number of the failed one: only one of the two can take effect.
func (w *WorkingCopy[M]) resolveOutcome() {
	if w.outcomeUnknown() && w.proposed == nil {
		w.next.changes++
	}
}

// Proceed proposes one record for all decisions since the last one.
func (w *WorkingCopy[M]) Proceed() {
	if w.Busy || w.next.changes == 0 {
		w.hooks.Publish()
		return
	}
	b := w.next
	b.members = slices.DeleteFunc(b.members, func(mb *M) bool { return w.ByID[w.hooks.Common(mb).ID] != mb })
	sequence := w.sequence + 1
	r, committed := w.hooks.Record(sequence, b.members, b.removed)
	w.hooks.Publish()
	w.takeNext()
	for _, mb := range b.members {
		common := w.hooks.Common(mb)
		common.dirty, common.inFlight = false, true
	}
	w.proposed = &b
	w.ProposeAlone(r, &Waiter{
		Committed: func(o image.Outcome) { w.committed(sequence, o, committed) },
		Failed:    func(code image.Code) { w.failed(sequence, code) },
		Abandoned: func(code image.Code) { w.refuse(b.responses, code) },
	})
}

func (w *WorkingCopy[M]) committed(sequence uint64, o image.Outcome, then func()) {
	if o.Stale && !w.active { // the next kind has handled later requests, which these must not undo
		w.refuse(w.rollBack(), image.CoordinatorNotAvailable)
		return
	}
	if o.Stale {
		for _, a := range w.rollBack() {
			w.Leader.Delayed--
			w.Leader.Dispatch(a.request)
		}
		return
	}
	b := w.proposed
	w.proposed, w.sequence = nil, sequence
	for _, mb := range b.members {
		w.hooks.Common(mb).inFlight = false
	}
	if then != nil {
		then()
	}
	for _, a := range b.responses {
		w.Leader.Delayed--
		w.Leader.Reply(a.req, a.result)
	}
}

func (w *WorkingCopy[M]) failed(sequence uint64, code image.Code) {
	w.refuse(w.rollBack(), code)
	if w.active {
		w.failedSequence = sequence
		w.Leader.Timers.Arm(&w.retry, w.Leader.Now+RetryDelay)
	}
}

// rollBack discards the pending record and all decisions based on it, and returns the responses that waited.
func (w *WorkingCopy[M]) rollBack() []response {
	responses := slices.Concat(w.proposed.responses, w.takeNext().responses)
	w.proposed = nil
	if w.active {
		w.load(true)
	}
	return responses
}

func (w *WorkingCopy[M]) refuse(responses []response, code image.Code) {
	for _, a := range responses {
		w.Leader.Delayed--
		w.Leader.Fail(a.request, code)
	}
}
