package rate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// idleWeight gives a daemon without readers a part of what nobody wants, so that its first fetch need not wait for a round.
	idleWeight = 0.1
	// A group has reached its limit when it has used reachedPart of the rate for a few times smoothing. That counts for reachedLasts, which
	// bridges a rebalance.
	reachedPart  = 0.9
	smoothing    = time.Second
	reachedLasts = 15 * time.Second
)

// Ledger is the leader's account of the shares of one group. The zero value is that of a new leader, which does not know what its
// predecessor has given out. It is not safe for concurrent use.
type Ledger struct {
	since    time.Time
	complete bool // no share is out that shares lacks
	shares   map[uint64]share
	spare    float64 // see [Grant.Spare]

	used      float64
	usedAt    time.Time
	reachedAt time.Time
}

// share is the account of one daemon.
type share struct {
	Demand
	out    float64 // the most that the daemon may hold: it may not have got the last response
	number int64   // of the demand
	at     time.Time
}

// Grant returns the share of a daemon, which is one of so many. Its demands have ascending numbers. ok is false for one that is no news.
func (l *Ledger) Grant(daemon uint64, daemons int, number int64, d Demand, rate float64, now time.Time) (_ Grant, ok bool) {
	if l.shares == nil {
		*l = Ledger{since: now, usedAt: now, shares: make(map[uint64]share)}
	}
	maps.DeleteFunc(l.shares, func(_ uint64, s share) bool { return now.Sub(s.at) > Lease })
	last, known := l.shares[daemon]
	if known && number <= last.number {
		return Grant{}, false
	}
	l.gatherSpare(last, d, rate, now)
	l.measure(rate, now)
	l.shares[daemon] = share{Demand: d, number: number, at: now}
	// A deposed leader may have renewed a share shortly after this one began.
	l.complete = l.complete || len(l.shares) >= daemons || now.Sub(l.since) > Lease+4*Round
	granted := min(d.Holds, rate)
	if l.complete {
		free := rate
		for _, s := range l.shares {
			free -= s.out
		}
		granted = max(min(l.fairShare(daemon, rate), free), 0)
	}
	l.shares[daemon] = share{d, max(granted, d.Holds), number, now}
	g := Grant{Share: granted}
	if d.Waits {
		g.Spare, l.spare = l.spare, 0
		l.used += g.Spare / smoothing.Seconds()
	}
	return g, true
}

// gatherSpare adds the records that nobody was granted since the last demand, and those that a daemon has left of its share since its own
// last one. None are kept unless a daemon waits for them.
func (l *Ledger) gatherSpare(last share, d Demand, rate float64, now time.Time) {
	free, awaited := rate, false
	for _, s := range l.shares {
		free -= s.out
		awaited = awaited || s.Waits
	}
	l.spare += free * now.Sub(l.usedAt).Seconds()
	if since := now.Sub(last.at); since < Round*3/2 { // else a demand may have been lost, and d does not cover that time
		l.spare += (last.out - d.Used) * since.Seconds()
	}
	l.spare = min(max(l.spare, 0), rate*Round.Seconds())
	if !l.complete || !awaited {
		l.spare = 0
	}
}

// fairShare gives each daemon what it wants, up to the same amount for each reader. What is left goes to all by their readers.
func (l *Ledger) fairShare(daemon uint64, rate float64) (own float64) {
	weight := func(id uint64) float64 { return max(float64(l.shares[id].Readers), idleWeight) }
	modestFirst := slices.SortedFunc(maps.Keys(l.shares), func(a, b uint64) int {
		return cmp.Compare(l.shares[a].Wants/weight(a), l.shares[b].Wants/weight(b))
	})
	var total float64
	for _, id := range modestFirst {
		total += weight(id)
	}
	left, weights := rate, total
	for _, id := range modestFirst {
		part := min(l.shares[id].Wants, left*weight(id)/weights)
		if id == daemon {
			own = part
		}
		left, weights = left-part, weights-weight(id)
	}
	return own + left*weight(daemon)/total
}

// measure follows the rate that the daemons use.
func (l *Ledger) measure(rate float64, now time.Time) {
	var used float64
	for _, s := range l.shares {
		if now.Sub(s.at) < 4*Round {
			used += s.Used
		}
	}
	l.used = used + (l.used-used)*math.Exp(-now.Sub(l.usedAt).Seconds()/smoothing.Seconds())
	l.usedAt = now
	if l.used >= reachedPart*rate {
		l.reachedAt = now
	}
}

// Use returns the measurement of the group; nil while it is too early to tell that the group is below its limit.
func (l *Ledger) Use(now time.Time) *lane.RateUse {
	use := &lane.RateUse{Served: math.Round(10*l.used) / 10, Reached: now.Sub(l.reachedAt) < reachedLasts}
	if l.shares == nil || !use.Reached && now.Sub(l.since) < reachedLasts {
		return nil
	}
	for _, s := range l.shares {
		use.SharedClientID = max(use.SharedClientID, s.Shared)
	}
	return use
}
