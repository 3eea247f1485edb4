package sim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// In the world of operators a group runs and stops in turn, and gets every command in both states. It exists with lanes and with workers.
const operatorsWorld = "operators"

// offsetsRetention is offsets.retention.minutes there, of the daemon and of Kafka. Some stops outlast it.
const offsetsRetention = 30 * time.Second

// hasOperator rolls dice of its own, so that the seeds of episodes that have failed keep their worlds.
func hasOperator(seed uint64) bool { return newDice(seed, 81).chance(120) }

var (
	whileRunning = weights{
		OpPark: 40, OpRetry: 6, OpSkip: 8, OpSwitch: 12, OpOrder: 6, OpBurst: 25, OpRetain: 10, OpLeave: 6, OpCrash: 2, OpLead: 3, OpDoubt: 1, OpRestart: 4,
		OpSetOffset: 3, OpDelete: 3, OpImport: 2, OpExport: 15,
	}
	whileStopped = weights{
		OpPark: 8, OpRetry: 5, OpSkip: 8, OpSwitch: 20, OpBurst: 10, OpRetain: 30, OpLead: 3, OpDoubt: 1, OpRestart: 4,
		OpSetOffset: 20, OpDelete: 6, OpImport: 12, OpExport: 20,
	}
	laneOperators = profile{name: operatorsWorld}
)

// schedule appends operations to an episode.
type schedule struct {
	*Episode
	dice dice
	now  time.Duration
}

// walkOperators makes an episode of that world, with lanes if the setting has them.
func walkOperators(seed uint64, d dice, setting Setting) *Episode {
	s := schedule{Episode: &Episode{Seed: seed, Setting: setting, Calm: time.Minute}, dice: d}
	shapeOperators(d, &s.Setting)
	if d.chance(500) { // records from before the group, also in a quiet partition
		s.Ops = append(s.Ops, Op{Kind: OpBurst, Arg: 10})
	}
	for range 2 + d.below(3) {
		if setting.Lanes.On && d.chance(600) {
			s.Ops = append(s.Ops, Op{At: s.now, Kind: OpSwitch, Arg: int64(lane.On)})
		}
		s.startMembers()
		if d.chance(400) { // any later rebalance is the coordinator's own
			s.now += 2*setting.Session + setting.Rebalance
		}
		s.addSome(whileRunning, 3*time.Second)
		s.add(OpStop, 3*time.Second)
		s.now += d.between(0, 2*setting.Session)
		s.addSome(whileStopped, time.Second)
		s.now += d.between(0, []time.Duration{0, offsetsRetention / 2, 2 * offsetsRetention}[d.below(3)])
	}
	s.startMembers()
	return s.Episode
}

func shapeOperators(d dice, s *Setting) {
	s.Retention, s.LogCheck = offsetsRetention, 2*time.Second
	s.Reset = []keyrange.Reset{keyrange.ResetLatest, keyrange.ResetLatest, keyrange.ResetEarliest}[d.below(3)]
	s.QuietPartition = s.Partitions > 1 && d.chance(400)
	if s.Lanes.On {
		s.Lanes.Latest = s.Reset == keyrange.ResetLatest
		s.Lanes.NeverCommits = d.chance(200)
	}
	if !s.Lanes.NeverCommits && d.chance(150) {
		s.Transactional = 1000
		s.Lanes.Traits &^= TraitAnonymous
	}
}

func (s *schedule) startMembers() {
	for range 1 + s.dice.below(s.Setting.Seats) {
		kind := OpStartConsumer
		if !s.Setting.Lanes.On {
			kind = []OpKind{OpStartRange, OpStartRange, OpStartRange, OpStartEager}[s.dice.below(4)]
		}
		s.add(kind, 300*time.Millisecond)
	}
}

func (s *schedule) addSome(of weights, pace time.Duration) {
	if !s.Setting.Lanes.On || !isSteered(s.Seed) {
		of[OpOrder] = 0
	}
	total := 0
	for _, w := range of {
		total += w
	}
	for range 2 + s.dice.below(8) {
		if kind := draw(s.dice, &of, total); kind != OpSwitch || s.Setting.Lanes.On {
			s.add(kind, pace)
		}
	}
}

func (s *schedule) add(kind OpKind, pace time.Duration) {
	s.now += s.dice.around(pace)
	op := Op{At: s.now, Kind: kind, Who: s.dice.below(s.Setting.Seats)}
	detail(s.dice, &s.Setting, &op)
	s.Ops = append(s.Ops, op)
}
