package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// weights are the frequencies of operations.
type weights = [opKinds]int

// Operations that several worlds of lanes have.
var (
	comeAndGo    = weights{OpStartConsumer: 100, OpLeave: 55, OpBurst: 10, OpRestart: 8, OpElect: 8}
	memberFaults = weights{OpCrash: 16, OpPause: 10, OpReset: 14, OpIsolate: 5, OpHang: 8, OpRewind: 14, OpRejoin: 5, OpTwin: 8}
	leaderFaults = weights{OpLead: 14, OpLose: 12, OpDoubt: 12, OpStale: 3}
)

func sum(all ...weights) (total weights) {
	for _, w := range all {
		for i := range w {
			total[i] += w[i]
		}
	}
	return total
}

// careful are the traits of consumers that repeat nothing unless something goes wrong.
const careful = TraitStatic | TraitRecordsOnly | TraitNoEpochs | TraitStalls | TraitOneTopic

// laneProfiles are the worlds of lanes.
var laneProfiles = []profile{
	{name: "faultless", pace: 1500 * time.Millisecond, weights: comeAndGo, shape: func(_ dice, s *Setting) { s.Lanes.Traits = careful | TraitMap }},
	{name: "members", pace: 700 * time.Millisecond, weights: sum(comeAndGo, memberFaults)},
	{name: "elections", pace: 500 * time.Millisecond, weights: sum(comeAndGo, memberFaults, leaderFaults, leaderFaults, weights{OpCutDaemon: 10})},
	{name: "merges", pace: 2 * time.Second, weights: sum(comeAndGo, leaderFaults, weights{OpLeave: 45, OpCrash: 20, OpBurst: 30}), shape: func(d dice, s *Setting) {
		s.Seats, s.Busy = s.Partitions+1+d.below(2), true
	}},
	{name: "switch", pace: 700 * time.Millisecond, weights: sum(comeAndGo, memberFaults, leaderFaults, weights{OpSwitch: 40, OpOrder: 8, OpDeny: 5})},
	{name: ordersWorld, pace: 1200 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpOrder: 25, OpBurst: 10, OpCrash: 5})},
	{name: "scope", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpProduce: 10, OpCrash: 10}), shape: func(d dice, s *Setting) {
		s.Lanes.Clients = 3 + d.below(10)
	}},
	{name: "workers", pace: 900 * time.Millisecond, weights: sum(comeAndGo, memberFaults, leaderFaults, weights{OpStartRange: 30, OpLeave: 20, OpSwitch: 5, OpOrder: 4, OpHot: 5})},
	{name: "two groups", pace: 600 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpSwitch: 15, OpOrder: 6, OpCrash: 10, OpGrow: 3}), shape: twoGroups},
	{name: "topics", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpGrow: 6, OpRecreate: 8, OpRetain: 30, OpCrash: 10})},
	{name: "growth", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpGrowFar: 8, OpCutDaemon: 5, OpCrash: 10, OpSwitch: 5}), shape: func(d dice, s *Setting) {
		if s.Topics, s.Keys = 1, 6; d.chance(400) {
			twoGroups(d, s)
		}
	}},
	{name: "truncation", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpDiverge: 30, OpCrash: 10, OpPause: 5}), shape: func(_ dice, s *Setting) {
		s.Lanes.Traits &^= TraitMap | TraitLate // their offsets from before a truncation would skip records in Kafka, too
	}},
	{name: "upheaval", pace: 500 * time.Millisecond, weights: sum(comeAndGo, memberFaults, leaderFaults, weights{
		OpLeave: 30, OpDiverge: 20, OpSwitch: 12, OpOrder: 6, OpRetain: 10, OpGrow: 3, OpRecreate: 3, OpAdmin: 10, OpClock: 5, OpProduce: 2, OpCutDaemon: 5,
	}), shape: func(d dice, s *Setting) {
		s.Lanes.Traits &^= TraitMap | TraitLate
		if d.chance(200) {
			s.MaxRanges, s.MaxSteps = 6, 6
		}
	}},
	{name: "subscriptions", pace: 900 * time.Millisecond, weights: sum(comeAndGo, weights{OpLeave: 25, OpCrash: 10, OpLead: 5, OpGrow: 3}), shape: func(_ dice, s *Setting) {
		s.Topics = 2
	}},
	{name: "slow key", pace: 1500 * time.Millisecond, weights: sum(comeAndGo, weights{OpSlowKey: 20, OpLead: 4}), shape: func(_ dice, s *Setting) {
		s.Topics, s.Rate = 1, 400*time.Millisecond
	}},
	{name: "transactions", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{OpCrash: 8, OpPause: 8, OpReset: 8, OpSwitch: 4, OpOrder: 4}), shape: func(d dice, s *Setting) {
		s.Transactional, s.CrashesInTxn = 1000, 20*d.below(2)
		s.Lanes.Traits &^= TraitAnonymous
	}},
	{name: "transactions of workers", pace: 900 * time.Millisecond, weights: sum(comeAndGo, leaderFaults, weights{
		OpStartRange: 30, OpLeave: 20, OpCrash: 8, OpGrow: 3, OpRetain: 5,
	}), shape: func(_ dice, s *Setting) {
		s.Transactional = 1000
		s.Lanes.Traits &^= TraitAnonymous
	}},
	{name: "anonymous", pace: 1200 * time.Millisecond, weights: sum(comeAndGo, weights{OpPause: 2, OpCrash: 1, OpLead: 1}), shape: func(_ dice, s *Setting) {
		s.Transactional, s.Lanes.Traits = 1000, careful|TraitAnonymous
	}},
}

