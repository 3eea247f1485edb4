// Package starts finds the offset at which a group has begun to read a real partition of a view.
//
// On Kafka a partition has one start, and one commit covers all its keys. So the start of a real partition is the lowest first fetch of
// any of its virtual partitions, under the client ids that were told to have no offset there. No fetch has to be attributed to a member:
// one that is slow, has crashed or shares its client id cannot raise it. It is enough that no fetch is missing.
package starts

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

const (
	// patience is shorter than the minute for which daemons remember closed connections.
	patience = 50 * time.Second
	// slack covers the way of an inquiry to a daemon.
	slack = time.Second
	// maxReaders bounds the readers of a real partition beyond those that held it at first: a crash loop may bring ever new client ids.
	maxReaders = 1024

	none = math.MaxInt64
)

// Key names a real partition as a group reads it.
type Key struct {
	Group, View string
	ID          [16]byte
	Partition   int32
	Size        int32 // of the view; a scaling changes it, and keeps the id
}

// Reader is a client id that reads a virtual partition.
type Reader struct {
	ClientID string
	Number   int32
}

// Start is where a group has begun.
type Start struct {
	Offset int64
	// Earliest says that its members choose the log start by themselves.
	Earliest bool
	// Stored says that it was found before an election or a growth, and so may lack a later seek.
	Stored bool
}

// Book is the leader's knowledge of starts. It is safe for concurrent use.
type Book struct {
	// Inquire returns the reply of each daemon that is not known to be down, nil for one that has failed, and whether none is down.
	Inquire func(context.Context, *readers.Inquiry) (replies []*readers.Reply, all bool)
	Now     func() time.Time

	mu    sync.Mutex
	pages map[Key]*page
}

// page has the evidence of one real partition.
type page struct {
	since   time.Time // the first reader was told then
	readers map[Reader]*evidence
	room    int // for further readers
	listed  readers.Listed
	lost    bool  // the start cannot be found any more
	stored  int64 // the start of the readers that were told before the page; none: they are among readers
}

type evidence struct {
	told    bool
	checked time.Time // no fetch is missing up to then
	first   int64     // the lowest offset of the connections that have begun since the page
	// older is that of the others. They are probably another group's, so they count only without first.
	older int64
	// inherited says that it has fetched without being told, so that it began under a former leader.
	inherited bool
}

// Resume takes a start that was stored in place of the evidence of the readers so far, unless the book has that evidence.
func (b *Book) Resume(k Key, s Start) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pages[k] == nil {
		p := b.open(k)
		p.stored, p.listed = s.Offset, readers.Listed{Start: s.Earliest, Other: !s.Earliest}
	}
}

func (b *Book) open(k Key) *page {
	if b.pages == nil {
		b.pages = make(map[Key]*page)
	}
	b.pages[k] = &page{readers: make(map[Reader]*evidence), room: maxReaders, stored: none}
	return b.pages[k]
}

// Told notes that a reader is about to learn that it has no offset, in a real partition without a commit. holders returns the present
// readers of that partition.
func (b *Book) Told(k Key, r Reader, holders func() []Reader) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, now := b.pages[k], b.Now()
	fresh := evidence{checked: now, first: none, older: none}
	if p == nil {
		p = b.open(k)
		for _, h := range holders() {
			p.readers[h] = new(fresh)
		}
	}
	if p.since.IsZero() {
		p.since = now
	}
	if p.readers[r] == nil {
		if p.room == 0 {
			p.lost = true
			return
		}
		p.room--
		p.readers[r] = new(fresh)
	}
	p.readers[r].told = true
}

// Keep forgets all real partitions but the wanted ones.
func (b *Book) Keep(wanted func(Key) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.pages, func(k Key, _ *page) bool { return !wanted(k) })
}

type question struct {
	page *page
	*evidence
}

// Find asks the daemons about real partitions, and returns the starts that are certain. Those that map to false have no commit yet, and
// are looked at until each reader has fetched, since the notes of a daemon end with it. It must be called every few seconds.
func (b *Book) Find(ctx context.Context, committed map[Key]bool) map[Key]Start {
	began := b.Now()
	inquiry, questions := b.plan(committed, began)
	var replies []*readers.Reply
	var all bool
	if len(questions) > 0 {
		replies, all = b.Inquire(ctx, inquiry)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, q := range questions {
		if q.take(replies, i, all) && began.After(q.checked) {
			q.checked = began
		}
	}
	found := make(map[Key]Start)
	for k := range committed {
		if p := b.pages[k]; p != nil {
			if s, ok := p.start(began); ok {
				found[k] = s
			}
		}
	}
	return found
}

func (b *Book) plan(committed map[Key]bool, now time.Time) (inquiry *readers.Inquiry, questions []question) {
	b.mu.Lock()
	defer b.mu.Unlock()
	inquiry = new(readers.Inquiry)
	for k, has := range committed {
		p := b.pages[k]
		if p == nil {
			continue
		}
		for r, e := range p.readers {
			p.lost = p.lost || e.first == none && now.Sub(e.checked) > patience || has && e.inherited && !e.told
			if p.lost || e.first != none && !has { // after the commit it is asked again, for a seek
				continue
			}
			q := readers.TraceQuery{ClientID: readers.ClientOf(r.ClientID, ""), Topic: k.View, ID: k.ID, Number: r.Number, Within: math.MaxInt64}
			if e.told {
				q.Within = now.Sub(p.since) + slack
			}
			inquiry.Traces = append(inquiry.Traces, q)
			questions = append(questions, question{p, e})
		}
	}
	return inquiry, questions
}

// take takes the traces of one index, and reports whether they lack no fetch.
func (q question) take(replies []*readers.Reply, index int, all bool) (complete bool) {
	first, covered := int64(none), true
	var listed readers.Listed
	for _, reply := range replies {
		if reply == nil {
			covered = false
			continue
		}
		trace, age := &reply.Traces[index], reply.Received.Sub(q.page.since)
		covered = covered && trace.Covered >= reply.Received.Sub(q.checked)
		listed.Add(trace.Listed)
		for _, run := range trace.Runs {
			switch {
			case !q.told:
				q.inherited = true
			case run.First.Age <= age:
				first = min(first, run.Lowest())
			case run.Resumed.Age <= age:
				first = min(first, run.Resumed.Offset)
			default:
				q.older = min(q.older, run.Lowest())
			}
		}
	}
	if q.told {
		q.page.listed.Add(listed)
	}
	// A reader asks for the log end where it then fetches, so one that has done it here did not begin at a daemon that is down.
	if q.first != none || covered && (all || listed.Other && !listed.Start) {
		q.first = min(q.first, first)
	}
	return covered && all
}

// start returns the start by the evidence up to a time.
func (p *page) start(now time.Time) (s Start, certain bool) {
	lowest, waiting := p.stored, false
	for _, e := range p.readers {
		switch {
		case e.first != none:
			lowest = min(lowest, e.first)
		case e.checked.Before(now), e.inherited && !e.told:
			return s, false
		default:
			lowest, waiting = min(lowest, e.older), true
		}
	}
	s = Start{Offset: lowest, Earliest: p.listed.FromStart(lowest), Stored: lowest == p.stored}
	// The reader that has asked for the log start may be one that has yet to fetch.
	return s, !p.lost && lowest != none && (s.Earliest || !waiting || !p.listed.Start)
}
