package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// A member processes its pieces in turns, so a slow key looks like a slow member. It is first relieved as one, which spreads its pieces
// over the others. If the slowness follows some of them, those are spread over members that hold nothing else, until one key is left.

// role is a member's part in the search for slow keys.
type role uint8

const (
	// sharing: it has a share by its rate. It is tested once it gets or keeps pieces of a slow member, and confined if it alone
	// falls far below the rate that it used to have without effort.
	sharing role = iota
	// tested: it has suspect pieces beside its share. It is confined if its rate collapses, and sharing after testTime.
	tested
	// confined: it has only suspect pieces. While it is slow they are spread again, until it is isolated; otherwise it is cleared.
	confined
	// isolated: its backlog is slow and cannot be divided. It is cleared once it is on time, and confined if further keys appear.
	isolated
	// cleared: it has less than a share. It is sharing after the next division outside a search, which comes at the latest when another
	// member is behind, or when the search is over and it has had no pending record for idleLimit.
	// It may keep up with a slow key only because it has nothing else.
	cleared
)

func (r role) apart() bool { return r == confined || r == isolated }

const (
	// collapse is the part of the expected rate below which a member counts as slow.
	collapse = 0.7
	// suddenCollapse is that part without a test, which has only seconds of evidence. A milder case is relieved and tested first.
	suddenCollapse = 0.6
	testTime       = 30 * time.Second
	idleLimit      = 10 * time.Second
	// maxProbes bounds the members over which suspect pieces are spread.
	maxProbes = 8
)

// search is a member's state in the search for slow keys.
type search struct {
	role     role
	since    time.Duration
	suspects []place // while tested
	origin   *member // while tested: the member that was slow with them
	expected float64 // records a second without a slow key; 0: not known
}

// slow reports whether the rate of a holder has collapsed, and not with those of most others.
func (d *division) slow(h *holder) bool {
	if !h.behind(h.pending) || h.busy.rate() >= collapse*h.expected {
		return false
	}
	alike := d.where(func(o *holder) bool { return o.busy.rate() > 0 && o.busy.rate() < h.busy.rate()/collapse/collapse })
	return h.role.apart() || len(alike) <= max(1, len(d.holders)/4)
}

// keepsUp is onTime also for a backlog that was first seen only lately.
func (h *holder) keepsUp() bool { return h.onTime() && !h.behind(h.pending) }

// review takes the exits of a member's role that need no division. Time counts from settledAt at the earliest.
func (m *member) review(now, settledAt time.Duration) {
	switch {
	case m.role == tested && now-max(m.since, settledAt) > testTime+3*m.gap:
		m.search = search{}
	case m.role.apart() && m.onTime():
		m.search = search{role: cleared, since: now}
		m.rate = 0
	case m.role == confined && m.busy.rate() >= collapse*m.expected:
		m.search = search{role: cleared, since: now}
	}
}

// suspect begins a test if a division has relieved a member that is much slower than the others.
func (d *division) suspect(relieved *holder) {
	var speeds []float64
	for _, h := range d.sharing() {
		if h != relieved {
			speeds = append(speeds, h.speed)
		}
	}
	if relieved.speed < collapse*median(speeds) {
		d.test(relieved, d.sharing())
	}
}

// test makes suspects of the pieces that some holders have from another.
func (d *division) test(origin *holder, holders []*holder) {
	for _, h := range holders {
		s := search{role: tested, since: d.Now, origin: origin.member, expected: h.speed}
		for _, it := range h.items {
			if it.Owner == origin.Worker {
				s.suspects = append(s.suspects, d.placeOf(it))
			}
		}
		if h == origin { // its few records give a noisy rate, which a slow key would lower many times
			s.expected *= collapse
		}
		if s.suspects != nil {
			h.search = s
		}
	}
}

// suspectsOf returns the items that may have a holder's slow key.
func (d *division) suspectsOf(h *holder) []*item {
	return slices.DeleteFunc(slices.Clone(h.items), func(it *item) bool {
		at := d.placeOf(it)
		return it.load == 0 || it.Delay == 0 ||
			h.role == tested && !slices.ContainsFunc(h.suspects, func(s place) bool { return s.log == at.log && s.r.Covers(at.r) })
	})
}