func twoGroups(d dice, s *Setting) {
	s.Lanes.Neighbours = 2 + d.below(4)
	s.Seats += s.Lanes.Neighbours
	s.Lanes.BySetting = true
}

// startLanes returns the dice of an episode of lanes and the world that they choose.
func startLanes(seed uint64) (dice, *profile) {
	d := dice{rand.New(rand.NewPCG(seed, 0x1a9e5))}
	if p := habitsOf(seed); p != nil {
		return d, p
	}
	if hasOperator(seed) {
		return d, &laneOperators
	}
	if newDice(seed, 11).chance(80) { // by dice of its own, so that the seeds of episodes that have failed keep their worlds
		return d, &stallsProfile
	}
	if newDice(seed, 12).chance(30) {
		return d, &workProfile
	}
	if isSteered(seed) {
		return d, &laneProfiles[d.below(len(laneProfiles))]
	}
	return d, &unsteeredProfiles[d.below(len(unsteeredProfiles))]
}

// isSteered reports whether an episode may have changes of order, pauses, a rate limit and retries. The number of its dice is one by which
// the episodes of TestRareEpisodesOfLanes keep the steps with which they have failed.
func isSteered(seed uint64) bool { return newDice(seed, 119061323).chance(600) }

// unsteeredProfiles are [laneProfiles] without changes of order.
var unsteeredProfiles = func() (all []profile) {
	for _, p := range laneProfiles {
		if p.weights[OpOrder] = 0; p.name != ordersWorld {
			all = append(all, p)
		}
	}
	return all
}()

// LaneProfiles returns the names of the worlds of lanes.
func LaneProfiles() []string {
	return append(names(slices.Concat(laneProfiles, habitProfiles)), stallsProfile.name, workProfile.name, parksWorld, probesWorld, operatorsWorld, pausesWorld, retriesWorld)
}

// WalkLanes makes the episode of lanes of a seed.
func WalkLanes(seed uint64) *Episode {
	return withRetries(withPauses(withRate(withProbes(withParks(walkLanes(seed))))))
}

