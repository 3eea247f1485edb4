package httpapi

import (
	"slices"
	"strings"
)

// pager selects a page in one pass over groups that come in any order. Its memory is in proportion to the page.
type pager struct {
	query         groupsQuery
	counts        GroupsPage
	before, after selection // the matching groups nearest to the start of the page
}

func newPager(q groupsQuery) *pager {
	p := &pager{query: q, counts: GroupsPage{States: map[string]int{}}}
	p.after = selection{n: q.limit + 1, order: p.compare} // one more: the start of the next page
	p.before = selection{n: q.limit, order: func(a, b GroupSummary) int { return p.compare(b, a) }}
	return p
}

func (p *pager) key(g GroupSummary) sortKey {
	switch {
	case !p.query.emptyLast:
		return sortKey{rankByName, g.Group}
	case g.State == stateEmpty:
		return sortKey{rankEmpty, g.Group}
	}
	return sortKey{rankActive, g.Group}
}

func (p *pager) compare(a, b GroupSummary) int { return p.key(a).compare(p.key(b)) }

func (k sortKey) compare(o sortKey) int {
	if k.rank != o.rank {
		return int(k.rank) - int(o.rank)
	}
	return strings.Compare(k.name, o.name)
}

func (p *pager) add(g GroupSummary) {
	q := &p.query
	p.counts.Total++
	p.counts.States[g.State]++
	if len(q.states) > 0 && !slices.Contains(q.states, g.State) || q.contains != "" && !strings.Contains(strings.ToLower(g.Group), q.contains) {
		return
	}
	p.counts.Matching++
	if p.key(g).compare(q.from) < 0 {
		p.counts.Offset++
		p.before.add(g)
	} else {
		p.after.add(g)
	}
}

func (p *pager) page() Groups {
	page, groups := p.counts, p.after.sorted()
	if limit := p.query.limit; len(groups) > limit {
		page.Next, groups = p.key(groups[limit]).cursor(), groups[:limit]
	}
	if before := p.before.sorted(); len(before) > 0 {
		start := p.key(before[len(before)-1])
		if len(before) == page.Offset { // the first page also shows groups that are created later
			start = p.key(GroupSummary{})
		}
		page.Previous = start.cursor()
	}
	if groups == nil {
		groups = []GroupSummary{}
	}
	return Groups{Groups: groups, Page: &page}
}

// selection keeps the first n groups of an order.
type selection struct {
	n       int
	order   func(a, b GroupSummary) int
	kept    []GroupSummary // at most 2n
	trimmed bool           // kept[:n] is sorted, and groups after kept[n-1] are not needed
}

func (s *selection) add(g GroupSummary) {
	if s.trimmed && s.order(g, s.kept[s.n-1]) > 0 {
		return
	}
	s.kept = append(s.kept, g)
	if len(s.kept) == 2*s.n {
		s.kept, s.trimmed = s.sorted(), true
	}
}

func (s *selection) sorted() []GroupSummary {
	slices.SortFunc(s.kept, s.order)
	return s.kept[:min(s.n, len(s.kept))]
}
