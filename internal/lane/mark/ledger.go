package mark

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// maxLedgerBytes bounds the pages of a ledger, each of which costs about pageBytes beside its names. That is room for some 80,000.
	maxLedgerBytes = 32 << 20
	pageBytes      = 360
	// maxSpans bounds each list of a page. A reader adds to one only when it seeks.
	maxSpans = 4
	// claimPause is how long a refusal stands for the same offset. Each claim that is refused makes the leader ask all daemons.
	claimPause = 500 * time.Millisecond
)

// Ledger has the runs that one daemon has served. It is not safe for concurrent use.
type Ledger struct {
	pages    map[Reader]*page
	numbered uint64  // the pages that were ever opened
	bytes    int     // of the pages
	due      []*page // those with unreported runs
	sending  []Run   // see [Ledger.Take]
	whole    time.Time
}

// page has the runs of one reader.
type page struct {
	reader     Reader
	number     uint64
	usedAt     time.Time
	tracks     []*Track
	handed     spans // for a later leader
	unreported spans
	resetAt    int64 // the offset of an unreported [Reset]; -1: none
	due        bool  // it is in [Ledger.due]
}

// NewLedger returns the ledger of a daemon that starts now.
func NewLedger(now time.Time) *Ledger { return &Ledger{pages: make(map[Reader]*page), whole: now} }

// Covers returns the ledger's part of [Coverage.For].
func (l *Ledger) Covers(now time.Time) time.Duration { return now.Sub(l.whole) }

func (l *Ledger) pageOf(r Reader, now time.Time) *page {
	p := l.pages[r]
	if p == nil {
		if l.bytes >= maxLedgerBytes {
			l.evict(now)
		}
		r.Client.ID, r.Place.Topic = strings.Clone(r.Client.ID), strings.Clone(r.Place.Topic)
		l.numbered++
		p = &page{reader: r, number: l.numbered, resetAt: -1}
		l.pages[r] = p
		l.bytes += p.size()
	}
	p.usedAt = now
	return p
}

func (p *page) size() int { return pageBytes + len(p.reader.Client.ID) + len(p.reader.Place.Topic) }

// evict drops the quarter of the pages that has been unused for longest. Their connections have to claim their offsets again.
func (l *Ledger) evict(now time.Time) {
	pages := l.sorted(0)
	slices.SortStableFunc(pages, func(a, b *page) int { return a.usedAt.Compare(b.usedAt) })
	for _, p := range pages[:len(pages)/4+1] {
		if p.due {
			l.whole = now
		}
		for _, t := range p.tracks {
			*t = Track{ledger: l, reader: t.reader}
		}
		delete(l.pages, p.reader)
		l.bytes -= p.size()
		p.due = false
	}
	l.due = slices.DeleteFunc(l.due, func(p *page) bool { return !p.due })
}

// sorted returns the pages that were opened after the one with a number, in that order.
func (l *Ledger) sorted(after uint64) (pages []*page) {
	for _, p := range l.pages { // the order is not seen
		if p.number > after {
			pages = append(pages, p)
		}
	}
	slices.SortFunc(pages, func(a, b *page) int { return cmp.Compare(a.number, b.number) })
	return pages
}

// Add takes a run that has yet to be reported, or a [Recalled] one that this daemon has served before a restart.
func (l *Ledger) Add(r Run, now time.Time) { l.add(l.pageOf(r.Reader, now), r.Kind, r.From, r.To, now) }

func (l *Ledger) add(p *page, kind Kind, from, to int64, now time.Time) {
	switch kind {
	case Recalled:
		p.handed.add(from, to)
		return
	case Empty, Deleted:
		return
	case Served:
		if dropped := p.unreported.add(from, to); dropped {
			l.whole = now
		}
	case Reset:
		p.resetAt = from
	}
	if !p.due {
		p.due = true
		l.due = append(l.due, p)
	}
}

func (p *page) appendUnreported(runs []Run) []Run {
	for _, s := range p.unreported {
		runs = append(runs, Run{p.reader, Served, s.from, s.to})
	}
	if p.resetAt >= 0 {
		runs = append(runs, Run{p.reader, Reset, p.resetAt, p.resetAt})
	}
	return runs
}

// Due reports whether [Ledger.Take] has any runs.
func (l *Ledger) Due() bool { return len(l.due)+len(l.sending) > 0 }

// Take returns the next report for the leader, of about maxBytes at most. It returns the same runs again until [Ledger.Reported] is called.
func (l *Ledger) Take(maxBytes int) []Run {
	if l.sending != nil {
		return l.sending
	}
	taken := 0
	for ; taken < len(l.due) && maxBytes > 0; taken++ {
		p := l.due[taken]
		l.sending = p.appendUnreported(l.sending)
		maxBytes -= p.size()
		p.unreported = p.unreported[:0]
		p.resetAt, p.due = -1, false
	}
	l.due = slices.Delete(l.due, 0, taken)
	return l.sending
}

// Reported says that the leader has the runs of the last [Ledger.Take].
func (l *Ledger) Reported() { l.sending = nil }

