package estimate

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// model divides a sample among consumers, as a daemon with the default settings would. Its methods return speed-ups against one consumer.
type model struct {
	config     group.Config
	partitions int
	loads      []load // by key, as views and workers divide
	ordered    []load // by the rule of lanes
}

// load is a unit of a sample with its share of the topic.
type load struct {
	*unit
	partition int32
	share     float64
}

func newModel(s *Sample) *model {
	m := &model{config: group.DefaultConfig(), partitions: len(s.partitions)}
	m.loads = loadsOf(s, func(p *partition) []unit { return p.keys.all })
	m.ordered = loadsOf(s, func(p *partition) []unit { return p.laneUnits(s.order) })
	return m
}

// loadsOf returns some units of each partition, the heaviest first.
func loadsOf(s *Sample, unitsOf func(*partition) []unit) (loads []load) {
	total := 0.0
	for i := range s.partitions {
		total += float64(s.partitions[i].records) * s.partitions[i].weight()
	}
	for i := range s.partitions {
		p := &s.partitions[i]
		units := unitsOf(p)
		for j := range units {
			loads = append(loads, load{&units[j], int32(i), float64(units[j].records) * p.weight() / total})
		}
	}
	slices.SortFunc(loads, func(a, b load) int {
		return cmp.Or(cmp.Compare(b.share, a.share), cmp.Compare(a.hash, b.hash), cmp.Compare(a.partition, b.partition))
	})
	return loads
}

// shares has the part of all records that each consumer gets, by [keyrange.Worker]. Index 0 is for records without an owner.
type shares []float64

func (s shares) speedUp() float64 { return 1 / slices.Max(s) }

// limit returns the speed-up that no division of some loads exceeds.
func limit(loads []load, consumers int) float64 { return min(float64(consumers), 1/loads[0].share) }

// input returns a problem for an assignor: one topic, and consumers of equal weight.
func input(partitions, consumers int) *assignment.Input {
	in := &assignment.Input{Topics: []string{"topic"}}
	for i := range consumers {
		in.Workers = append(in.Workers, assignment.Worker{Worker: keyrange.Worker(i + 1), Name: fmt.Sprintf("%08d", i), Weight: 1, Topics: []int{0}})
	}
	for i := range partitions {
		in.Partitions = append(in.Partitions, assignment.Partition{Partition: int32(i), Load: 1})
	}
	return in
}

// plain is a group on the topic itself.
func (m *model) plain(consumers int) float64 { return m.view(consumers, 1) }

// view is a group with Kafka's range assignor on a view. factor divides maxFactor.
func (m *model) view(consumers int, factor int32) float64 {
	v := view.View{Partitions: int32(m.partitions), Factor: factor}
	owners := assignment.Range(input(int(v.Size()), consumers)).Partitions
	s := make(shares, consumers+1)
	for _, l := range m.loads {
		s[owners[v.Virtual(l.partition, l.bucket%factor)][0].Worker] += l.share
	}
	return s.speedUp()
}

// lanes is a group with lanes as they are first divided. The daemon later halves the lanes of a member that falls behind, which is not
// modelled: that depends on the rate of the records.
func (m *model) lanes(consumers int) float64 {
	if consumers <= m.partitions {
		return m.plain(consumers)
	}
	counts := make([]int, m.partitions) // of splits
	in := lane.Input{Grain: lane.Even, MaySplit: func(column int, _ keyrange.Range) bool {
		counts[column]++
		return counts[column] < m.config.MaxRanges
	}}
	for i := range min(consumers, m.partitions*m.config.MaxOwners) {
		in.Members = append(in.Members, lane.Member{Worker: keyrange.Worker(i + 1), Weight: 1})
	}
	for range m.partitions {
		in.Columns = append(in.Columns, lane.Column{Pieces: []lane.Piece{{Range: keyrange.Whole()}}, Partitions: 1, Splittable: true})
	}
	lane.Divide(&in)
	s := make(shares, consumers+1)
	for _, l := range m.ordered {
		pieces := in.Columns[l.partition].Pieces
		s[pieces[sort.Search(len(pieces), func(i int) bool { return pieces[i].Range.Hi >= l.slot() })].Owner] += l.share
	}
	return s.speedUp()
}

// workers is a range group once its hot slots are isolated: each stays with one worker, and all other slots are divided by the capacity
// that is left.
func (m *model) workers(consumers int) float64 {
	in := input(m.partitions, consumers)
	in.MaxOwners = m.config.MaxOwners
	in.Workers = in.Workers[:min(consumers, m.partitions*in.MaxOwners)]
	capacity := 1 / limit(m.loads, len(in.Workers)) // the share of a worker that is busy all the time
	s, cold := make(shares, len(in.Workers)+1), m.loads
	for ; len(cold) > 0 && cold[0].share > capacity*float64(m.config.HotSlotPerMille)/1000; cold = cold[1:] {
		s[1+slices.Index(s[1:], slices.Min(s[1:]))] += cold[0].share
	}
	for i := range in.Workers {
		in.Workers[i].Weight = uint32(max(1, 1000*(1-s[i+1]/capacity)))
	}
	owners := assignment.KeyRange(in).Partitions
	for _, l := range cold {
		pieces := owners[l.partition]
		s[pieces[sort.Search(len(pieces), func(i int) bool { return pieces[i].Range.Hi >= l.slot() })].Worker] += l.share
	}
	return s.speedUp()
}

// worthwhile is the least ratio of two speed-ups that justifies a view, or a larger factor.
const worthwhile = 1.1

// factor returns the smallest factor of a view that comes near the best one for so many consumers; 0 if no view is worthwhile. It
// considers powers of two with up to eight virtual partitions for each consumer, as clients and groups keep state for each.
func (m *model) factor(consumers int) int32 {
	speedUps := []float64{m.plain(consumers)} // by the factor's logarithm
	for f := view.MinFactor; f <= maxFactor && f*m.partitions <= min(view.MaxPartitions, 8*consumers); f *= 2 {
		speedUps = append(speedUps, m.view(consumers, int32(f)))
	}
	best := slices.Max(speedUps)
	if i := slices.IndexFunc(speedUps, func(s float64) bool { return s*worthwhile >= best }); i > 0 {
		return 1 << i
	}
	return 0
}
