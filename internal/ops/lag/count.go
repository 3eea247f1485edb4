package lag

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// A backlog within both of these bounds is read whole.
	countedOffsets = 16 << 10
	countedBytes   = 2 << 20
	// A larger one is sampled until no gap between samples is longer than 1/strata of it, or can change the result by more than tolerance.
	strata    = 16
	tolerance = 0.01
	// maxSearchReads ends the search for an oldest record among offsets that have none. Samples then judge the rest, unless they find
	// nothing in the whole group: no alert and no autoscaler would see a record that lies between them.
	maxSearchReads = 32
	// minEvidence is the least offsets from which the density at the unread end of a log is extrapolated.
	minEvidence = 64
	// maxClockSkew is how far a timestamp may lie after the time at which its record was seen in the log.
	maxClockSkew = time.Second
	// maxTallies bounds the memory of a count.
	maxTallies = 4096
)

// The priorities of reads. Those for gaps lie between 0 and 1.
const (
	priorityOldest = 2
	priorityVerify = 0 // a sample of a compacted log, or an estimate of 0
)

// bounds are the log start offset, the last stable offset and the high watermark of a log.
type bounds struct{ start, stable, end int64 }

// part is the records of a log that a group has processed up to one offset.
type part struct {
	filter
	from      int64 // -1: there is no commit, and [measurement.place] has not run yet
	guessed   bool  // the group's offset lies beyond the log, and from stands in for it
	parked    bool
	committed int64 // the first value of from
	unplaced  bool  // there is no commit, and no owner was seen to begin

	// The results:
	amount  Amount
	next    int64 // the offset of the first unprocessed record, or the log end; -1: not known
	hasMore bool  // a record after that one was read
}

// wanted is a read that would improve a result.
type wanted struct {
	offset   int64
	priority float64
}

// gap is unread offsets from first up to a sample, or to the last stable offset.
type gap struct {
	first, end  int64   // end 0: there is no gap
	uncertainty float64 // records
}

// counter computes the lag of the groups in one log, and the reads that would improve it.
type counter struct {
	log *logState
	bounds
	clock logClock
	now   time.Time

	tallies     map[filter]tally
	firstSample int               // the index of the first sample that was counted
	priorities  map[int64]float64 // of the wanted reads, by offset

	// Of the present group:
	gaps      []gap   // by the index of the sample after them; the last one ends at the last stable offset
	lowest    int64   // the first offset that may have an unprocessed record
	suspended []int64 // where searches have reached maxSearchReads
}

// tally has the number of a filter's records in each sample, plus 1; 0: not counted yet. Groups share it.
type tally []int32

// count sets the amounts of the parts of groups, and returns the reads that would improve them, the most wanted first.
func (l *logState) count(groups [][]*part, b bounds, clock logClock, now time.Time) (reads []wanted) {
	c := counter{
		log: l, bounds: b, clock: clock, now: now, firstSample: len(l.samples),
		tallies: make(map[filter]tally), priorities: make(map[int64]float64), gaps: make([]gap, len(l.samples)+1),
	}
	for _, parts := range groups {
		c.countGroup(parts)
	}
	for _, s := range l.samples[c.firstSample:] {
		if s.first >= c.stable {
			break
		}
		s.used = now
		if l.outdated(s.read, now) {
			c.want(max(s.first, c.start), priorityVerify)
		}
	}
	for offset, priority := range c.priorities {
		reads = append(reads, wanted{offset, priority})
	}
	slices.SortFunc(reads, func(a, b wanted) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.offset, b.offset))
	})
	return reads
}

func (c *counter) want(offset int64, priority float64) {
	c.priorities[offset] = max(c.priorities[offset], priority)
}

func (c *counter) countGroup(parts []*part) {
	clear(c.gaps)
	c.lowest, c.suspended = c.stable, c.suspended[:0]
	total := 0.0
	for _, p := range parts {
		p.amount = c.amount(p)
		total += p.amount.records
	}
	for _, g := range c.gaps {
		if g.end > 0 {
			c.planGap(g, total)
		}
	}
	for i := 0; total == 0 && i < len(c.suspended); i++ {
		c.want(c.suspended[i], priorityVerify)
	}
}

