package rate

import (
	"maps"
	"time"
)

// This file tells a limited group's member from another reader with its client id and host, which fetches the same partition.
//
// For example, one connection has been served the offsets 0 to 120, and another 0 to 80. The group then commits 110. Only the first can have
// brought that record, so the second is no member's. It would not be either if it had begun at 500.
//
// Two readers that begin level would stay so, and a commit might never fall between them. So the one that trails gets larger responses,
// and they overtake each other.
//
// The invariants are:
//
//   - A reader is disowned only in favour of one that is served beside it. So one reader of each partition stays limited.
//   - Only a commit that rises while the reader takes turns counts. A member may well begin, or seek, below an older one.

// Two readers share a place once they have been served it in turns sharedTurns times, without a pause of turnLasts. A lane that moves
// between two members changes its reader less often.
const (
	sharedTurns = 6
	turnLasts   = 30 * time.Second
)

// Place is a partition or lane as one client fetches it, in one generation of the group.
type Place struct {
	ClientID, Host, Topic string
	Number, Generation    int32
}

// turns has the recent readers of a place.
type turns struct {
	reads     map[*Reader]*read
	last      *Reader
	changes   int
	changedAt time.Time
}

// read is what one reader has been served of a place.
type read struct {
	from, to  int64 // the lowest offset, and the one after the highest
	before    int64 // the value of to without the last response
	began, at time.Time
	looked    bool
	committed int64 // at the last look
}

func (t *turns) shared() bool { return t.changes >= sharedTurns && len(t.reads) > 1 }

// expire forgets the readers that have stopped, and reports whether none is left.
func (t *turns) expire(now time.Time) bool {
	maps.DeleteFunc(t.reads, func(_ *Reader, r *read) bool { return now.Sub(r.at) > turnLasts })
	if now.Sub(t.changedAt) > turnLasts {
		t.changes = 0
	}
	return len(t.reads) == 0
}

// Served notes that a reader gets the offsets of a place from one up to another. It reports whether the reader shares the place.
func (b *Bucket) Served(r *Reader, at Place, from, to int64) (shared bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.turns == nil {
		b.turns = make(map[Place]*turns)
	}
	if b.turns[at] == nil {
		b.turns[at] = &turns{reads: make(map[*Reader]*read)}
	}
	t := b.turns[at]
	if t.last != r {
		t.last, t.changedAt = r, b.at
		t.changes++
	}
	if t.reads[r] == nil {
		t.reads[r] = &read{from: from, began: b.at}
	}
	own := t.reads[r]
	own.from, own.before = min(own.from, from), max(own.to, from)
	own.to, own.at = max(own.to, to), b.at
	for _, other := range t.reads {
		r.trails = r.trails || t.shared() && other != own && other.to >= own.to
	}
	return t.shared()
}

// Disowns reports whether the group's offsets of some places prove that a reader is no member's. The reader has just been served those
// places, and that response has not been sent.
func (b *Bucket) Disowns(r *Reader, places []Place, committed []int64) (disowned bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, at := range places {
		if t := b.turns[at]; t != nil && t.reads[r] != nil {
			disowned = t.disowns(t.reads[r], committed[i]) || disowned
		}
	}
	if disowned {
		for _, t := range b.turns {
			delete(t.reads, r)
		}
	}
	return disowned
}

func (t *turns) disowns(own *read, committed int64) (disowned bool) {
	rose := own.looked && committed > own.committed
	own.looked, own.committed = true, committed
	if !rose || own.from < committed && committed <= own.before {
		return false
	}
	for _, other := range t.reads {
		switch {
		case other == own || committed <= other.from || committed > other.to:
		case other.at.Before(own.began): // it may be the same client, before a reconnect
			return false
		default:
			disowned = true
		}
	}
	return disowned
}
