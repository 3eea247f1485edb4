package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Some consumers work on whole partitions and stall on lanes. The group must go on or be warned, and no committed record may repeat.

var stallsProfile = profile{
	name: "stalls", pace: 4 * time.Second, weights: sum(comeAndGo, weights{OpLeave: 30, OpLead: 4, OpLose: 4, OpDoubt: 4, OpCrash: 4}),
	shape: func(d dice, s *Setting) {
		s.Topics, s.Partitions = 1, 1+d.below(4)/3
		s.Seats = s.Partitions + 1 + d.below(3)
		s.Lanes.Traits = careful
		s.Lanes.NoFetches = []int{0, 500, 700, 1000}[d.below(4)]
		s.Lanes.NoCommits = s.Lanes.NoFetches == 0
	},
}

// stalls tells whether consumers of the episode still have their habit.
func (l *laneWorld) stalls() bool {
	s := &l.w.ep.Setting.Lanes
	return !l.cured && (s.NoFetches > 0 || s.NoCommits || s.NeverCommits)
}

func (h *numbered) unfetched() bool {
	return h.means.isLane() && h.of.noFetches && h.of.w.lanes.stalls()
}

func (h *numbered) uncommitted() bool {
	s := &h.of.w.ep.Setting.Lanes
	return (s.NeverCommits || h.means.isLane() && s.NoCommits) && h.of.w.lanes.stalls()
}

// reading returns how the holder of a range has fetched it. Fetches at the log end are not played, so a consumer never pauses after its first.
func (l *laneWorld) reading(group string, of meaning) event.Reading {
	for _, m := range l.w.consumers() {
		for _, h := range m.held {
			switch {
			case m.group != group || h.means.part != of.part || h.means.slots != of.slots || h.revoked || l.w.now < l.cutEnd || l.someDaemonIsGone():
			case h.fetched:
				return event.Reading{Fetched: true, Last: h.next}
			default:
				return event.Reading{Idle: l.w.now - h.takenAt}
			}
		}
	}
	return event.Reading{}
}

// fellBack judges a fall-back.
func (l *laneWorld) fellBack(n event.Notice) {
	sought := l.suspicious || n.Group != groupName && l.neighbourSought
	if s := &l.w.ep.Setting.Lanes; s.NoFetches == 0 && !s.NoCommits && !s.NeverCommits && !sought && l.w.now > l.faultsEnd {
		l.w.fail("false fall-back: %s", n.Reason)
	}
	l.w.stats.add(FellBack)
}

// fallsBackUnfetched tells whether the group loses its lanes because a member does not fetch them. No hold can level those.
func (l *laneWorld) fallsBackUnfetched() bool {
	return l.w.ep.Setting.Lanes.NoFetches > 0 && slices.ContainsFunc(l.w.cluster.observer.Image().LaneTrust(groupName).Kept, func(k trust.Kept) bool {
		return k.Kind != lane.Warning && k.Cause == lane.CauseUnfetched
	})
}

func (l *laneWorld) hasWarning(cause lane.Cause) bool {
	return slices.ContainsFunc(l.w.cluster.observer.Image().LaneTrust(groupName).Kept, func(k trust.Kept) bool {
		return k.Kind == lane.Warning && k.Cause == cause
	})
}

// stalledLane names a lane that stands still although the coordinator should have acted by now.
func (l *laneWorld) stalledLane() string {
	memory := l.w.cluster.observer.Image().LaneTrust(groupName)
	pace := memory.Pace
	s := &l.w.ep.Setting.Lanes
	mayOnlyWarn := l.mode() == lane.NoMerge || s.NoFetches%1000 != 0
	mayOnlyWarn = mayOnlyWarn || l.w.ep.has(OpSkip) // a merge would deliver skipped records
	if pace.StoodStill || mayOnlyWarn && (l.hasWarning(lane.CauseUnfetched) || l.hasWarning(lane.CauseUncommitted)) {
		return ""
	}
	for _, m := range l.admitted() {
		for _, h := range m.held {
			soon := pace.Interval > 0 && pace.Interval < 5*time.Second && !l.w.ep.has(OpPark) // else the patience, which grows with the lanes, outlasts the act
			if h.unfetched() && h.hasBacklog() || h.uncommitted() && soon {
				return fmt.Sprintf("%s stalls on %s, and the watchdog has %+v", m, h.means, memory)
			}
		}
	}
	return ""
}

func (h *numbered) hasBacklog() bool {
	p := h.means.part
	return slices.ContainsFunc(p.records[min(max(h.next, 0), p.end()):], func(r record) bool { return h.means.slots.Has(r.key.slot) })
}

// fix awaits the end of all stalls. Then the operator mends the consumers, and ends the back-off by switching lanes off and on.
func (l *laneWorld) fix(then func()) {
	l.await("relief", l.stalledLane, func() {
		l.cured = true
		l.w.wakeAll()
		l.switchOffAndOn(then)
	})
}

// switchOffAndOn ends all findings of the judged group.
func (l *laneWorld) switchOffAndOn(then func()) {
	mode := l.modes[groupName]
	l.modes[groupName] = lane.Off
	l.switchGroup(groupName)
	l.await("merge", l.stillSplit, func() {
		l.modes[groupName] = mode
		l.switchGroup(groupName)
		then()
	})
}