func walkLanes(seed uint64) *Episode {
	d, p := startLanes(seed)
	ep := &Episode{Seed: seed, Setting: laneSetting(d), Calm: time.Minute}
	s := &ep.Setting
	if p == &laneOperators {
		return walkOperators(seed, d, *s)
	}
	if p.shape != nil {
		p.shape(d, s)
	}
	shareHabits(newDice(seed, 8), s, &p.weights)
	total := 0
	for _, w := range p.weights {
		total += w
	}
	on := Op{Kind: OpSwitch, Arg: int64(lane.On)}
	if d.chance(150) {
		on.Arg = int64(lane.NoMerge)
	}
	at, onAt := time.Duration(0), d.below(12)
	for i := range 25 + d.below(50) {
		at += d.around(p.pace)
		op := Op{At: at, Kind: draw(d, &p.weights, total), Who: d.below(s.Seats)}
		detail(d, s, &op)
		if ep.Ops = append(ep.Ops, op); i == onAt && !s.Lanes.BySetting {
			on.At = at
			ep.Ops = append(ep.Ops, on)
		}
	}
	return ep
}

// shareHabits gives the consumers of some episodes a habit, in the worlds where it is harmless on Kafka.
func shareHabits(d dice, s *Setting, of *weights) {
	if of[OpDiverge]+of[OpStartRange] > 0 {
		return
	}
	s.Lanes.StaleEpochs = d.chance(200)
	s.Lanes.LastProcessed = d.chance(200) && s.Transactional == 0 && of[OpRetain] == 0 && s.Lanes.Sink == NoSink && of[OpSeek] == 0
}

func laneSetting(d dice) Setting {
	s := DefaultSetting()
	s.Topics, s.Partitions = 1+d.below(4)/3, 1+d.below(3)
	s.Seats, s.Keys, s.Rate = s.Topics*s.Partitions+2+d.below(5), 16, time.Second
	s.Rebalance, s.Drain, s.Align, s.LogCheck, s.MaxSteps, s.MaxRanges = 10*time.Second, 10*time.Second, 5*time.Second, 5*time.Second, 256, 256
	if d.chance(900) {
		s.MaxOwners = 32
	}
	s.Lanes = LaneSetting{
		On: true, BySetting: d.chance(200), Eager: 1000 * d.below(2), KIP848: []int{0, 0, 300, 1000}[d.below(4)], Clients: []int{1, 3, 0}[d.below(3)],
		Traits: allTraits, Latest: d.chance(300), Lag: []time.Duration{5, 50, 400}[d.below(3)] * time.Millisecond,
	}
	if d.chance(100) {
		s.Lanes.Eager = 500
	}
	s.Lanes.Caches = s.Seats%4 == 0 // no roll, so that recorded episodes keep their other settings
	s.Lanes.AsksAfterJoin = s.Seats%2 == 1
	if s.Lanes.Latest {
		s.Reset = keyrange.ResetLatest
	}
	return s
}

// RunLanes is [Run] for the worlds of lanes. They are drawn blindly, so a run of all goes on, for up to three times the steps, until no
// kind of event is rare.
func RunLanes(profile string, seed, steps uint64, progress func(total *Stats)) (*Stats, *Episode, *Failure) {
	total := &Stats{}
	for n := uint64(1); total.Steps < steps || profile == "" && total.Steps < 3*steps && total.RareOfLanes(steps) != nil; n++ {
		world := profile
		if total.Steps >= steps && slices.Contains(total.RareOfLanes(steps), RetriesExhausted) { // blind draws would seldom reach it
			world = retriesWorld
		}
		if !isOfWorld(EpisodeSeed(seed, n), world) {
			continue
		}
		ep := WalkLanes(EpisodeSeed(seed, n))
		stats, failure := Play(ep)
		if total.merge(stats); failure != nil {
			return total, ep, failure
		}
		if progress != nil {
			progress(total)
		}
	}
	return total, nil, nil
}

// isOfWorld reports whether an episode of lanes belongs to one of [LaneProfiles]; "": to any.
func isOfWorld(seed uint64, name string) bool {
	_, p := startLanes(seed)
	return name == "" || name == p.name || name == parksWorld && hasParks(seed) || name == probesWorld && hasProbes(seed) ||
		name == pausesWorld && hasPauses(seed) || name == retriesWorld && hasRetries(seed)
}
