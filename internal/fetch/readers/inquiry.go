package readers

import (
	"slices"
	"time"
)

// Inquiry has the leader's questions about single members. Daemons exchange it as JSON.
type Inquiry struct {
	Traces []TraceQuery  `json:"traces,omitempty"`
	Access []AccessQuery `json:"access,omitempty"`
}

// Reply answers an [Inquiry], in its order. Daemons exchange it as JSON.
type Reply struct {
	Traces []Trace  `json:"traces,omitempty"`
	Access []Access `json:"access,omitempty"`

	// The reply was made between these times of the leader.
	Sent, Received time.Time `json:"-"`
}

// Reply answers an inquiry.
func (r *Registry) Reply(in *Inquiry, now time.Time) *Reply {
	out := &Reply{Sent: now, Received: now}
	for i := range in.Traces {
		out.Traces = append(out.Traces, r.trace(&in.Traces[i], now))
	}
	for _, q := range in.Access {
		out.Access = append(out.Access, r.access.ask(q, now))
	}
	return out
}

// InParts answers an inquiry by calls of ask that each fit into a message between daemons. It returns nil if one of them does.
func (in *Inquiry) InParts(ask func(*Inquiry) *Reply) *Reply {
	const maxTraces, maxAccess = 120, 5
	var parts []Inquiry
	for traces := range slices.Chunk(in.Traces, maxTraces) {
		parts = append(parts, Inquiry{Traces: traces})
	}
	for access := range slices.Chunk(in.Access, maxAccess) {
		parts = append(parts, Inquiry{Access: access})
	}
	all := new(Reply)
	for _, part := range parts {
		r := ask(&part)
		if r == nil || len(r.Traces) != len(part.Traces) || len(r.Access) != len(part.Access) {
			return nil
		}
		all.Traces = append(all.Traces, r.Traces...)
		all.Access = append(all.Access, r.Access...)
	}
	return all
}

// Grant is a number that a member was given.
type Grant struct {
	Group  string
	Client Client
	Topic  string
	Number int32
	At     time.Time
	// A first fetch from Low to High, inclusive, is as expected.
	Low, High int64
	// Held says that the member has been served no record since, so that it still fetches at its first offset.
	Held bool
	// Chosen is the offset of a challenge, or 0. No other reader has a reason to be there, so that fetch needs no further attribution.
	Chosen int64
}

// heldDoubt is for how long after a held grant an unexpected offset may be that of another reader, before the member's own first fetch.
const heldDoubt = 2 * time.Second

func (g *Grant) key() holderKey { return holderKey{g.Client, g.Topic, g.Number} }

func (g *Grant) expects(offset int64) bool { return g.Low <= offset && offset <= g.High }

// Reading is the part of the replies that can belong to a [Grant].
type Reading struct {
	// Idle is how long the member has certainly not fetched, since the grant at most.
	Idle time.Duration
	// Fetched says that it may have, last at the offset Last.
	Fetched bool
	Last    int64
	// Own says that an open connection of its own is among the readers. Version is then the highest that it can have used.
	Own     bool
	Version int16
	// First is its first fetch offset, if FirstKnown. Of several candidates it is an expected one, if there is any.
	First      int64
	FirstKnown bool
	// AtChosen says that a connection waits at [Grant.Chosen], which is then First.
	AtChosen bool
	// Lowest is an offset below which it has not begun, if LowestKnown. They are set only if First is not known.
	Lowest      int64
	LowestKnown bool
	// UnknownLibrary is that of any [Run] that may be its own.
	UnknownLibrary bool
	// Listed has the ListOffsets requests under its client id.
	Listed Listed
	// Ambiguous says that a later reply may make First known: this one took too long, or all its fetches may be those of other readers.
	Ambiguous bool
	// Served is the offset after the last records of a lane that it may have been sent; 0: none.
	Served int64
	// Overhead is the highest [Run.Overhead] of the connections that may have sent them.
	Overhead time.Duration
	// If Fetched, these say that all its connections are closed, that one has lately gone back, and that all fetch read_uncommitted.
	Closed, Rewound, Uncommitted bool
}