// narrow takes the search a step further for a slow holder, and reports whether it has.
func (d *division) narrow(h *holder) bool {
	suspects := d.suspectsOf(h)
	others := slices.DeleteFunc(d.sharing(), func(o *holder) bool { return o == h || o.WholeOnly })
	if len(suspects) == 0 || len(others) == 0 || h.WholeOnly {
		h.search = search{}
		return false
	}
	single := len(suspects) == 1 && !d.divisible(suspects[0], 0)
	helpers := d.helpers(others, suspects[0])
	if h.role == isolated && single || h.role.apart() && !single && len(helpers) == 0 {
		return false
	}
	if !h.role.apart() && h.role != tested && !d.aloneSlow(h, others) {
		return false
	}
	found := search{role: confined, since: d.Now, expected: h.expected}
	if !h.role.apart() {
		found.expected = max(h.busy.rate(), h.expected/5) // after polls of only the slow key, the rate can fall no further
	}
	if h.role == tested {
		d.acquit(h.origin)
	}
	for _, it := range slices.Clone(h.items) {
		if !slices.Contains(suspects, it) && it.load > 0 {
			d.free = append(d.free, d.take(h, it))
		}
	}
	probes := d.scatter(h, helpers)
	h.search = found
	switch {
	case len(probes) == 0 && (single || len(helpers) > 0):
		h.role = isolated
	case len(probes) == len(others): // one member must have all other keys
		d.test(h, probes)
	default:
		for _, p := range probes {
			p.search = found
			d.vacate(p)
		}
	}
	return true
}

// reopen clears a holder that was isolated with a whole partition before that could be split.
func (d *division) reopen(h *holder) {
	divisibleWhole := func(it *item) bool { return it.Range == keyrange.Whole() && d.divisible(it, 0) }
	if h.role == isolated && !d.slow(h) && slices.ContainsFunc(d.suspectsOf(h), divisibleWhole) {
		h.search = search{role: cleared, since: d.Now}
	}
}

// aloneSlow reports whether a holder falls further behind while most others are on time, so that the cause is not one that all share.
func (d *division) aloneSlow(h *holder, others []*holder) bool {
	late := slices.DeleteFunc(slices.Clone(others), func(o *holder) bool { return o.keepsUp() })
	return h.busy.rate() < suddenCollapse*h.expected && len(others) > 1 && 2*len(late) < len(others) && d.drain(h) > d.horizon.Seconds()
}

// acquit ends the test of a member whose slowness has turned out to be that of a key.
func (d *division) acquit(origin *member) {
	origin.rate = 0
	for _, h := range d.holders {
		if h.origin == origin {
			h.search = search{}
		}
	}
}

// helpers returns those of the others that can be spared for a search: up to half of them, the least busy first.
func (d *division) helpers(others []*holder, suspect *item) []*holder {
	helpers := slices.DeleteFunc(slices.Clone(others), func(o *holder) bool { return !o.keepsUp() || !d.accepts(o, suspect) })
	slices.SortStableFunc(helpers, func(a, b *holder) int { return cmp.Compare(a.load, b.load) })
	return helpers[:min(len(helpers), (len(others)+1)/2, maxProbes-1)]
}

// scatter divides the records of a holder evenly between it and helpers, and returns those that have got any.
func (d *division) scatter(h *holder, helpers []*holder) (probes []*holder) {
	share := h.load / float64(1+len(helpers))
	for halved := len(helpers) > 0; halved; {
		halved = slices.ContainsFunc(h.items, func(it *item) bool { return it.load > 1.2*share && d.halve(h, it, 0) })
	}
	all := append([]*holder{h}, helpers...)
	loads := make([]float64, len(all))
	for _, it := range slices.SortedStableFunc(slices.Values(h.items), heavierFirst) {
		i := slices.Index(loads, slices.Min(loads))
		if it.load == 0 || !d.accepts(all[i], it) {
			continue
		}
		if i > 0 && loads[i] == 0 {
			probes = append(probes, all[i])
		}
		loads[i] += it.load
		d.give(all[i], d.take(h, it))
	}
	return probes
}

// vacate frees the items that a holder had before the division.
func (d *division) vacate(h *holder) {
	for _, it := range slices.Clone(h.items) {
		if it.Owner == h.Worker {
			d.free = append(d.free, d.take(h, it))
		}
	}
}

// median returns the upper median, or 0 of no values. It sorts them.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2]
}