// List returns the runs that the leader may lack. With recall it adds all that this daemon remembers, which a new leader needs once.
// A list of more than about maxBytes comes in parts: the first call has after 0, and each further one the last result next, until that is 0.
func (l *Ledger) List(recall bool, after uint64, maxBytes int) (runs []Run, next uint64) {
	var pages []*page
	if recall {
		pages = l.sorted(after)
	} else {
		pages = slices.DeleteFunc(slices.Clone(l.due), func(p *page) bool { return p.number <= after })
		slices.SortFunc(pages, func(a, b *page) int { return cmp.Compare(a.number, b.number) })
	}
	runs = slices.Clone(l.sending) // in each part, since runs may be taken between two of them
	for _, p := range pages {
		if maxBytes <= 0 {
			return runs, after
		}
		runs = p.appendUnreported(runs)
		for i := 0; recall && i < len(p.handed); i++ {
			runs = append(runs, Run{p.reader, Recalled, p.handed[i].from, p.handed[i].to})
		}
		maxBytes -= p.size()
		after = p.number
	}
	return runs, 0
}

// Idle returns how long ago an open connection of a reader has last fetched at an offset that was admitted, or [Never]. Connections whose
// latest claim was refused do not count.
func (l *Ledger) Idle(r Reader, now time.Time) time.Duration {
	idle := Never
	if p := l.pages[r]; p != nil {
		for _, t := range p.tracks {
			if t.refusedSince.IsZero() {
				idle = min(idle, now.Sub(t.fetchedAt))
			}
		}
	}
	return idle
}

// Track follows the fetches of one lane on one connection.
type Track struct {
	ledger *Ledger
	reader Reader
	page   *page // nil: no claim was admitted yet

	from, to   int64 // it may fetch at any of these offsets
	next       int64 // where its last response has ended
	admittedAt time.Time
	fetchedAt  time.Time

	refusedSince, refusedAt time.Time // the first and the last of its latest claims, if they were refused
	refusedOffset           int64
}

// Open returns the track of a connection that begins to fetch a lane. The caller closes it.
func (l *Ledger) Open(r Reader) *Track { return &Track{ledger: l, reader: r} }

// Close ends the track. Its runs stay in the ledger.
func (t *Track) Close() {
	if t.page != nil {
		t.page.tracks = slices.DeleteFunc(t.page.tracks, func(other *Track) bool { return other == t })
		t.page = nil
	}
}

// Admits takes a fetch, and reports whether it may be served without a claim.
//
// A daemon that is cutOff from the leader lets the connection only go on. Its runs may never be reported, so the lane would be granted
// again and again, and each time the same records would repeat.
func (t *Track) Admits(offset int64, cutOff bool, now time.Time) bool {
	if t.page == nil || offset < t.from || offset > t.to || cutOff && offset != t.next {
		return false
	}
	t.fetchedAt, t.page.usedAt = now, now
	t.refusedSince = time.Time{}
	t.next = offset
	return true
}

// Claim returns the claim for a fetch that [Track.Admits] has not admitted. due is false while a refusal of that offset stands.
func (t *Track) Claim(offset int64, now time.Time) (c Claim, due bool) {
	c = Claim{Reader: t.reader, Offset: offset, AdmittedAgo: Never}
	if t.page != nil {
		c.AdmittedAgo = now.Sub(t.admittedAt)
	}
	if t.refusedSince.IsZero() {
		return c, true
	}
	c.RefusedFor = now.Sub(t.refusedSince)
	return c, offset != t.refusedOffset || now.Sub(t.refusedAt) >= claimPause
}

// Decided takes the verdict on the claim of an offset.
func (t *Track) Decided(offset int64, v Verdict, now time.Time) {
	if !v.Admitted {
		if t.refusedSince.IsZero() {
			t.refusedSince = now
		}
		t.refusedAt, t.refusedOffset = now, offset
		return
	}
	if t.page == nil {
		t.page = t.ledger.pageOf(t.reader, now)
		t.page.tracks = append(t.page.tracks, t)
	}
	t.from, t.to = v.From, v.To
	t.next, t.admittedAt = offset, now
	t.fetchedAt, t.refusedSince = now, time.Time{}
	t.page.handed.add(t.from, t.to)
}

// Served takes a response to an admitted fetch, before it is sent. It leads the reader from the offset of the fetch to another.
func (t *Track) Served(from, to int64, now time.Time) {
	if t.page == nil { // its page was evicted while the fetch waited
		t.ledger.Add(Run{t.reader, Served, from, to}, now)
		return
	}
	t.next, t.to = to, max(t.to, to)
	t.ledger.add(t.page, Served, from, to, now)
	t.page.handed.add(t.from, t.to)
}

// Reset takes the response OFFSET_OUT_OF_RANGE to an admitted fetch, before it is sent.
func (t *Track) Reset(offset int64, now time.Time) {
	t.ledger.Add(Run{t.reader, Reset, offset, offset}, now)
}

// spans are stretches of offsets that do not touch, the one that has changed last at the end.
type spans []span

type span struct{ from, to int64 }

// add joins a stretch with those that it touches, and reports whether the oldest had to make room.
func (s *spans) add(from, to int64) (dropped bool) {
	kept := (*s)[:0]
	for _, old := range *s {
		if old.from <= to && from <= old.to {
			from, to = min(from, old.from), max(to, old.to)
		} else {
			kept = append(kept, old)
		}
	}
	dropped = len(kept) == maxSpans
	if dropped {
		kept = slices.Delete(kept, 0, 1)
	}
	kept = append(kept, span{from, to})
	*s = kept
	return dropped
}
