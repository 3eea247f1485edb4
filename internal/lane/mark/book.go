package mark

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// claimPatience is how long a connection must have been refused before it counts as the member's. Until then the member's own first fetch
// may still come.
const claimPatience = 2 * time.Second

// Book has the marks of all groups, on the Raft leader. There is one for each lane of a group with members. Times are on the state
// machine's clock.
type Book struct {
	terms    func(group string, p Place) Terms
	groups   map[string]*chapter
	byPlace  map[Place][]*Mark
	follows  uint64
	complete time.Duration // no run has been lost since then
	absent   bool          // see [Coverage.Absent]
}

// chapter has the marks of one group.
type chapter struct {
	marks  map[Place]*Mark
	breach *Breach // the first that was not taken yet
	// ended has the highest mark of the lanes that are gone, by [Place.partition]. Such a lane may come back under its old number.
	ended map[Place]int64
}

// partition returns the place without its range and its order.
func (p Place) partition() Place {
	return Place{Topic: p.Topic, ID: p.ID, Lane: lane.Lane{Partition: p.Lane.Partition}}
}

// Breach is the proof that a member has skipped records.
type Breach struct {
	Reader       Reader
	Mark, Offset int64
	ByCommit     bool
}

// Grant is the state of a lane in the image.
type Grant struct {
	Place  Place
	Member string // "": the lane is free, or a worker has it
	Client lane.Client
	Lease  keyrange.Lease
	// Unset says that OffsetFetch gives the lane no offset, so that its member starts by its reset policy.
	Unset bool
}

// NewBook returns the book of a new leader.
func NewBook(terms func(group string, p Place) Terms) *Book {
	return &Book{terms: terms, groups: make(map[string]*chapter), byPlace: make(map[Place][]*Mark)}
}

// Follow takes all lanes of a group, after each change of their owners or of their cut. inherits says that they are those that a former
// leader has left.
func (b *Book) Follow(group string, grants iter.Seq[Grant], inherits bool, now time.Duration) {
	b.follows++
	c, first := b.groups[group], false
	if c == nil {
		c, first = &chapter{marks: make(map[Place]*Mark), ended: make(map[Place]int64)}, true
		b.groups[group] = c
	}
	for g := range grants {
		terms := func() Terms { return b.terms(group, g.Place) }
		m, isNew := c.marks[g.Place], false
		if m == nil {
			m, isNew = &Mark{group: group, place: g.Place, since: now, former: c.ended[g.Place.partition()]}, true
			c.marks[g.Place] = m
			b.byPlace[g.Place] = append(b.byPlace[g.Place], m)
			if inherits || first { // former members have read the lane
				m.former = math.MaxInt64
			}
			if inherits || first && terms().OwnOffsets {
				m.doubt()
			}
		}
		m.seen = b.follows
		m.follow(&g, terms, now)
		if isNew && inherits && m.held {
			m.origin, m.unbegun = inherited, false
		}
	}
	b.sweep(c)
}

// Forget drops the marks of a group that has no members any more.
func (b *Book) Forget(group string) {
	if c := b.groups[group]; c != nil {
		b.follows++
		b.sweep(c)
		delete(b.groups, group)
	}
}

// sweep drops the marks of the lanes that the last [Book.Follow] has not found.
func (b *Book) sweep(c *chapter) {
	maps.DeleteFunc(c.marks, func(p Place, m *Mark) bool {
		if m.seen == b.follows {
			return false
		}
		c.ended[p.partition()] = max(c.ended[p.partition()], m.to)
		b.byPlace[p] = slices.DeleteFunc(b.byPlace[p], func(other *Mark) bool { return other == m })
		if len(b.byPlace[p]) == 0 {
			delete(b.byPlace, p)
		}
		return true
	})
}

// Of returns the mark of a group's lane, or nil.
func (b *Book) Of(group string, p Place) *Mark {
	if c := b.groups[group]; c != nil {
		return c.marks[p]
	}
	return nil
}

// Truncated says that the log of a lane has lost records. Its mark begins anew at its next grant.
func (b *Book) Truncated(group string, p Place) {
	if m := b.Of(group, p); m != nil {
		m.void = true
	}
}

// marksOf returns the marks of the members that a reader may be, and how many of them hold the lane now. Behind source NAT a member fetches
// from other hosts than it has joined from, so the client id alone decides if no member has the host too.
func (b *Book) marksOf(r *Reader) (marks []*Mark, held int) {
	exact := slices.ContainsFunc(b.byPlace[r.Place], func(m *Mark) bool { return m.held && m.client.Matches(r.Client) })
	for _, m := range b.byPlace[r.Place] {
		if m.member != "" && (m.client.Matches(r.Client) || !exact && m.client.ID == r.Client.ID) {
			marks = append(marks, m)
			if m.held {
				held++
			}
		}
	}
	return marks, held
}

