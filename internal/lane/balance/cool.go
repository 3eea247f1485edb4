package balance

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// A partition has cooled when it has had no backlog, and arrivals for less than coolShare of a member, for minCoolTime. That time grows
	// up to maxCoolTime while the heat keeps returning.
	coolShare   = 0.5
	minCoolTime = 30 * time.Second
	maxCoolTime = 30 * time.Minute
)

func (c *Column) heat(now time.Duration) {
	for _, l := range c.Logs {
		switch last := max(l.coolTime, minCoolTime); {
		case l.hot:
		case l.cooledAt > 0 && now-l.cooledAt < 4*last:
			l.coolTime = min(4*last, maxCoolTime)
		default:
			l.coolTime = 0
		}
		l.hot, l.warmAt = true, now
	}
}

func (c *Column) cool(now time.Duration) {
	for _, l := range c.Logs {
		l.hot, l.cooledAt = false, now
	}
}

// cool ends the heat of the columns for which one member has been enough for a while.
func (b *Balancer) cool(in *Input) {
	anyHot := false
	for i := range in.Columns {
		c := &in.Columns[i]
		hot := slices.IndexFunc(c.Logs, (*Log).Hot)
		switch {
		case hot < 0:
		case b.warm(c, in.Now):
			c.heat(in.Now)
			anyHot = true
		case in.Now-c.Logs[hot].warmAt < max(c.Logs[hot].coolTime, minCoolTime):
			anyHot = true
		default:
			c.cool(in.Now)
		}
	}
	if !anyHot && b.state == ByWork {
		b.state = Cooled
		if b.cause == Changed { // new members have shares of a load that is gone
			b.returnToSlots()
		}
	}
}

// warm reports whether a column needs more than one member. If its arrivals have not risen, the members were slow instead, and nothing
// shows when that is over: it is then tried once.
func (b *Balancer) warm(c *Column, now time.Duration) bool {
	arriving, risen := 0.0, false
	for _, l := range c.Logs {
		risen = risen || l.coolTime > 0 || l.growth(now) > 1.25*l.coped
		arriving += l.Profile.Count(keyrange.Whole(), l.End(), l.endAfter(now, minHorizon)) / minHorizon.Seconds()
	}
	return risen && b.typical > 0 && arriving > coolShare*b.typical || slices.ContainsFunc(c.Pieces, func(p Piece) bool {
		m := b.members[p.Owner]
		return m != nil && !m.buffers() && p.Delay > LateAfter+2*m.batchTime()
	})
}
