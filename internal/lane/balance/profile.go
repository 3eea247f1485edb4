package balance

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// A profile has about maxSegments segments at most, and each but the oldest is made from minSegmentRecords at least.
	maxSegments       = 16
	minSegmentRecords = 512
	maxSegmentSlots   = 1024
	// recentSegments predict the records that are yet to come.
	recentSegments = 2
	// minRepeats is how often a slot must occur in a sample for its key to count as heavy.
	minRepeats = 3
	// heavyShare is half of a member's share among as many as may share a partition by default.
	heavyShare = 1.0 / 64
)

// Record is a record that was read from a log.
type Record struct {
	Offset int64
	Slot   uint32
	Weight float32 // the records that it stands for, itself included
}

// Profile says how the records of a part of a log are spread over the slots. It is immutable, and takes about 64 KiB at most. nil stands
// for one record at each offset, with even keys.
type Profile struct {
	segments []segment // not empty; adjacent, the newest first
	// trust is the part of the sample's unevenness that chance does not explain, from 0 to 1.
	trust float64
	heavy []uint32 // the slots that have heavyShare of some segment; ascending
}

// segment is a span of offsets in which the keys are taken to be well mixed.
type segment struct {
	from, to int64
	records  float64
	slots    []uint32 // ascending quantiles; not empty
}

// NewProfile summarizes records, which ascend by offset and lie below end. It returns nil if there are none.
func NewProfile(records []Record, end int64) *Profile {
	if len(records) == 0 {
		return nil
	}
	p, total := new(Profile), 0.0
	for _, r := range records {
		total += float64(r.Weight)
	}
	for rest := records; len(rest) > 0; {
		s := segment{to: end}
		var slots []uint32
		for len(rest) > 0 && (len(slots) < minSegmentRecords || s.records < total/maxSegments) {
			r := rest[len(rest)-1]
			rest = rest[:len(rest)-1]
			slots = append(slots, r.Slot)
			s.records += float64(r.Weight)
			s.from = r.Offset
		}
		s.slots = quantiles(slots)
		for i, run := 0, max(minRepeats, int(heavyShare*float64(len(s.slots)))); i+run <= len(s.slots); i++ {
			if s.slots[i] == s.slots[i+run-1] {
				p.heavy = append(p.heavy, s.slots[i])
			}
		}
		p.segments = append(p.segments, s)
		end = s.from
	}
	slices.Sort(p.heavy)
	p.heavy = slices.Clone(slices.Compact(p.heavy))
	p.trust = trustIn(records, total)
	return p
}

func quantiles(slots []uint32) []uint32 {
	slices.Sort(slots)
	out := make([]uint32, min(len(slots), maxSegmentSlots))
	for i := range out {
		out[i] = slots[(2*i+1)*len(slots)/(2*len(out))]
	}
	return out
}

// trustIn compares the chi-squared statistic of a sample with that of even keys. Without it, a small sample would cut even keys unevenly.
func trustIn(sample []Record, total float64) float64 {
	const bins, margin = 256, 1.25 // three standard deviations
	var counts [bins]float64
	for _, r := range sample {
		counts[r.Slot>>24]++
	}
	expected, statistic := float64(len(sample))/bins, 0.0
	for _, n := range counts {
		statistic += (n - expected) * (n - expected) / expected
	}
	chance := margin * bins * (1 - float64(len(sample))/total)
	if chance <= statistic/10 {
		return 1
	}
	return max(0, 1-chance/statistic)
}

func evenShare(r keyrange.Range) float64 { return float64(r.Size()) / (1 << 32) }

// within returns those of some ascending slots that lie in a range.
func within(slots []uint32, r keyrange.Range) []uint32 {
	lo, _ := slices.BinarySearch(slots, r.Lo)
	if r.Hi == keyrange.Whole().Hi {
		return slots[lo:]
	}
	hi, _ := slices.BinarySearch(slots, r.Hi+1)
	return slots[lo:hi]
}

// each yields the segments that describe the offsets from from up to to, and the records that each stands for there.
func (p *Profile) each(from, to int64, yield func(s *segment, records float64)) {
	recent := p.segments[:min(len(p.segments), recentSegments)]
	end := recent[0].to
	future := float64(max(0, to-max(from, end))) / float64(end-recent[len(recent)-1].from)
	for i := range p.segments {
		s := &p.segments[i]
		first := max(from, s.from)
		if i == len(p.segments)-1 {
			first = from
		}
		part := float64(max(0, min(to, s.to)-first)) / float64(s.to-s.from)
		if i < len(recent) {
			part += future
		}
		if part > 0 {
			yield(s, part*s.records)
		}
	}
}

// Count estimates the records of a range at the offsets from from up to to. Offsets outside the profile resemble the nearest ones in it.
func (p *Profile) Count(r keyrange.Range, from, to int64) (n float64) {
	if p == nil {
		return float64(max(0, to-from)) * evenShare(r)
	}
	p.each(from, to, func(s *segment, records float64) {
		n += records * (p.trust*float64(len(within(s.slots, r)))/float64(len(s.slots)) + (1-p.trust)*evenShare(r))
	})
	return n
}

// heaviest returns the part of the records of [Profile.Count] that the most frequent slot has; 0 if the sample cannot tell.
func (p *Profile) heaviest(r keyrange.Range, from, to int64) float64 {
	if p == nil {
		return 0
	}
	var candidates []uint32
	p.each(from, to, func(s *segment, _ float64) {
		if slots := within(s.slots, r); len(slots) > 0 {
			candidates = append(candidates, mode(slots))
		}
	})
	sampled := func(r keyrange.Range) (n float64, repeats int) {
		p.each(from, to, func(s *segment, records float64) {
			found := len(within(s.slots, r))
			n += records * float64(found) / float64(len(s.slots))
			repeats += found
		})
		return n, repeats
	}
	all, _ := sampled(r)
	most := 0.0
	slices.Sort(candidates)
	for _, slot := range slices.Compact(candidates) {
		if n, repeats := sampled(keyrange.Range{Lo: slot, Hi: slot}); repeats >= minRepeats {
			most = max(most, n/all)
		}
	}
	return most
}

// mode returns the most frequent of some ascending slots.
func mode(slots []uint32) (slot uint32) {
	longest := 0
	for i := range slots {
		if slots[i] == slots[i-longest] {
			slot = slots[i]
			longest++
		}
	}
	return slot
}