func (c *counter) amount(p *part) (a Amount) {
	from := max(p.from, c.start)
	if from >= c.end {
		p.next = c.end
		return a
	}
	oldest := c.log.findOldest(searchKey{p.filter, from}, nil, c.now)
	at, found := oldest.next, oldest.found && oldest.next < c.end
	c.lowest = min(c.lowest, at)
	p.next = -1
	if found || at >= c.stable {
		p.next = min(at, c.end)
	}
	switch {
	case found:
		a.records, at = 1, at+1
	case at >= c.stable:
	case oldest.reads < maxSearchReads:
		c.want(at, priorityOldest)
	default:
		c.suspended = append(c.suspended, at)
	}
	undecided := !found && !p.uncommitted && p.committed <= c.stable && at >= c.stable && c.stable < c.end
	sampled := c.addStable(&a, p.filter, at, found || at > from)
	p.hasMore = sampled != nil
	if open := c.end - max(at, c.stable); open > 0 { // whether these count is decided when the first open transaction ends
		a.records, a.Estimated = a.records+float64(open)*p.share(), true
	}
	a.Unsampled = a.Estimated && len(c.log.samples) == 0
	switch {
	case a.records == 0:
	case found && oldest.timestamp > 0:
		a.Add(c.date(oldest.next, time.UnixMilli(oldest.timestamp)))
	default:
		a.Add(Amount{Estimated: true, oldest: c.clock.appendTime(oldest.next)})
		if sampled != nil {
			if r := sampled.oldest(p.filter, at); r.timestamp > 0 {
				a.Add(c.date(r.offset, time.UnixMilli(r.timestamp)))
			}
		}
	}
	a.Estimated, a.Undecided = a.Estimated || p.guessed, undecided
	return a
}

// date returns the time of a record. A timestamp in the future would keep its age at 0 however long it waits.
func (c *counter) date(offset int64, timestamp time.Time) Amount {
	if seen, ok := c.clock.watch.Arrival(c.clock.log, offset); ok && timestamp.Sub(seen) > maxClockSkew {
		return Amount{Estimated: true, oldest: cmp.Or(c.clock.appendTime(offset), seen)}
	}
	return Amount{oldest: timestamp}
}

// addStable adds the selected records from an offset up to the last stable one, and returns the first sample that has any. searched says
// that the log was read up to that offset.
func (c *counter) addStable(a *Amount, sel filter, at int64, searched bool) (first *sample) {
	samples, i := c.log.samples, c.log.after(at)
	if i > 0 {
		samples[i-1].used = c.now
	}
	if at >= c.stable {
		return nil
	}
	c.firstSample = min(c.firstSample, i)
	counts := c.tally(sel)
	whole := func(i int) int {
		if s := samples[i]; counts[i] == 0 {
			counts[i] = 1 + int32(s.count(sel, s.first, s.next))
		}
		return int(counts[i] - 1)
	}
	density := func(i int) float64 { return float64(whole(i)) / float64(samples[i].next-samples[i].first) }
	for ; i < len(samples) && samples[i].first < c.stable; i++ {
		s := samples[i]
		if at < s.first {
			before, after := sel.share(), density(i)
			if i > 0 {
				before = density(i - 1)
			} else if searched {
				before = after
			}
			c.gaps[i].add(a, at, s.first, (before+after)/2, math.Abs(before-after))
		}
		n := whole(i)
		if at > s.first || c.stable < s.next {
			n = s.count(sel, at, c.stable)
		}
		if n > 0 && first == nil {
			first = s
		}
		a.records, at = a.records+float64(n), s.next
	}
	if at < c.stable {
		// Nothing is known of the newest records. They may have any key, so the estimate is never 0.
		newest := sel.share()
		if i > 0 && samples[i-1].next-samples[i-1].first >= minEvidence && whole(i-1) > 0 {
			newest = density(i - 1)
		}
		c.gaps[len(samples)].add(a, at, c.stable, newest, max(newest, sel.share()))
	}
	return first
}

func (c *counter) tally(sel filter) tally {
	t, ok := c.tallies[sel]
	if !ok && len(c.log.samples) > 0 {
		if t = make(tally, len(c.log.samples)); len(c.tallies) < maxTallies {
			c.tallies[sel] = t
		}
	}
	return t
}

// add adds an estimate for unread offsets of the gap to a. density and its uncertainty are records for each offset.
func (g *gap) add(a *Amount, first, end int64, density, uncertainty float64) {
	length := float64(end - first)
	a.records, a.Estimated = a.records+length*density, true
	if g.end == 0 || first < g.first {
		g.first = first
	}
	g.end, g.uncertainty = end, g.uncertainty+length*uncertainty
}

// planGap decides whether and where to read in a gap. total is the group's lag in the log.
func (c *counter) planGap(g gap, total float64) {
	span := c.stable - c.lowest
	length := g.end - g.first
	atEnd := g.end == c.stable
	small := span <= countedOffsets && float64(span)*c.log.bytesPerOffset <= countedBytes
	weight := max(float64(length)/float64(span)*strata, g.uncertainty/(tolerance*max(total, 1)))
	if !small && weight <= 1 || !atEnd && len(c.log.samples) >= maxSamples {
		return
	}
	offset, reach := g.first, c.log.offsetsPerRead()
	switch {
	case small || length <= reach:
	case atEnd:
		offset = g.end - reach
	default:
		offset += (length - reach) / 2
	}
	c.want(offset, weight/(weight+1))
}

// offsetsPerRead returns how many offsets a sample is likely to cover.
func (l *logState) offsetsPerRead() int64 {
	return int64(max(1, min(readBytes/2/l.bytesPerOffset, maxSampleRecords/4)))
}
