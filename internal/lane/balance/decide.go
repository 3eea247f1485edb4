package balance

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// decide returns the division of a trial if it pays, or nil.
func (b *Balancer) decide(d *division) *Decision {
	if d.slowingTogether() || d.paysForBatches() || b.check.verdict != helpful && b.mayBuffer() {
		return nil
	}
	for _, h := range d.holders {
		d.reopen(h)
		if !d.NoSearch && d.slow(h) && !h.fragile() && d.narrow(h) {
			b.assumeRates(d)
			d.rehouse()
			if !slices.ContainsFunc(d.holders, (*holder).received) {
				return nil
			}
			if h.role == isolated {
				return b.adopt(d, Isolated, h.Worker)
			}
			return b.adopt(d, SlowKey, h.Worker)
		}
	}
	if h := b.relieve(d); h != nil && !plant.BacklogIgnored {
		d.suspect(h)
		b.recent = append(b.recent, d.Now)
		return b.adopt(d, Backlog, h.Worker)
	}
	for _, h := range d.holders {
		if h.starved(d.Now) && (h.load == 0 || !b.Searching()) { // the next step of a search can use it as it is
			d.rearrange()
			return b.adopt(d, Idle, h.Worker)
		}
	}
	return nil
}

// slowingTogether reports whether many members have just begun to fall behind. The first to show its rate would pass for a slow one.
func (d *division) slowingTogether() bool {
	pool, slowing := d.sharing(), 0
	for _, h := range pool {
		if h.busy.span >= maxWindow-minWindow {
			return false
		}
		if h.easy.span > 0 && h.delay > OnTime/2 {
			slowing++
		}
	}
	return 4*slowing > len(pool) && !slices.ContainsFunc(d.holders, func(h *holder) bool { return h.role.apart() })
}

// paysForBatches reports whether most members take long for a response of any size, as for a bulk insert. They have no rate: they do as
// many records as a response holds, and each further lane may cost them another batch. A handler that takes seconds for each record has
// such an overhead too, but does no more than one record in that time, however deep its backlog. An overhead is reported some seconds
// after the single records that show it, so a member that has committed only those counts too.
func (d *division) paysForBatches() bool {
	paying := d.where(func(h *holder) bool {
		opening := h.busy.records < minLag && h.busy.span > time.Duration(h.busy.records)*OnTime && h.busy.span < maxWindow
		return opening || h.Overhead >= OnTime && (h.depth() <= fewCommits || h.busy.span < maxWindow || h.rate*h.Overhead.Seconds() > 2)
	})
	return 2*len(paying) > len(d.where(func(h *holder) bool { return h.pending > 0 }))
}

func (d *division) rearrange() {
	pool := d.sharing()
	d.deal(pool)
	d.level(pool)
	d.employ(pool)
}

// rehouse is rearrange for a step of a search. Each move delays its keys, so members that all keep up are not levelled.
func (d *division) rehouse() {
	pool := d.sharing()
	d.deal(pool)
	if slices.ContainsFunc(pool, func(h *holder) bool { return !h.keepsUp() }) {
		d.level(pool)
	}
	d.employ(pool)
}

// relieve levels a division, and returns the member that gains most; nil if the division does not pay.
func (b *Balancer) relieve(d *division) (relieved *holder) {
	cost, pool := b.cost().Seconds(), d.sharing()
	late := slices.DeleteFunc(slices.Clone(pool), func(h *holder) bool { return !h.behind(h.pending) || d.drain(h) < (payoff+1)*cost })
	if len(late) == 0 || slices.ContainsFunc(pool, func(h *holder) bool { return h.awaited(d.Now, b.settledAt) }) {
		return nil
	}
	d.rearrange()
	longest, spare := 0.0, false
	for _, h := range pool {
		if h.received() {
			longest = max(longest, h.time())
			spare = spare || h.keepsUp() || d.drain(h) < (payoff+1)*cost
		}
	}
	best := payoff * cost * b.doubt(d)
	for _, h := range late {
		after := max(h.time(), longest)
		if gain := h.before - after; gain > best && (spare || after < urgent*h.before || d.hasGiant(h, longest)) {
			best, relieved = gain, h
		}
	}
	return relieved
}

// hasGiant reports whether a holder has a key that alone takes longer than a time. If the others need no more, that key ends the backlog,
// and each record beside it delays the end.
func (d *division) hasGiant(h *holder, seconds float64) bool {
	return slices.ContainsFunc(h.items, func(it *item) bool {
		return it.load*d.Columns[it.column].heaviest(&it.Piece, d.Now, d.horizon) > seconds*h.speed
	})
}

// doubt returns the factor by which a gain must be greater because recent divisions have not ended the backlog: rates that keep changing
// predict a gain each time. A member without work has no part in that.
func (b *Balancer) doubt(d *division) float64 {
	b.recent = slices.DeleteFunc(b.recent, func(at time.Duration) bool { return d.Now-at > d.horizon })
	if slices.ContainsFunc(d.holders, func(h *holder) bool { return h.received() && h.before < d.horizon.Seconds()/2 }) {
		return 1
	}
	return math.Pow(4, float64(len(b.recent)))
}

// awaited reports whether a member is about to show its rate with the pieces of the last division.
func (m *member) awaited(now, settledAt time.Duration) bool {
	return !m.onTime() && m.busy.rate() == 0 && settledAt > 0 && now < settledAt+2*(minWindow+m.gap)
}

// drain returns the seconds after which a holder would have caught up without the division.
func (d *division) drain(h *holder) float64 {
	net := cmp.Or(h.busy.rate(), h.speed) - h.arriving/d.horizon.Seconds()
	if net <= 0 {
		return math.Inf(1)
	}
	return h.pending / net
}

// cost returns the time that a rebalance takes from a member. For about half of a move the members still work, unaware of it. A move that
// has waited for long polls says nothing once they are short.
func (b *Balancer) cost() time.Duration {
	return max(minCost, min(b.moveTime/2, 2*b.LongestPoll(), maxCost))
}

// LongestPoll returns the longest time that a member with a backlog has lately taken from one commit to the next.
func (b *Balancer) LongestPoll() (poll time.Duration) {
	for _, m := range b.members { // the order is not seen
		if m.busy.span > 0 {
			poll = max(poll, m.lastSpan)
		}
	}
	return poll
}
