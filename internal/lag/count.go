package lag

import (
	"math"
	"time"
)

const (
	// A backlog within both of these bounds is read whole.
	countedOffsets = 16 << 10
	countedBytes   = 2 << 20
	// A larger one is sampled until no gap between samples is longer than 1/strata of it, or can change the result by more than tolerance.
	strata    = 16
	tolerance = 0.01
	// maxSearchReads ends the search for an oldest record among offsets that have none. Samples then judge the rest.
	maxSearchReads = 32
	// minEvidence is the least offsets from which the density at the unread end of a log is extrapolated.
	minEvidence = 64
)

// The priorities of reads. Those for gaps lie between 0 and 1.
const (
	priorityOldest  = 2
	priorityRefresh = 0
)

// bounds are the log start offset, the last stable offset and the high watermark of a log.
type bounds struct{ start, stable, end int64 }

// part is the records of a log that a group has processed up to one offset.
type part struct {
	selection
	from   int64
	amount Amount // the result
}

// wanted is a read that would improve a result.
type wanted struct {
	offset   int64
	priority float64
}

// gap is unread offsets from first up to a sample, or to the last stable offset.
type gap struct {
	first       int64
	uncertainty float64 // records
}

// counter computes the lag of one group in one log, and the reads that would improve it.
type counter struct {
	log *logState
	bounds
	now time.Time

	gaps   map[int64]gap // by their ends
	lowest int64         // the first offset that may have an unprocessed record
	wanted []wanted
}

// count sets the amounts of a group's parts.
func (c *counter) count(parts []*part) {
	clear(c.gaps)
	c.lowest = c.stable
	total := 0.0
	for _, p := range parts {
		p.amount = c.amount(p)
		total += p.amount.records
	}
	for end, g := range c.gaps {
		c.planGap(g, end, total)
	}
}

func (c *counter) amount(p *part) (a Amount) {
	from := max(p.from, c.start)
	if from >= c.end { // classic members may commit beyond the end
		return a
	}
	oldest := c.log.findOldest(searchKey{p.selection, from}, nil, c.now)
	at, found := oldest.next, oldest.found && oldest.next < c.end
	c.lowest = min(c.lowest, at)
	switch {
	case found:
		a.records, at = 1, at+1
	case at < c.stable && oldest.reads < maxSearchReads:
		c.wanted = append(c.wanted, wanted{at, priorityOldest})
	}
	sampled := c.addStable(&a, p.selection, at, found || at > from)
	if open := c.end - max(at, c.stable); open > 0 { // whether these count is decided when the first open transaction ends
		a.records, a.Estimated = a.records+float64(open)*p.share(), true
	}
	a.Unsampled = a.Estimated && len(c.log.samples) == 0
	switch {
	case a.records == 0:
	case found && oldest.timestamp > 0:
		a.oldest = time.UnixMilli(oldest.timestamp)
	default:
		a.Add(Amount{Estimated: true, oldest: c.log.appendTime(oldest.next, c.now)})
		if sampled != nil && sampled.timestamp > 0 {
			a.Add(Amount{oldest: time.UnixMilli(sampled.timestamp)})
		}
	}
	return a
}

// addStable adds the selected records from an offset up to the last stable one, and returns the first that a sample has. searched says
// that the log was read up to that offset.
func (c *counter) addStable(a *Amount, sel selection, at int64, searched bool) (first *record) {
	samples, i := c.log.samples, c.log.after(at)
	var left *sample
	if i > 0 {
		left = samples[i-1]
		left.used = c.now
	}
	for _, s := range samples[i:] {
		if at >= c.stable || s.first >= c.stable {
			break
		}
		if at < s.first {
			before, after := sel.share(), s.density(sel)
			if left != nil {
				before = left.density(sel)
			} else if searched {
				before = after
			}
			c.addGap(a, at, s.first, (before+after)/2, math.Abs(before-after))
		}
		n := s.count(sel, at, c.stable)
		if n > 0 && first == nil {
			first = s.oldest(sel, at)
		}
		if c.log.outdated(s.read, c.now) {
			c.wanted = append(c.wanted, wanted{max(s.first, c.start), priorityRefresh})
		}
		a.records += float64(n)
		at, left, s.used = s.next, s, c.now
	}
	if at < c.stable {
		// Nothing is known of the newest records. They may have any key, so the estimate is never 0.
		density := sel.share()
		if left != nil && left.next-left.first >= minEvidence && left.density(sel) > 0 {
			density = left.density(sel)
		}
		c.addGap(a, at, c.stable, density, max(density, sel.share()))
	}
	return first
}

// addGap adds an estimate for unread offsets. density and its uncertainty are records for each offset.
func (c *counter) addGap(a *Amount, first, end int64, density, uncertainty float64) {
	length := float64(end - first)
	a.records, a.Estimated = a.records+length*density, true
	g, ok := c.gaps[end]
	if !ok {
		g.first = first
	}
	c.gaps[end] = gap{min(g.first, first), g.uncertainty + length*uncertainty}
}

// planGap decides whether and where to read in a gap. total is the group's lag in the log.
func (c *counter) planGap(g gap, end int64, total float64) {
	span, length, atEnd := c.stable-c.lowest, end-g.first, end == c.stable
	small := span <= countedOffsets && float64(span)*c.log.bytesPerOffset <= countedBytes
	weight := max(float64(length)/float64(span)*strata, g.uncertainty/(tolerance*max(total, 1)))
	if !small && weight <= 1 || !atEnd && len(c.log.samples) >= maxSamples {
		return
	}
	w, reach := wanted{g.first, weight / (weight + 1)}, c.log.offsetsPerRead()
	switch {
	case small || length <= reach:
	case atEnd:
		w.offset = end - reach
	default:
		w.offset += (length - reach) / 2
	}
	c.wanted = append(c.wanted, w)
}

// offsetsPerRead returns how many offsets a sample is likely to cover.
func (l *logState) offsetsPerRead() int64 {
	return int64(max(1, min(readBytes/2/l.bytesPerOffset, maxSampleRecords/4)))
}
