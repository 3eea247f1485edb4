package mark

import (
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Terms is what a mark needs to know of its lane and its group, at the moment of a decision.
type Terms struct {
	Stored int64 // the lane's stored offset, which the daemon may have advanced
	// All has the stored offsets of all lanes of the partition; nil if the group has none.
	All *keyrange.Frontier
	// Lifted says that the fence admits everything: the group has --force, or some daemon keeps no marks.
	Lifted bool
	// ResumesAfter says that the members may be clients that commit the offset of their last record, and begin one after it.
	ResumesAfter bool
	// OwnOffsets says that the members may keep the lanes' offsets outside Kafka, as --no-merge allows. One member then goes on where
	// another has stopped, which may be beyond the stored offset.
	OwnOffsets bool
}

// allBelow reports whether no lane of the partition has a stored offset at or above start.
func (t Terms) allBelow(start int64) bool {
	if t.All == nil {
		return true
	}
	high, _ := t.All.High(keyrange.Whole())
	return high.Offset < start
}

// standing says what an offset above a mark means.
type standing uint8

const (
	sound    standing = iota // the member has skipped records
	doubtful                 // it may have been served them
	lost                     // it has come to that: the lane waits to be granted again
	breached                 // the member has skipped records, and the lane waits to be merged
)

// origin says how a mark has begun.
type origin uint8

const (
	granted   origin = iota
	inherited        // a former leader has granted the lane
	regranted        // the mark before it was lost
)

// Mark is the offset up to which the owner of a lane has been served. It outlasts the grant until another member gets the lane, since some
// clients keep their position and their records when they get the same partition back.
type Mark struct {
	group string
	place Place
	seen  uint64 // the last [Book.Follow] that has found the lane

	member  string // "": this leader has seen no owner
	client  lane.Client
	lease   keyrange.Lease
	held    bool
	gotAt   time.Duration // when the member got the lane
	freedAt time.Duration // when it gave the lane up, unless held

	to       int64
	former   int64         // no earlier mark of the lane was higher; math.MaxInt64 if that is not known
	since    time.Duration // it rests on the runs from then on
	origin   origin
	standing standing
	// open says that the daemon does not know where the member reads, and takes its next offset as it comes.
	open bool
	// void says that the log was truncated, so that the offsets below the mark may now be those of other records.
	void bool
	// unbegun says that this leader has made the grant, and has seen no fetch under it.
	unbegun bool
	// stopped says that a fetch above the mark was refused.
	stopped bool
	// early has the runs of an inherited mark that have overtaken the [Recalled] ones before them.
	early spans

	// recordEnd is the offset after the record to which the daemon has last advanced the lane; 0: none.
	recordEnd int64

	refused   int64 // the highest offset that was refused
	announced bool  // see [Mark.Lost]
	offer     offer
}

// offer lets a member with [Terms.OwnOffsets] prove a position whose mark was lost. Such a member goes back to its own offset at every
// grant, so it could never read the lane from the stored one. If it asks for that position again after the lane was granted anew, it would
// do so on Kafka too. The zero value is no offer.
type offer struct {
	upTo  int64
	round int // the member may store further progress while it gives the lane up, so there is a second one
}

const offerRounds = 2

// Lost reports whether the lane has to be taken from its member and granted again, and whether this is the first call that says so. m may
// be nil.
func (m *Mark) Lost() (yes, news bool) {
	if m == nil || m.standing != lost {
		return false, false
	}
	news, m.announced = !m.announced, true
	return true, news
}

// IsLost is [Mark.Lost] without the news. m may be nil.
func (m *Mark) IsLost() bool { return m != nil && m.standing == lost }

// LostBy returns the member that has given up a lane with a lost mark, and when; "" if none has. m may be nil.
func (m *Mark) LostBy() (member string, at time.Duration) {
	if m == nil || m.held || m.standing != lost {
		return "", 0
	}
	return m.member, m.freedAt
}

// follow takes the present state of the lane.
func (m *Mark) follow(g *Grant, t func() Terms, now time.Duration) {
	switch {
	case g.Member == "":
		if m.held {
			m.held, m.freedAt = false, now
		}
		return
	case m.held && g.Member == m.member && g.Lease == m.lease:
		m.client = g.Client
		return
	}
	terms := t()
	if g.Member != m.member || m.standing == lost || m.void {
		m.begin(g.Member, terms, now)
	}
	m.held, m.lease = true, g.Lease
	m.unbegun = true
	m.client = g.Client
	m.open = m.open || g.Unset || terms.Lifted
}

// begin makes it the mark of a member that starts at the stored offset.
func (m *Mark) begin(member string, t Terms, now time.Duration) {
	old := *m
	*m = Mark{group: old.group, place: old.place, seen: old.seen, member: member, gotAt: now, since: now, to: t.Stored, recordEnd: old.recordEnd}
	m.former = max(old.former, old.to)
	if old.standing != sound {
		m.former = math.MaxInt64
	}
	switch {
	case old.standing == lost:
		m.origin = regranted
		if t.OwnOffsets {
			m.offer = offer{old.refused, old.offer.round + 1}
		}
	case old.void:
		m.standing = doubtful
	case t.OwnOffsets:
		m.to, m.since = max(old.to, m.to), old.since
		m.origin, m.standing = old.origin, min(old.standing, doubtful)
	case old.member == "": // the member may have held the lane under a former leader
		m.standing = old.standing
	}
}

// update takes the terms before a decision.
func (m *Mark) update(t Terms) {
	m.to = max(m.to, t.Stored)
	if t.Lifted {
		m.open, m.standing = true, min(m.standing, doubtful)
	}
}

func (m *Mark) doubt() { m.standing = max(m.standing, doubtful) }

// settle ends the openness of a mark at an offset. shared says that the reader may belong to another group.
func (m *Mark) settle(offset int64, t Terms, shared bool) {
	m.to, m.open = max(m.to, offset), t.Lifted
	if shared {
		m.doubt()
	}
}

// take raises the mark by a run that continues it.
func (m *Mark) take(r *Run, t Terms, shared bool) {
	m.update(t)
	continues := r.From <= m.to || r.Kind == Served && m.mayBegin(r.From, t) // a connection that has read the lane before makes no claim
	switch r.Kind {
	case Empty:
		if continues {
			m.to = max(m.to, r.To)
		}
	case Deleted:
		if m.to < r.To && t.allBelow(r.To) { // a single slow lane has to go on at the log start
			m.open = true
			m.doubt()
		}
	case Recalled:
		if continues && m.origin == inherited {
			m.to = max(m.to, r.To)
		}
	case Reset:
		if continues {
			m.open = true
			m.doubt() // the next offset may be that of another reader
		}
	case Served:
		switch {
		case r.To <= m.to:
		case m.open:
			m.settle(r.To, t, shared)
		case continues:
			m.to, m.offer = r.To, offer{}
			m.unbegun = false
		case m.origin != regranted:
			// A connection was admitted for another mark. It may still be the member's, such as one that it has had under a former member id.
			m.doubt()
			if m.origin == inherited {
				m.early.add(r.From, r.To)
			}
		}
	}
	for _, s := range m.early {
		if s.from <= m.to {
			m.to = max(m.to, s.to)
		}
	}
}

// AdvancedTo says that the daemon moves the lane's stored offset to a record that nobody has processed. A member that began one offset
// later would skip it, whatever its habit. m may be nil.
func (m *Mark) AdvancedTo(record int64) {
	if m != nil {
		m.recordEnd = record + 1
	}
}

// mayBegin reports whether the first fetch of a grant may be at an offset above the mark.
func (m *Mark) mayBegin(offset int64, t Terms) bool {
	return t.ResumesAfter && m.unbegun && offset == t.Stored+1 && offset != m.recordEnd || offset <= m.offer.upTo
}

// admits reports whether the member may fetch at an offset, and raises the mark to it.
func (m *Mark) admits(offset int64, t Terms, shared bool) bool {
	m.update(t)
	switch {
	case m.open:
		m.settle(offset, t, shared)
	case offset <= m.to, m.mayBegin(offset, t):
		m.to, m.offer = max(m.to, offset), offer{}
		m.unbegun = m.unbegun && (shared || offset < t.Stored) // that may be another reader
	default:
		return false
	}
	return true
}