// Attribute finds a member's fetches in the traces of one index. A nil reply stands for a daemon that has not responded. All groups must
// have been updated since the replies: their members may have the same client id.
func (t *Tracker) Attribute(g Grant, replies []*Reply, index int) Reading {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := attribution{Grant: g, Idle: t.cfg.Now().Sub(g.At)}
	for _, reply := range replies {
		if reply == nil {
			a.Idle, a.partial = 0, true
			continue
		}
		trace := &reply.Traces[index]
		a.Listed.Add(trace.Listed)
		a.rivals.addUsers(trace.Users, reply)
		a.Idle = min(a.Idle, trace.Covered, reply.Sent.Sub(g.At))
		a.partial = a.partial || trace.Covered < reply.Received.Sub(g.At)
		for _, run := range trace.Runs {
			// Behind source NAT a member fetches from other hosts than it has joined from.
			if run.Client == g.Client || t.holders[holderKey{run.Client, g.Topic, g.Number}] == 0 {
				a.add(&run, reply)
			}
		}
	}
	a.Idle = max(a.Idle, 0)
	holders := t.holders[g.key()]
	a.Own = a.open >= max(1, holders)
	died := a.closed > 0 && holders <= 1 // a member in a crash loop may never be seen alive
	a.FirstKnown = (a.Own || died) && a.prompt && !a.doubt && !a.partial
	if a.FirstKnown && g.Low < 0 && (holders > 1 || a.open > 1) { // without a commit, nothing tells its start from another reader's
		a.FirstKnown = slices.Min(a.firsts) == slices.Max(a.firsts)
	}
	switch expected := slices.IndexFunc(a.firsts, g.expects); {
	case a.AtChosen:
		a.First, a.FirstKnown = g.Chosen, true
		a.Ambiguous = false
	case !a.FirstKnown:
	case expected >= 0:
		a.First = a.firsts[expected]
	case g.Low < 0:
		a.First = slices.Min(a.firsts)
	default:
		a.First, a.FirstKnown = t.unexpectedFirst(&a)
		a.Ambiguous = !a.FirstKnown && t.cfg.Now().Sub(g.At) < historyLinger
	}
	if a.Own && a.early && !a.partial && !a.FirstKnown {
		a.Lowest, a.LowestKnown = a.lowest, true
	}
	return a.Reading
}

type attribution struct {
	Grant
	Reading
	open    int // connections of the member's client
	closed  int
	lastAge time.Duration
	firsts  []int64
	prompt  bool  // one of firsts came so soon after the grant that no history has expired in between
	doubt   bool  // the member's first fetch may be missing from firsts
	partial bool  // it may be missing from the replies
	lowest  int64 // of all runs
	early   bool  // like prompt, of any run

	candidates []candidate
	rivals     rivals
}

func (a *attribution) add(run *Run, reply *Reply) {
	maybeSince, surelySince := reply.Received.Sub(a.At), reply.Sent.Sub(a.At)
	if run.Last.Age > maybeSince {
		return
	}
	a.Idle = min(a.Idle, run.Last.Age)
	if !a.Fetched || run.Last.Age < a.lastAge {
		a.Last, a.lastAge = run.Last.Offset, run.Last.Age
	}
	a.Closed = run.Closed && (a.Closed || !a.Fetched)
	a.Uncommitted = run.Uncommitted && (a.Uncommitted || !a.Fetched)
	a.Rewound = a.Rewound || run.Rewound
	if run.Served.Age <= maybeSince {
		a.Served = max(a.Served, run.Served.Offset)
		a.Overhead = max(a.Overhead, run.Overhead)
	}
	if !a.Fetched || run.Lowest() < a.lowest {
		a.lowest = run.Lowest()
	}
	a.early = a.early || maybeSince-run.First.Age < historyLinger
	a.UnknownLibrary = a.UnknownLibrary || run.UnknownLibrary
	a.Fetched = true
	a.Version = max(a.Version, run.Version)
	if run.Client == a.Client && !run.Closed {
		a.open++
	} else if run.Client == a.Client {
		a.closed++
	}
	a.AtChosen = a.AtChosen || a.Chosen > 0 && run.Last.Offset == a.Chosen
	var first Mark
	switch {
	case a.Chosen > 0 && run.Resumed.Offset == a.Chosen && run.Resumed.Age <= maybeSince: // it gets no record there, so any move is a seek
		first = run.Last
	case run.First.Age <= surelySince, run.First.Age <= maybeSince && run.First.Offset >= a.Low:
		first = run.First
	case run.Resumed.Age <= surelySince && run.Resumed.Offset < a.Low: // at a higher offset it may be a retry
		first = run.Resumed
	case a.Low < 0 && run.First.Offset == run.Last.Offset && run.Resumed.Offset == run.Last.Offset: // it has never asked for another
		first = run.First
	case a.Low < 0 && !a.Held && run.Rested > maybeSince && run.Last.Age <= surelySince:
		// It has read the log before the grant, so it is probably another reader. It may confirm a start, but shows none by itself.
		a.firsts = append(a.firsts, run.Last.Offset)
		return
	case a.Held && run.Last.Age <= surelySince && (a.expects(run.Last.Offset) || surelySince >= heldDoubt):
		first = run.Last
	default:
		a.doubt = true
		a.Ambiguous = a.Ambiguous || a.Held || run.First.Age <= maybeSince || run.Last.Age > surelySince
		return
	}
	a.firsts = append(a.firsts, first.Offset)
	a.candidates = append(a.candidates, candidate{*run, reply, first.Offset})
	a.prompt = a.prompt || maybeSince-first.Age < historyLinger
}
