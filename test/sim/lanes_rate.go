package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// In some episodes of lanes the operator sets and ends a rate limit, at random times and with each other switch. Consumers then wait for
// single records, and the leader takes the group for one at its limit. All rules hold as without it.

// withRate adds the option and further switches to an episode, by dice of their own. Workers would be refused, and the worlds with a script
// of their own count on the speed of their consumers.
func withRate(ep *Episode) *Episode {
	d := newDice(ep.Seed, 104)
	_, p := startLanes(ep.Seed)
	if !d.chance(330) || !isSteered(ep.Seed) || ep.has(OpStartRange) || !slices.Contains(names(laneProfiles), p.name) {
		return ep
	}
	ep.Setting.Lanes.MaxRate = int32(10 + d.below(40))
	for range 1 + d.below(3) {
		at := d.below(len(ep.Ops))
		op, switched := Op{At: ep.Ops[at].At, Kind: OpSwitch, Arg: int64(lane.On)}, ep.Setting.Lanes.BySetting
		for _, earlier := range ep.Ops[:at] {
			if earlier.Kind == OpSwitch && (earlier.Arg2%3 != 1 || ep.Setting.Lanes.Neighbours == 0) { // the mode stays
				op.Arg, switched = earlier.Arg, true
			}
		}
		if switched {
			ep.Ops = slices.Insert(ep.Ops, at, op)
		}
	}
	return ep
}

// drawRate returns the limit that a switch sets; 0: none.
func (l *laneWorld) drawRate() int32 {
	if rate := l.w.ep.Setting.Lanes.MaxRate; rate > 0 && l.dice.chance(750) {
		return rate
	}
	return 0
}

// allowed returns how many of so many records a consumer may be served now. If it is none, the consumer fetches again when that may change.
func (m *consumer) allowed(most int) int {
	l := m.w.lanes
	if l.rate() == 0 {
		return most
	}
	if wait := l.rateFreeAt - m.w.now; wait > 0 {
		m.wake(wait + l.dice.between(0, time.Second/time.Duration(l.rate())))
		return 0
	}
	return min(most, cmp.Or(int(l.rate())/10, 1))
}

// charge takes the records of a response.
func (l *laneWorld) charge(records int) {
	if rate := l.rate(); rate > 0 {
		l.rateFreeAt = l.w.now + time.Duration(records)*time.Second/time.Duration(rate)
	}
}

// rate returns the limit in force. A second group shares it, as if it had the same client ids. It may lie below the rate of the
// producers, so consumers wait for it only until the faults end. The leader goes on taking the group for a limited one.
func (l *laneWorld) rate() int32 {
	if l.w.ep.Setting.Lanes.MaxRate == 0 || l.w.ended {
		return 0
	}
	return l.w.cluster.observer.MaxRate(groupName)
}