// Take raises the marks that some runs continue. It sorts the runs.
func (b *Book) Take(runs []Run) {
	slices.SortStableFunc(runs, func(x, y Run) int { return cmp.Compare(x.From, y.From) })
	for i := range runs {
		r := &runs[i]
		marks, held := b.byPlace[r.Reader.Place], 0
		if r.Kind != Empty && r.Kind != Deleted {
			marks, held = b.marksOf(&r.Reader)
		}
		for _, m := range marks {
			m.take(r, b.terms(m.group, m.place), held > 1)
		}
	}
}

// Cover takes the coverage of the runs that the leader has just collected.
func (b *Book) Cover(c Coverage, now time.Duration) { b.complete, b.absent = now-c.For, c.Absent }

// Claim decides a claim. If it is refused, gaps has the offsets that may yet turn out to be served or empty. final says that the leader has
// looked into those. changed then has the groups that have lost a mark by the claim, or have a breach.
func (b *Book) Claim(c *Claim, final bool, now time.Duration) (v Verdict, gaps []Gap, changed []string) {
	marks, held := b.marksOf(&c.Reader)
	v = Verdict{Admitted: held == 0 || plant.UnfencedFetch, From: c.Offset, To: c.Offset} // only members are fenced
	for _, m := range marks {
		if t := b.terms(m.group, m.place); m.admits(c.Offset, t, held > 1) {
			v = Verdict{Admitted: true, From: min(v.From, max(t.Stored, 0)), To: max(v.To, m.to)}
		} else if m.held {
			gaps = append(gaps, Gap{m.place, m.to, c.Offset})
		}
	}
	if v.Admitted {
		return v, nil, nil
	}
	for _, m := range marks {
		m.stopped = m.stopped || final
		if !final || !m.held || c.RefusedFor < claimPatience {
			continue
		}
		// A breach needs the proof that the fetch is the member's. A mark that may be lost does not: its member would wait for ever if it
		// commits only after further records, and a stranger causes no more than one new grant.
		isMember := held == 1 && c.OthersIdle > min(now-m.gotAt, c.AdmittedAgo)
		if (isMember || b.mayBeLost(m)) && b.exceed(m, c.Offset, ByFetch) {
			changed = append(changed, m.group)
		}
	}
	return Verdict{}, gaps, changed
}

// Unproven returns the gap that the leader has to look into before it decides the commit of a lane by a member, if there is one. An empty
// member id stands for the lane's owner.
func (b *Book) Unproven(group string, p Place, member string, offset int64) (_ Gap, found bool) {
	m := b.Of(group, p)
	if m == nil || offset <= m.to || !m.held || member != "" && member != m.member || m.standing >= lost {
		return Gap{}, false
	}
	m.update(b.terms(group, p))
	return Gap{p, m.to, offset}, offset > m.to && !m.open
}

// Via says how a member has shown an offset.
type Via uint8

// The ways.
const (
	ByFetch Via = iota
	ByCommit
	ByAnonymous // a transaction that names no member, and so may be that of a former owner
)

// Commit decides the commit of a lane by its owner, after the leader has looked into [Book.Unproven]. stored is the lane's present offset.
// changed says that the group has lost a mark by the commit, or has a breach.
func (b *Book) Commit(group string, p Place, stored, offset int64, via Via) (admitted, changed bool) {
	m := b.Of(group, p)
	if m == nil {
		return offset <= stored, false
	}
	m.to = max(m.to, stored) // the commit may be a rewind, after which the member may come back
	if offset <= m.to {
		return true, false
	}
	m.update(b.terms(group, p))
	if m.open || plant.UnfencedCommit || plant.LostMarkTrusted && m.origin == inherited {
		m.to = offset
		return true, false
	}
	return false, b.exceed(m, offset, via)
}

// mayBeLost reports whether a member may have been served more than its mark shows. An absent daemon admits no connection anew, so it
// cannot have served a lane that was granted again since it went.
func (b *Book) mayBeLost(m *Mark) bool {
	return m.standing == doubtful || m.since < b.complete || b.absent && m.origin != regranted
}

// exceed takes an offset of the member above its mark, and reports whether that changes anything.
func (b *Book) exceed(m *Mark, offset int64, via Via) (changed bool) {
	if via == ByAnonymous && !m.stopped { // an owner that has got there, by a seek or under a lost mark, also fetches there
		return false
	}
	m.refused = max(m.refused, offset)
	switch {
	case m.standing >= lost:
		return false
	case b.mayBeLost(m), 0 < m.offer.round && m.offer.round < offerRounds:
		m.standing = lost
		return true
	// Some clients commit a revoked partition late, even under a new member id, or keep its offset in a map. That is no proof of a skip:
	// a member that has sought forward also fetches there.
	case via == ByCommit && offset <= m.former && !m.stopped:
		return false
	}
	m.standing = breached
	if c := b.groups[m.group]; c.breach == nil {
		c.breach = &Breach{Reader{m.client, m.place}, m.to, offset, via != ByFetch}
	}
	return true
}

// TakeBreach returns the first breach of a group since the last call, or nil.
func (b *Book) TakeBreach(group string) *Breach {
	c := b.groups[group]
	if c == nil {
		return nil
	}
	breach := c.breach
	c.breach = nil
	return breach
}
