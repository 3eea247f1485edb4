package kind

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Proposal is a pending proposal: a record that is being replicated. It completes when it is committed or fails.
type Proposal struct {
	Waiter *Waiter // nil: none
	Group  *Group  // is busy while the proposal is pending; nil: none

	// A commit is answered from these fields: a Waiter would cost each commit an allocation.
	name    string       // the group's name
	codes   []image.Code // the partitions' error codes, when some were refused before proposing
	req     event.ReqID
	version int16
	commit  bool
	ByEpoch bool // the sender uses the consumer protocol, which has its own code for an outdated commit

	open bool // the proposal is pending
}

// Waiter holds the callbacks of a proposal. At most one of them is called; each may be nil.
type Waiter struct {
	Committed func(image.Outcome) // the record was committed and applied, though perhaps rejected as stale
	Failed    func(image.Code)    // the record was not committed in time, and may be later
	Abandoned func(image.Code)    // leadership has ended: respond, and propose nothing
}

// Committed completes a proposal whose record was committed and applied.
func (r *LeaderState) Committed(f *Proposal, o *image.Outcome) {
	if f.commit {
		r.answerCommitted(f, o)
	}
	if w := f.Waiter; w != nil && w.Committed != nil {
		w.Committed(*o)
	}
}

// Failed completes a proposal that failed.
func (r *LeaderState) Failed(f *Proposal, code image.Code) {
	r.refuseCommit(f, code)
	if w := f.Waiter; w != nil && w.Failed != nil {
		w.Failed(code)
	}
}

// AbandonProposals fails all pending proposals with NotCoordinator, and forgets them.
func (r *LeaderState) AbandonProposals() {
	r.Proposals.Each(func(f *Proposal) {
		r.refuseCommit(f, image.NotCoordinator)
		if w := f.Waiter; w != nil && w.Abandoned != nil {
			w.Abandoned(image.NotCoordinator)
		}
	})
	r.Proposals.forget()
}

// NewProposals returns an empty table, whose first token is 1.
func NewProposals() Proposals { return Proposals{first: 1, next: 1} }

// Proposals holds the pending proposals by token. Tokens are sequential and complete nearly in order, so a ring buffer suffices.
type Proposals struct {
	ring  []Proposal  // its length is a power of two
	first event.Token // the oldest pending token
	next  event.Token
}

// add returns the entry of a new proposal and its token.
func (f *Proposals) add() (*Proposal, event.Token) {
	if int(f.next-f.first) == len(f.ring) {
		f.grow()
	}
	token := f.next
	f.next++
	place := f.at(token)
	place.open = true
	return place, token
}

func (f *Proposals) at(t event.Token) *Proposal { return &f.ring[uint64(t)&uint64(len(f.ring)-1)] }

func (f *Proposals) grow() {
	bigger := make([]Proposal, max(64, 2*len(f.ring)))
	for t := f.first; t < f.next; t++ {
		bigger[uint64(t)&uint64(len(bigger)-1)] = *f.at(t)
	}
	f.ring = bigger
}

// Take removes and returns the proposal with this token. An unknown token, which was forgotten or has completed, gives the zero Proposal.
func (f *Proposals) Take(t event.Token) Proposal {
	if t < f.first || t >= f.next {
		return Proposal{}
	}
	place := f.at(t)
	taken := *place
	*place = Proposal{}
	for f.first < f.next && !f.at(f.first).open {
		f.first++
	}
	return taken
}

// Each calls fn for all pending proposals, oldest first.
func (f *Proposals) Each(fn func(*Proposal)) {
	for t := f.first; t < f.next; t++ {
		if place := f.at(t); place.open {
			fn(place)
		}
	}
}

// forget drops all pending proposals without calling their waiters.
func (f *Proposals) forget() {
	for t := f.first; t < f.next; t++ {
		*f.at(t) = Proposal{}
	}
	f.first = f.next
}
