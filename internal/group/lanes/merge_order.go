package lanes

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// A new order needs level lanes, and usually an operator wants it because one hot key is far behind. Holds would stop all other keys until
// that one has caught up. So the holds of such a change are an attempt. If the slowest lane will not arrive within as long again, the
// change is postponed: the group goes on as before, and tries again when that lane is nearer.

// starving is the state of a [levelling] while some lane stands at its hold, and has further records.
type starving struct {
	since time.Duration
	hold  int64   // of the slowest lane's partition; a higher one begins the time anew
	from  laggard // the slowest lane at that time; the zero value: no lane starves
}

// limitOrderChange postpones the change of order for which a merge is made, if that would stop the faster lanes for long.
func (mg *merger) limitOrderChange(m *merge, cp *copartitioned, laggards []laggard) {
	v, key := m.level, m.level.slowest.key
	if cp.mustMerge != orderChanges || len(laggards) == 0 || !mg.starves(key, m.holds[key]) {
		v.starving = starving{}
		return
	}
	s := &v.starving
	if s.from.key != key || s.hold != m.holds[key] {
		*s = starving{since: mg.leader.Now, hold: m.holds[key], from: v.slowest}
	}
	limit := sharedHoldTime + m.slack + min(2*mg.group.Commits.Pace(mg.leader.Now, false).Interval, maxPatience)
	took, gained, left := mg.leader.Now-s.since, v.slowest.offset-s.from.offset, s.hold-v.slowest.offset
	if took <= 0 || gained <= 0 { // a lane that stands still is a case for a lift
		return
	}
	// The shorter the measurement, the clearer must its verdict be.
	spans := float64(limit) / float64(took)
	if withinLimit := float64(gained) * spans; float64(left) > withinLimit*max(spans, 1) {
		mg.lanes.PostponeOrder(mg.group.Name, mg.partitionOf(key), max(int64(withinLimit), left/2))
		mg.host.Replan()
	}
}

// starves reports whether a lane of a partition has no record left below a hold, and one beyond it.
func (mg *merger) starves(key layout.Key, hold int64) bool {
	for r := range layout.UnparkedCut(mg.partitionOf(key)) {
		if !mg.watcher.watchOf(key).backlogs.of(r).atEnd && mg.watcher.reachedBy(key, r) >= hold {
			return true
		}
	}
	return false
}
