package readers

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"
)

// Question asks how a group fetches a topic or view.
type Question struct {
	Group, Topic string
	Partitions   []int32 // whose positions are wanted; ascending

	prove bool // it comes from [Tracker.Wanted]
}

// Answer answers a [Question] as well as is known. It is fit for lag, and not for advancing an offset.
type Answer struct {
	// Uncommitted says that the members fetch read_uncommitted, or that the last ones did.
	Uncommitted bool
	// Positions lacks the partitions without an owner.
	Positions map[int32]Position
}

// Position has the first and the last fetch offset of a partition's owner, the lowest ones if it has several; -1: not known.
type Position struct{ Began, Last int64 }

// poll is one call of [Tracker.Poll].
type poll struct {
	*Tracker
	began    time.Time
	queries  []Query
	index    map[clientTopic]int // into queries
	reports  []Report            // by queries; their fetches ascend by number
	complete bool                // all daemons have responded
}

type clientTopic struct {
	client Client
	topic  string
}

// Poll asks all daemons, and returns an answer for each question.
func (t *Tracker) Poll(ctx context.Context, questions []Question) []Answer {
	s := poll{Tracker: t, began: t.cfg.Now(), index: make(map[clientTopic]int), complete: true}
	for i := range questions {
		s.plan(&questions[i])
	}
	if len(s.queries) > 0 {
		s.ask(ctx)
	}
	answers := make([]Answer, len(questions))
	for i := range questions {
		answers[i] = s.answer(&questions[i])
	}
	return answers
}

func (q *Question) wants(partition int32) bool {
	_, ok := slices.BinarySearch(q.Partitions, partition)
	return ok
}

// plan adds the queries for a question.
func (s *poll) plan(q *Question) {
	id, known := s.cfg.TopicID(q.Topic)
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[q.Group]
	if g == nil || !known {
		return
	}
	for _, m := range g.members {
		mt := m.topics[q.Topic]
		if mt == nil {
			continue
		}
		i, ok := s.index[clientTopic{m.client, q.Topic}]
		if !ok {
			i = len(s.queries)
			s.index[clientTopic{m.client, q.Topic}] = i
			s.queries = append(s.queries, Query{Client: m.client, Topic: q.Topic, ID: id})
		}
		for a, h := range mt.holdings {
			if mt.id != id {
				h.began, h.settled = -1, false
			}
			if q.wants(a.Partition) || q.prove && !m.committed && !mt.proven && !mt.refuted {
				s.queries[i].Numbers = append(s.queries[i].Numbers, a.Number)
			}
		}
		mt.id = id
	}
}

func (s *poll) ask(ctx context.Context) {
	for i := range s.queries {
		slices.Sort(s.queries[i].Numbers)
		s.queries[i].Numbers = slices.Compact(s.queries[i].Numbers)
	}
	s.reports = make([]Report, len(s.queries))
	for _, reports := range s.cfg.Ask(ctx, s.queries) {
		s.complete = s.complete && reports != nil
		for i := range reports {
			s.reports[i].Add(reports[i])
		}
	}
	for _, r := range s.reports {
		slices.SortFunc(r.Fetches, func(a, b Fetch) int { return cmp.Compare(a.Number, b.Number) })
	}
}

func (s *poll) answer(q *Question) (a Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[q.Group]
	if g == nil {
		return a
	}
	if g.topics[q.Topic] == nil {
		g.topics[q.Topic] = new(isolation)
	}
	level := g.topics[q.Topic]
	var seen Report
	for _, m := range g.members {
		mt := m.topics[q.Topic]
		i, asked := s.index[clientTopic{m.client, q.Topic}]
		if mt == nil || !asked {
			continue
		}
		r := &s.reports[i]
		seen.Add(Report{Committed: r.Committed || m.committed, Uncommitted: r.Uncommitted})
		if q.prove {
			mt.refuted = r.Uncommitted
			mt.proven = !r.Uncommitted && (mt.proven || s.proves(r, m, q.Topic, level.polled))
		}
		for assigned, h := range mt.holdings {
			if q.wants(assigned.Partition) {
				a.add(assigned.Partition, s.position(h, r.of(assigned.Number), s.holders[holderKey{m.client, q.Topic, assigned.Number}]))
			}
		}
	}
	if seen.Committed || seen.Uncommitted {
		level.uncommitted = !seen.Committed
	}
	if q.prove {
		level.polled = s.began
		level.committed = s.complete && g.allProven(q.Topic, s.began)
	}
	a.Uncommitted = level.uncommitted
	return a
}

func (a *Answer) add(partition int32, p Position) {
	if other, ok := a.Positions[partition]; ok {
		p = Position{min(p.Began, other.Began), min(p.Last, other.Last)}
	}
	if a.Positions == nil {
		a.Positions = make(map[int32]Position)
	}
	a.Positions[partition] = p
}

// of returns the fetches of a number.
func (r *Report) of(number int32) []Fetch {
	from := sort.Search(len(r.Fetches), func(i int) bool { return r.Fetches[i].Number >= number })
	to := sort.Search(len(r.Fetches), func(i int) bool { return r.Fetches[i].Number > number })
	return r.Fetches[from:to]
}

// proves reports whether one of the fetches is a member's. Others may share its client id and host: a former owner, or members of
// other groups. So one of its numbers must have been fetched since it was assigned and since the last poll, on a connection for each
// member that holds it.
func (s *poll) proves(r *Report, m *member, topic string, polled time.Time) bool {
	if !s.complete || s.began.Sub(polled) >= validFor {
		return false
	}
	for a, h := range m.topics[topic].holdings {
		recent := s.fetchedAfter(s.fetchedAfter(r.of(a.Number), h.before), polled)
		if len(recent) >= s.holders[holderKey{m.client, topic, a.Number}] {
			return true
		}
	}
	return false
}

// fetchedAfter returns the fetches with a request after a time. Reports are made after the poll began, so it errs towards none.
func (s *poll) fetchedAfter(fetches []Fetch, t time.Time) []Fetch {
	return slices.DeleteFunc(slices.Clone(fetches), func(f Fetch) bool { return !s.began.Add(-f.Idle).After(t) })
}

// position returns the position of a holding's member, given the fetches of its number by its client, and how many members these may
// belong to. Among fetches that it cannot tell apart it takes the lowest offsets, so that lag errs upwards.
func (s *poll) position(h *holding, fetches []Fetch, holders int) Position {
	active := s.fetchedAfter(fetches, h.before)
	if len(active) >= holders { // the others are of former owners
		fetches = active
	}
	assignedFor := s.cfg.Now().Sub(h.after)
	if newer := slices.DeleteFunc(slices.Clone(fetches), func(f Fetch) bool { return f.Age > assignedFor }); len(newer) > 0 {
		fetches = newer
	}
	if len(fetches) == 0 {
		return Position{h.began, -1}
	}
	p := Position{fetches[0].Lowest, fetches[0].Last}
	for _, f := range fetches {
		p = Position{min(p.Began, f.Lowest), min(p.Last, f.Last)}
	}
	switch {
	case !h.settled:
		h.began, h.settled = p.Began, len(active) >= holders
	case len(fetches) == 1 && holders == 1: // a seek lowers it; a new connection does not raise it
		h.began = min(h.began, p.Began)
	}
	return Position{h.began, p.Last}
}
