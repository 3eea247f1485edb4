package readers

import (
	"sync"
	"time"
)

// A consumer without an offset shows its reset policy in ListOffsets. That request may use a connection of its own, so it is noted by
// client id and topic.

// maxListings bounds each of the two generations of notes.
const maxListings = 32 << 10

// Listed says which offsets of a topic were requested under a client id. Daemons exchange it as JSON.
type Listed struct {
	Start bool `json:"start,omitempty"`
	// Other stands for a log end, a timestamp, and any request that may have been forgotten.
	Other bool `json:"other,omitempty"`
}

// Add adds the requests of another daemon or client id.
func (l *Listed) Add(o Listed) {
	l.Start = l.Start || o.Start
	l.Other = l.Other || o.Other
}

// FromStart reports whether a reader without an offset has chosen the log start, given its first fetch offset. Some assume 0 unasked.
func (l *Listed) FromStart(first int64) bool { return !l.Other && (l.Start || first == 0) }

type listing struct {
	clientID, topic Client // hashes
	start           bool
}

type listings struct {
	mu         sync.Mutex
	young, old map[listing]time.Time // the last request of each kind
	rotated    time.Time
	forgotten  time.Time // requests up to then may be missing
}

// NoteListOffsets notes a request for the log start offset of some partition of a topic, or for another offset.
func (r *Registry) NoteListOffsets(clientID, topic string, start bool, now time.Time) {
	l, key := &r.listings, listing{ClientOf(clientID, ""), ClientOf(topic, ""), start}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.young) == maxListings {
		l.old, l.young = l.young, nil
		l.forgotten, l.rotated = l.rotated, now
	}
	if l.young == nil {
		l.young = make(map[listing]time.Time)
	}
	l.young[key] = now
}

func (l *listings) within(q *TraceQuery, now time.Time) Listed {
	topic, since := ClientOf(q.Topic, ""), now.Add(-q.Within)
	l.mu.Lock()
	defer l.mu.Unlock()
	has := func(start bool) bool {
		key := listing{q.ClientID, topic, start}
		return latest(l.young[key], l.old[key]).After(since)
	}
	return Listed{Start: has(true), Other: has(false) || l.forgotten.After(since)}
}
