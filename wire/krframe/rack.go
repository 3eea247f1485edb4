package krframe

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Bounds of the rack field of Fetch (version 11 and later), in bytes.
const (
	MaxRack       = 512    // the longest result of FitRack: franz-go sends no longer rack
	MaxParsedRack = 32_767 // the longest filter that ParseRack accepts: the longest string of Fetch v11
	MaxFilterRack = 100    // the longest rack of the client itself inside a filter; it leaves room for the longest topic name
)

// ParseRack parses the rack field of a Fetch request. It returns false, and no error, if s does not begin with [MetadataPrefix]: then s
// is an ordinary rack. Otherwise s is the text form of a Filter frame, or the error, which wraps [ErrFrame], says why not.
func ParseRack(s string) (f *Filter, isFilter bool, err error) {
	if !strings.HasPrefix(s, MetadataPrefix) {
		return nil, false, nil
	}
	if len(s) > MaxParsedRack {
		return nil, true, errAt(0, "the text has %d characters, at most %d may be", len(s), MaxParsedRack)
	}
	b, err := decodeText(s)
	if err != nil {
		return nil, true, err
	}
	f, err = ParseFilter(b)
	return f, true, err
}

// FitRack returns a rack string of at most [MaxRack] bytes, and the filter that it holds. That filter covers all ranges of want, in which
// topics, partitions and ranges may be in any order, and may repeat or overlap. If not everything fits, FitRack joins neighbouring ranges
// and omits partitions, which are then read whole; it keeps the entries that exclude the most slots for their bytes. A rack that is longer
// than [MaxFilterRack] or is not UTF-8 is omitted.
//
// If nothing would be excluded, the result is want.Rack and nil.
func FitRack(want *Filter) (rack string, sent *Filter) {
	sent = new(Filter)
	if len(want.Rack) <= MaxFilterRack && utf8.ValidString(want.Rack) {
		sent.Rack = want.Rack
	}
	candidates := candidatesOf(want)
	choose(candidates, text.DecodedLen(MaxRack-len(MetadataPrefix))-filterEmptySize-len(sent.Rack))
	for _, c := range candidates {
		if c.chosen == 0 {
			continue
		}
		if n := len(sent.Topics); n == 0 || sent.Topics[n-1].Topic != c.topic {
			sent.Topics = append(sent.Topics, FilterTopic{Topic: c.topic})
		}
		t := &sent.Topics[len(sent.Topics)-1]
		t.Partitions = append(t.Partitions, FilterPartition{Partition: c.partition, Ranges: c.ranges()})
	}
	if len(sent.Topics) == 0 {
		return want.Rack, nil
	}
	return MetadataPrefix + text.EncodeToString(AppendFilter(nil, sent)), sent
}

// candidate is a partition that a filter may name. Its first range excludes the slots outside the hull, and each further one a gap.
type candidate struct {
	topic     string
	partition int32
	hull      keyrange.Range
	gaps      []keyrange.Range // largest first
	chosen    int              // number of ranges in the filter
}

// candidatesOf returns the partitions of want in the order of a frame.
func candidatesOf(want *Filter) []*candidate {
	type entry struct {
		topic     string
		partition int32
		keyrange.Range
	}
	var entries []entry
	for _, t := range want.Topics {
		if t.Topic == "" || len(t.Topic) > maxTopic || !utf8.ValidString(t.Topic) {
			continue
		}
		for _, p := range t.Partitions {
			for _, g := range p.Ranges {
				if p.Partition >= 0 && !g.Empty() {
					entries = append(entries, entry{t.Topic, p.Partition, g})
				}
			}
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition), cmp.Compare(a.Lo, b.Lo))
	})
	var candidates []*candidate
	var c *candidate
	for _, e := range entries {
		if c == nil || c.topic != e.topic || c.partition != e.partition {
			c = &candidate{topic: e.topic, partition: e.partition, hull: e.Range}
			candidates = append(candidates, c)
		}
		if c.hull.Hi < math.MaxUint32 && e.Lo > c.hull.Hi+1 {
			c.gaps = append(c.gaps, keyrange.Range{Lo: c.hull.Hi + 1, Hi: e.Lo - 1})
		}
		c.hull.Hi = max(c.hull.Hi, e.Hi)
	}
	for _, c := range candidates {
		slices.SortStableFunc(c.gaps, func(a, b keyrange.Range) int { return cmp.Compare(b.Size(), a.Size()) })
	}
	return candidates
}

// choose spends room, in bytes of the frame, greedily on the ranges that exclude the most slots for each byte.
func choose(candidates []*candidate, room int) {
	named := map[string]bool{}
	for {
		var best *candidate
		var bestCount, bestSize int
		var bestRatio float64
		for _, c := range candidates {
			var size int
			var excluded uint64
			if c.chosen == 0 {
				size = partitionSize
				if !named[c.topic] {
					size += filterTopicSize + len(c.topic)
				}
			}
			// Several ranges are weighed at once, because the first alone may exclude nothing.
			for n := c.chosen; n <= len(c.gaps) && size+filterRangeSize <= room; n++ {
				size += filterRangeSize
				if n == 0 {
					excluded += keyrange.Whole().Size() - c.hull.Size()
				} else {
					excluded += c.gaps[n-1].Size()
				}
				if ratio := float64(excluded) / float64(size); ratio > bestRatio {
					best, bestCount, bestSize, bestRatio = c, n+1, size, ratio
				}
			}
		}
		if best == nil {
			return
		}
		best.chosen, named[best.topic] = bestCount, true
		room -= bestSize
	}
}

// ranges returns the hull without the chosen gaps.
func (c *candidate) ranges() []keyrange.Range {
	gaps := slices.SortedFunc(slices.Values(c.gaps[:c.chosen-1]), func(a, b keyrange.Range) int { return cmp.Compare(a.Lo, b.Lo) })
	ranges := make([]keyrange.Range, 0, c.chosen)
	rest := c.hull
	for _, gap := range gaps {
		ranges = append(ranges, keyrange.Range{Lo: rest.Lo, Hi: gap.Lo - 1})
		rest.Lo = gap.Hi + 1
	}
	return append(ranges, rest)
}
