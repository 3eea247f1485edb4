package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// RangeTopics returns the subscribed topics of one group; isRange is false if it is missing or not a range group.
func (st *State) RangeTopics(name string) (topics []string, isRange bool) {
	im := st.groups[name]
	if !im.IsRange() {
		return nil, false
	}
	return im.Ranges.subscriptions(), true
}

func (s *Ranges) subscriptions() []string {
	var topics []string
	for i := range s.Members {
		topics = append(topics, s.Members[i].Topics...)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// RangeStats summarises the range groups, for metrics. The maxima are over all partitions.
type RangeStats struct {
	Groups, Workers, Partitions int

	Drains      int   // ranges that are draining at present
	OldestDrain int64 // Unix milliseconds when the oldest of them began; 0: there is none
	MostSteps   int   // steps of a frontier
	MostRanges  int   // ranges of a partition that are held
	WidestGap   int64 // between the lowest and the highest offset of a frontier
	// OldestLow is the earliest time, in Unix milliseconds, since which a low watermark has not moved while other slots of its partition
	// are ahead; 0: there is none. One that only parked slots hold back does not count.
	OldestLow int64
}

// RangeStats returns the sums; its cost grows with the steps of all frontiers.
func (st *State) RangeStats() RangeStats {
	var s RangeStats
	for _, im := range st.order {
		if !im.IsRange() {
			continue
		}
		s.Groups++
		for i := range im.Ranges.Members {
			s.Workers += len(im.Ranges.Members[i].Workers)
		}
		for _, p := range im.Ranges.Partitions {
			s.add(p)
		}
	}
	return s
}

func (s *RangeStats) add(p *PartitionImage) {
	s.Partitions++
	s.Drains += len(p.Drains)
	for i := range p.Drains {
		s.OldestDrain = earlier(s.OldestDrain, p.Drains[i].Since)
	}
	s.MostSteps = max(s.MostSteps, p.Frontier.Len())
	s.MostRanges = max(s.MostRanges, p.Owners.Len())
	high, _ := p.Frontier.High(keyrange.Whole())
	if gap := high.Offset - p.Frontier.LowWatermark().Offset; gap > 0 {
		s.WidestGap = max(s.WidestGap, gap)
		if p.UnparkedFrontier().LowWatermark().Offset == p.Frontier.LowWatermark().Offset {
			s.OldestLow = earlier(s.OldestLow, p.LowSince)
		}
	}
}

// earlier returns the earlier of two instants, of which a is 0 if there is none.
func earlier(a, b int64) int64 {
	if a == 0 {
		return b
	}
	return min(a, b)
}
