package readers

import (
	"maps"
	"slices"
	"time"
)

const (
	// historyLinger is how long a history outlasts the last request of its connections, once all are closed.
	historyLinger = time.Minute
	// maxClosedRuns bounds the closed connections that are remembered for one number, and maxKept those of all numbers together.
	maxClosedRuns = 4
	maxKept       = 128 << 10
	// maxRuns bounds the runs of a [Trace].
	maxRuns = 16
	// resumeAfter is the pause after which a fetch may belong to another assignment.
	resumeAfter = 2 * time.Second
	// rewindLasts covers the usual pauses between two retries of a record.
	rewindLasts = 30 * time.Second
)

// history has the fetches of a topic under one client id, from any host. It remembers closed connections, since the first request after a
// reconnect would otherwise pass for the first of an assignment. The registry's lock guards it.
type history struct {
	open   map[*topicFetch]struct{}
	closed map[int32]closedRuns
	used   time.Time // the last request of a closed connection
	missed time.Time // likewise, of one whose notes were incomplete
	kept   int       // its share of the registry's
}

type closedRuns struct {
	runs      []runState
	forgotten time.Time // the last request of any run that was dropped
}

type runState struct {
	partitionFetch // named is its last fetch
	client         Client
	version        int16
	committed      bool
	unknown        bool
}

// TraceQuery asks for the fetches of a partition or lane under a client id. Daemons exchange it as JSON.
type TraceQuery struct {
	ClientID Client        `json:"client_id"` // without a host
	Topic    string        `json:"topic"`
	ID       [16]byte      `json:"id"`
	Number   int32         `json:"number"`
	Within   time.Duration `json:"within"` // runs that have been idle for longer are left out
	// The member, for [Trace.Users]. Group is a [GroupKey].
	Client Client `json:"client,omitempty"`
	Group  uint64 `json:"group,omitempty"`
}

// Trace answers a [TraceQuery]. Daemons exchange it as JSON.
type Trace struct {
	Runs []Run `json:"runs,omitempty"`
	// Covered is for how long the daemon has missed or dropped no request, apart from histories that have expired.
	Covered time.Duration `json:"covered"`
	Listed  Listed        `json:"listed,omitzero"`
	Users   []User        `json:"users,omitempty"`
}

// Run describes the requests of one connection for one number.
type Run struct {
	Client  Client `json:"client"`
	Version int16  `json:"version"` // of Fetch
	Closed  bool   `json:"closed,omitempty"`
	First   Mark   `json:"first"`
	Resumed Mark   `json:"resumed"` // the latest request that went back or followed a pause; else the first
	Last    Mark   `json:"last"`

	// Rested is for how long it has asked for no other offset than that of Last.
	Rested time.Duration `json:"rested,omitempty"`
	// Served is the last response with records of a lane, and the offset after them; zero: there was none.
	Served Mark `json:"served,omitzero"`
	// Overhead is the time that the client then took for a response of any size; 0: none was known.
	Overhead time.Duration `json:"overhead,omitempty"`
	// Rewound says that a request of the last [rewindLasts] went back.
	Rewound     bool `json:"rewound,omitempty"`
	Uncommitted bool `json:"uncommitted,omitempty"` // its isolation level
	// UnknownLibrary says that the daemon does not know the habits of the client's library.
	UnknownLibrary bool `json:"unknown_library,omitempty"`
	// Misdated says that First or Resumed may be much older: the request has waited for a frozen daemon.
	Misdated bool `json:"misdated,omitempty"`
}

// Lowest returns the lowest offset at which the connection has begun or resumed.
func (r Run) Lowest() int64 { return min(r.First.Offset, r.Resumed.Offset) }

// Mark is one request of a [Run].
type Mark struct {
	Offset int64         `json:"offset"`
	Age    time.Duration `json:"age"`
}

