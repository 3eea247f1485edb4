package view

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Growth adds virtual partitions for the partitions that a topic has gained, after the view's existing ones. They are numbered like those
// of a new view: first bucket 0 of each real partition, then bucket 1, and so on.
type Growth struct {
	Partitions int32 // the topic's partition count after the growth
	Factor     int32 // the factor of the added real partitions: the view's, or less near MaxPartitions; at least 1
	First      int32 // the first virtual partition that it adds
}

// GrowthCost tells an operator how a view that has grown differs from a new one.
const GrowthCost = "its partitions have uneven shares, and it is not co-partitioned with real topics any more, so that joins need new views; " +
	"a Kafka Streams application with state stops until views move --streams takes it to a new view"

// span is a run of real partitions with one rule: the topic's partitions when the view was made, or the partitions added by one growth.
type span struct {
	fetch.Rule
	firstReal, firstVirtual int32
}

func (s span) width() int32 { return s.Partitions - s.firstReal }

// span returns the real partitions that the view has gained by its nth growth; 0: those that it began with.
func (v *View) span(n int) span {
	if n == 0 {
		return span{Partitions: v.Partitions, Factor: v.Factor}
	}
	g, before := v.Growths[n-1], v.Partitions
	if n > 1 {
		before = v.Growths[n-2].Partitions
	}
	return span{fetch.Rule{Partitions: g.Partitions, Factor: g.Factor}, before, g.First}
}

func (v *View) spanOfVirtual(partition int32) span {
	return v.span(sort.Search(len(v.Growths), func(i int) bool { return v.Growths[i].First > partition }))
}

func (v *View) spanOfReal(partition int32) span {
	return v.span(sort.Search(len(v.Growths), func(n int) bool { return v.span(n).Partitions > partition }))
}

// Size returns the number of virtual partitions.
func (v *View) Size() int32 {
	s := v.span(len(v.Growths))
	return s.firstVirtual + s.width()*s.Factor
}

// RealPartitions returns how many partitions of its topic the view shows.
func (v *View) RealPartitions() int32 { return v.span(len(v.Growths)).Partitions }

// Has reports whether there is such a virtual partition.
func (v *View) Has(partition int32) bool { return partition >= 0 && partition < v.Size() }

// Real returns the real partition whose records a virtual partition has.
func (v *View) Real(partition int32) int32 {
	s := v.spanOfVirtual(partition)
	return s.firstReal + (partition-s.firstVirtual)%s.width()
}

// Bucket returns the records of a real partition that a virtual partition has.
func (v *View) Bucket(partition int32) fetch.Bucket {
	s := v.spanOfVirtual(partition)
	log := fetch.Log{Topic: v.Topic, TopicID: v.TopicID, Partition: v.Real(partition)}
	return fetch.Bucket{Log: log, Rule: v.RuleOf(log.Partition), Index: (partition - s.firstVirtual) / s.width()}
}

// Divides returns a function that reports whether one of the views divides a real partition by a rule.
func (im *Image) Divides() func(fetch.Log, fetch.Rule) bool {
	byTopic := make(map[string][]*View)
	for i := range im.Views {
		v := &im.Views[i]
		byTopic[v.Topic] = append(byTopic[v.Topic], v)
	}
	return func(log fetch.Log, rule fetch.Rule) bool {
		return slices.ContainsFunc(byTopic[log.Topic], func(v *View) bool {
			return v.TopicID == log.TopicID && log.Partition < v.RealPartitions() && v.RuleOf(log.Partition) == rule
		})
	}
}

// Virtual returns the virtual partition of a bucket of a real partition. bucket is below the factor of that partition's rule.
func (v *View) Virtual(partition, bucket int32) int32 {
	s := v.spanOfReal(partition)
	return s.firstVirtual + partition - s.firstReal + s.width()*bucket
}

// RuleOf returns the rule of a real partition that the view shows.
func (v *View) RuleOf(partition int32) fetch.Rule {
	rule := v.spanOfReal(partition).Rule
	rule.KeylessFirst = v.KeylessFirst
	if count, ok := v.FormerCounts[partition]; ok {
		rule.Partitions = count
	}
	return rule
}

// PartitionFor returns the virtual partition of a record of a real partition that the view shows. nil is the null key.
func (v *View) PartitionFor(partition int32, key []byte, offset int64) int32 {
	return v.Virtual(partition, v.RuleOf(partition).Bucket(key, offset))
}

// Grow returns the view after its topic has grown to this partition count, or unchanged if it already shows that many. The error wraps
// [ErrFull].
func (v *View) Grow(partitions int32) (View, error) {
	next, added := *v, partitions-v.RealPartitions()
	if added <= 0 {
		return next, nil
	}
	factor := min(v.Factor, (MaxPartitions-v.Size())/added)
	if factor < 1 {
		return next, fmt.Errorf("%w: its topic has grown from %d to %d partitions, and the view has %d of at most %d: move its readers to a view with a smaller factor",
			ErrFull, v.RealPartitions(), partitions, v.Size(), MaxPartitions)
	}
	if plant.Renumbered {
		next.Partitions = partitions
		return next, nil
	}
	next.Growths = append(slices.Clip(v.Growths), Growth{partitions, factor, v.Size()})
	return next, nil
}

// addGrowth appends a growth from untrusted input; false if it is invalid for the view.
func (v *View) addGrowth(partitions, factor int32) bool {
	added := int64(partitions) - int64(v.RealPartitions())
	if added < 1 || factor < 1 || factor > v.Factor || int64(v.Size())+added*int64(factor) > MaxPartitions {
		return false
	}
	v.Growths = append(v.Growths, Growth{partitions, factor, v.Size()})
	return true
}

// Whole returns a real topic as a view of itself, with factor 1.
func Whole(topic string, partitions int32) *View {
	return &View{Name: topic, Topic: topic, Partitions: partitions, Factor: 1}
}

// Layout returns the value of [ConfigLayout]: the topic's number of partitions and the factor when the view was made, and at each growth.
// "3x8,5x8" has 24 virtual partitions for the real partitions 0 to 2, and after them 16 for 3 and 4.
func (v *View) Layout() string {
	rules := make([]string, len(v.Growths)+1)
	for n := range rules {
		s := v.span(n)
		rules[n] = fmt.Sprintf("%dx%d", s.Partitions, s.Factor)
	}
	return strings.Join(rules, ",")
}

// ParseLayout is the inverse of [View.Layout]. The view that it returns has numbers only, and no names or ids.
func ParseLayout(layout string) (*View, error) {
	var v *View
	for rule := range strings.SplitSeq(layout, ",") {
		left, right, _ := strings.Cut(rule, "x")
		partitions, leftErr := strconv.ParseInt(left, 10, 32)
		factor, rightErr := strconv.ParseInt(right, 10, 32)
		ok := leftErr == nil && rightErr == nil
		if v == nil {
			v = &View{Partitions: int32(partitions), Factor: int32(factor)}
			ok = ok && partitions >= 1 && factor >= MinFactor && partitions*factor <= MaxPartitions
		} else {
			ok = ok && v.addGrowth(int32(partitions), int32(factor))
		}
		if !ok {
			return nil, fmt.Errorf("%q is not the layout of a view", layout)
		}
	}
	return v, nil
}
