package cache

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Groups with different rules of order share the reads and the records of a log. A segment has the records once, and an index for each rule
// under which their slots differ. A log of lanes is indexed for both rules by key, and for each further rule that a reader has named.

// laneID names the records of a lane in its log.
type laneID struct {
	order order.Rule
	slots keyrange.Range
}

// laneIDOf gives a whole partition the zero rule, for which each segment has an index.
func laneIDOf(rule order.Rule, slots keyrange.Range) laneID {
	if slots == keyrange.Whole() {
		return laneID{slots: slots}
	}
	return laneID{rule, slots}
}

func laneIDOfSelector(s fetch.Selector) laneID { return laneIDOf(s.Order, s.Slots) }

// laneID returns the lane of a part that is one.
func (p *Part) laneID() laneID { return laneIDOf(p.Order, p.Ranges[0]) }

// orderedIndex is the index of a segment under one rule.
type orderedIndex struct {
	order order.Rule
	*split.Index
}

// indexFor returns nil if the segment was not indexed for a rule. After [logCache.indexBy] it was.
func (s *segment) indexFor(rule order.Rule) *split.Index {
	if s.index == nil || s.index.Serves(rule) {
		return s.index
	}
	for _, x := range s.ordered {
		if x.order == rule {
			return x.Index
		}
	}
	return nil
}

// indexOf returns the index from which a part with key ranges is served.
func (s *segment) indexOf(p *Part) *split.Index { return s.indexFor(p.laneID().order) }

// indexBy makes sure that all segments of a log of lanes have an index for a rule. At the first use of a rule it drops them, and disowns the
// reads in flight: a thinned or spilled segment lacks the headers from which slots follow.
func (l *logCache) indexBy(rule order.Rule) {
	if rule.By == order.Key || slices.Contains(l.orders, rule) {
		return
	}
	l.orders = append(slices.Clip(l.orders), rule.Clone())
	l.forgetRecords()
}

// orderedIndexes returns the further indexes of the splitter's present chunk.
func orderedIndexes(s *split.Splitter, byKey *split.Index, rules []order.Rule) (indexes []orderedIndex) {
	for _, rule := range rules {
		if !byKey.Serves(rule) {
			indexes = append(indexes, orderedIndex{rule, s.Reindex(byKey, rule)})
		}
	}
	return indexes
}