// CoverFrom says that requests before a time may be missing, such as those before the daemon's start.
func (r *Registry) CoverFrom(t time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.covered = latest(r.covered, t)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// openHistory adds a connection's topic to its history. The lock is held.
func (r *Registry) openHistory(t *topicFetch) {
	r.expireHistories(t.conn.last)
	if r.histories == nil {
		r.histories = make(map[string]*history)
	}
	h := r.histories[t.historyKey]
	if h == nil {
		h = &history{open: make(map[*topicFetch]struct{}), kept: topicNotes}
		r.histories[t.historyKey] = h
		r.kept += h.kept
	}
	h.open[t] = struct{}{}
}

func (r *Registry) expireHistories(now time.Time) {
	if now.Sub(r.expired) < historyLinger {
		return
	}
	r.expired = now
	for key, h := range r.histories {
		if len(h.open) == 0 && now.Sub(h.used) > historyLinger {
			r.dropHistory(key)
		}
	}
}

func (r *Registry) dropHistory(key string) {
	r.kept -= r.histories[key].kept
	delete(r.histories, key)
}

// closeHistory keeps the runs of a connection's topic. The connection's goroutine holds the lock.
func (r *Registry) closeHistory(t *topicFetch) {
	h := r.histories[t.historyKey]
	delete(h.open, t)
	h.used = latest(h.used, t.conn.last)
	if t.conn.missed {
		h.missed = h.used
	}
	if r.kept+len(t.partitions) > maxKept {
		r.covered = latest(r.covered, h.used)
		if len(h.open) == 0 {
			r.dropHistory(t.historyKey)
		}
		return
	}
	if h.closed == nil {
		h.closed = make(map[int32]closedRuns)
	}
	for number, p := range t.partitions {
		closed := h.closed[number]
		if len(closed.runs) == maxClosedRuns {
			closed.forgotten = latest(closed.forgotten, closed.runs[0].named)
			closed.runs = slices.Delete(closed.runs, 0, 1)
		} else {
			h.kept++
			r.kept++
		}
		closed.runs = append(closed.runs, t.snapshot(p))
		h.closed[number] = closed
	}
}

func (t *topicFetch) snapshot(p *partitionFetch) runState {
	run := runState{*p, t.client, t.version, t.committed, t.unknown}
	run.named = t.lastFetch(p)
	return run
}

func (tr *Trace) add(q *TraceQuery, run runState, closed bool, now time.Time) {
	switch {
	case now.Sub(run.named) > q.Within:
	case len(tr.Runs) == maxRuns:
		tr.Covered = 0
	default:
		tr.Runs = append(tr.Runs, Run{
			Client: run.client, Version: run.version, Closed: closed,
			First: Mark{run.first, now.Sub(run.began)}, Resumed: Mark{run.resumed, now.Sub(run.resumedAt)}, Last: Mark{run.last, now.Sub(run.named)},
			Rewound: now.Sub(run.rewoundAt) < rewindLasts, Uncommitted: !run.committed, UnknownLibrary: run.unknown,
			Rested: now.Sub(run.movedAt), Overhead: run.overhead,
		})
		if run.served > 0 {
			tr.Runs[len(tr.Runs)-1].Served = Mark{run.served, now.Sub(run.servedAt)}
		}
	}
}

func (r *Registry) trace(q *TraceQuery, now time.Time) Trace {
	tr, open := r.traceClosed(q, now)
	tr.Listed = r.listings.within(q, now)
	tr.Users = r.users.beside(q, now)
	for _, t := range open {
		t.conn.mu.Lock()
		if p := t.partitions[q.Number]; p != nil {
			tr.add(q, t.snapshot(p), false, now)
		}
		if t.conn.missed {
			tr.Covered = 0
		}
		t.conn.mu.Unlock()
	}
	r.markMisdated(tr.Runs, now)
	return tr
}

func (r *Registry) traceClosed(q *TraceQuery, now time.Time) (tr Trace, open []*topicFetch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	tr.Covered = now.Sub(r.covered)
	for _, key := range []string{historyKey(q.ClientID, false, []byte(q.Topic)), historyKey(q.ClientID, true, q.ID[:])} {
		h := r.histories[key]
		if h == nil {
			continue
		}
		open = slices.AppendSeq(open, maps.Keys(h.open))
		tr.Covered = min(tr.Covered, now.Sub(h.missed), now.Sub(h.closed[q.Number].forgotten))
		for _, run := range h.closed[q.Number].runs {
			tr.add(q, run, true, now)
		}
	}
	return tr, open
}

func historyKey(clientID Client, byID bool, topic []byte) string {
	return string(appendKey(nil, clientID, false, byID, topic))
}
