package sim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// The worlds of applications that do not simply follow their commits. A finding ends the lanes of a group, so the operator often switches
// them off and on. Each episode thus has several first splits, and faults meet them at any point.

// daemonFaults strike the gateways and the leader.
var daemonFaults = sum(leaderFaults, weights{OpKillDaemon: 14, OpStopDaemon: 14, OpCutDaemon: 6})

// habitProfiles are those worlds.
var habitProfiles = []profile{
	{name: "seeks", pace: 1500 * time.Millisecond, shape: shapeSeeks, weights: sum(comeAndGo, daemonFaults, weights{
		OpSeek: 35, OpBadRecord: 10, OpRewind: 10, OpRenew: 25, OpBurst: 40, OpCrash: 8, OpReset: 5, OpPause: 3, OpRetain: 4,
	})},
	{name: "sinks", pace: 1500 * time.Millisecond, shape: shapeSinks, weights: sum(comeAndGo, daemonFaults, weights{
		OpRenew: 25, OpBurst: 15, OpCrash: 8, OpReset: 5,
	})},
	{name: "challenges", pace: 1500 * time.Millisecond, shape: shapeChallenges, weights: sum(comeAndGo, daemonFaults, weights{
		OpBadRecord: 15, OpRewind: 10, OpRenew: 50, OpRetain: 20, OpCrash: 8, OpReset: 8, OpPause: 3,
	})},
	{name: "restarts", pace: 1500 * time.Millisecond, weights: sum(comeAndGo, weights{OpStopDaemon: 60, OpBadRecord: 10, OpRenew: 10, OpBurst: 30}), shape: func(d dice, s *Setting) {
		s.Lanes.Traits = careful
		shapeChallenges(d, s)
	}},
}

// habitsOf returns the world of a seed if it is one of these, by dice of its own, so that episodes that have failed keep their worlds.
func habitsOf(seed uint64) *profile {
	if d := newDice(seed, 100510); d.chance(200) {
		return &habitProfiles[[]int{0, 0, 0, 1, 1, 2, 2, 3}[d.below(8)]]
	}
	return nil
}

// shapeChallenges makes a group of honest consumers, of any kind.
func shapeChallenges(d dice, s *Setting) {
	s.Partitions = 1 + d.below(4)/3
	s.Seats = s.Topics*s.Partitions + 2 + d.below(3)
	s.Lanes.BySetting, s.Lanes.KeepsPositions = false, d.chance(200)
	if d.chance(250) {
		s.Transactional = 1000
		s.Lanes.Traits &^= TraitAnonymous
	} else if d.chance(400) { // a second group has the same client id and host
		twoGroups(d, s)
		s.Lanes.Clients = 1
	}
}

func shapeSeeks(d dice, s *Setting) {
	shapeChallenges(d, s)
	s.Handler = 100 * time.Millisecond / time.Duration(s.Topics*s.Partitions) // so that lanes have backlogs
	s.Lanes.Seeking = []Seeking{SeeksNever, SeeksNever, SeeksAtAssignment, SeeksAfterPoll}[d.below(4)]
	if s.Lanes.Neighbours > 0 && d.chance(500) {
		s.Lanes.Clients = 0
	}
	s.Lanes.Force = !s.Lanes.BySetting && d.chance(100)
}

func shapeSinks(d dice, s *Setting) {
	shapeChallenges(d, s)
	s.Transactional, s.Lanes.Latest, s.Lanes.KeepsPositions = 0, false, false
	s.Reset = DefaultSetting().Reset
	s.Lanes.Sink = []Sink{SinkBuffers, SinkExact}[d.below(2)]
}

// renew switches the lanes of the judged group off, and after a while on again. That ends its findings.
func (l *laneWorld) renew(after time.Duration) {
	mode := l.modes[groupName]
	if mode == lane.Off || !l.mode().Enabled() {
		return
	}
	l.modes[groupName] = lane.Off
	l.switchGroup(groupName)
	l.switching++
	l.w.after(after, func() {
		l.switching--
		l.modes[groupName] = mode
		l.switchGroup(groupName)
	})
}

// reform lets applications give up their seeks. Then the operator renews the lanes, and the group must get them like any other.
func (l *laneWorld) reform(then func()) {
	l.reformed = true
	l.await("calm", func() string { return "" }, func() {
		if !l.suspicious {
			then()
			return
		}
		l.switchOffAndOn(func() {
			l.suspicious = false
			then()
		})
	})
}

// endSinks gives a split time to come. Only the operator's consent may bring one.
func (l *laneWorld) endSinks(then func()) {
	l.w.after(quiet, func() {
		if l.sinkLane != "" {
			l.w.fail("own offsets: %s", l.sinkLane)
		}
		then()
	})
}

// planForce decides when the operator gives --force. Consumers that resume after their commit fail the challenge. So in most of their
// episodes they get lanes by force, which then ends: they stand for a group that an earlier release has split.
func (l *laneWorld) planForce() {
	s, d := &l.w.ep.Setting.Lanes, newDice(l.w.ep.Seed, 14)
	l.forced = s.Force
	if s.LastProcessed && !l.stalls() && (s.Work || d.chance(700)) {
		l.w.at(0, func() { l.force(true) })
		l.w.at(d.between(5*time.Second, 30*time.Second), func() { l.force(l.w.ended || s.Work) })
	}
}

func (l *laneWorld) force(on bool) {
	if l.forced = on; l.modes[groupName] == lane.Default && l.w.ep.Setting.Lanes.BySetting { // only a stored mode has options
		l.modes[groupName] = lane.On
	}
	l.switchGroup(groupName)
}
