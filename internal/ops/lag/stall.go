package lag

import (
	"errors"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/rate"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

// maxStalls bounds the result of [Round.Stalls].
const maxStalls = 20

// watched returns the watch of a group after this measurement.
func (g *GroupLag) watched(before *stall.Watch) *stall.Watch {
	f := stall.Facts{Turnover: g.turnover, Now: g.Time, Active: g.active, Members: g.Members, Readers: g.readers}
	if g.Paused || g.held || !before.Wants(&f) {
		return nil
	}
	f.Unmeasured = g.isUnmeasured
	for i := range g.Topics {
		t := &g.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.Err == nil && !p.Unread {
				g.addHeads(&f, t, p)
			}
		}
	}
	f.Turn = rate.LongestTurn(g.maxRate, g.Members, len(f.Heads))
	return before.Next(&f)
}

func (g *GroupLag) isUnmeasured(at stall.Place) bool {
	t := g.Topic(at.Topic)
	if p := t.Partition(at.Partition); p != nil {
		return p.Err != nil
	}
	return t != nil && t.Err != nil || g.Members == 0 && at.At < 0 // an empty group without offsets reads no topic
}

func (g *GroupLag) addHeads(f *stall.Facts, t *TopicLag, p *PartitionLag) {
	for i := range p.parts {
		part := &p.parts[i]
		if part.committed >= 0 {
			f.Commits++
			f.Sum += part.committed
		}
		if part.committed >= 0 && p.Records() == 0 {
			f.SumAtEnd += part.committed
		}
		offset := max(part.next, part.from)
		// Offsets behind an open transaction are not read. A member that reads them too owes a commit, unless only a marker may be left.
		isOpen := offset >= p.log.stable
		if part.amount.Records() == 0 || isOpen && (!part.uncommitted || !part.allKeys() || offset+1 >= p.log.end) {
			continue
		}
		h := stall.Head{Topic: t.Name, Partition: p.Partition, At: offset, Offset: offset, Time: part.amount.oldest, Slots: part.Slots, End: p.log.stable}
		h.Reader = g.readers.Of(t.Name, p.Partition, part.Slots)
		if part.committed < p.log.start || part.allKeys() { // retention and compaction are no progress
			h.At = max(-1, part.committed)
		}
		switch {
		case !t.subscribed:
			h.Evidence = stall.Unsubscribed
		case part.unplaced || part.guessed:
			h.Evidence = stall.Unplaced
		case part.next < 0:
			h.Evidence = stall.Unread
		case part.next == part.committed && !part.hasMore && !isOpen:
			h.Evidence = stall.Last
		}
		if p.log.unreadable != nil {
			h.Unread = p.log.unreadable.Error()
		} else if h.Evidence == stall.Unread {
			h.Unread = "the daemon has not read the records yet"
		}
		f.Heads = append(f.Heads, h)
	}
}

// Stalls returns the [stall.Watch.Suspects] of a group. now is a later measurement than the round's.
func (r *Round) Stalls(now *GroupLag) []stall.Stall {
	stalls := now.watched(r.watches[now.Name]).Suspects()
	return stalls[:min(len(stalls), maxStalls)]
}

// Queued is like [Round.Stalls] for [stall.Watch.Queued].
func (r *Round) Queued(now *GroupLag) []stall.Stall {
	queued := now.watched(r.watches[now.Name]).Queued()
	return queued[:min(len(queued), maxStalls)]
}

// Survey is the stalls of all groups.
type Survey struct {
	Began  time.Time                // the first of the unbroken series of rounds; zero: there is no round
	Stalls map[string][]stall.Stall // the proven ones, by group
	Doubts map[string][]stall.Stall // see [stall.Watch.Doubts]; only of the other groups
	// Early counts the groups that may have stalled before Began, while it is too soon to tell.
	Early int
	// Blind counts the active groups whose logs could not be read. Err is the cause for one of them.
	Blind int
	Err   error
}

func (s *Survey) add(g *GroupLag, w *stall.Watch) {
	cause, blind := w.Blind()
	switch stalls, doubts := w.Stalls(), w.Doubts(); {
	case len(stalls) > 0:
		s.Stalls[g.Name] = stalls
	case len(doubts) > 0:
		s.Doubts[g.Name] = doubts
	case g.Err != nil:
		s.Blind++
		s.Err = g.Err
	case blind:
		s.Blind++
		s.Err = errors.New(cause)
	case g.Time.Sub(s.Began) < stall.Patience && w.WaitsSince(s.Began):
		s.Early++
	}
}
