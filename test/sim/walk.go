package sim

import (
	"math/rand/v2"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// profile is a kind of world with its own frequencies of operations.
type profile struct {
	name    string
	pace    time.Duration // mean time between two operations
	weights [opKinds]int
	variant int64  // that all range members have
	without int64  // that none has
	steady  bool   // operations come regularly
	only    bool   // does without the operations that it has no weight for
	extra   uint64 // of a world with transactions or operators: its steps for every hundred of the other worlds
	shape   func(d dice, s *Setting)
}

// usual is how often operations come where a profile does not say otherwise.
var usual = [opKinds]int{
	OpStartRange: 60, OpStartEager: 8, OpStartCoop: 4, OpLeave: 20, OpCrash: 16, OpPause: 36, OpReset: 36, OpIsolate: 10, OpHang: 16, OpRewind: 8,
	OpTwin: 8, OpClaim: 24, OpMischief: 8, OpHot: 40, OpRelease: 10, OpRejoin: 4, OpLead: 12, OpLose: 8, OpDoubt: 8, OpRestart: 20, OpStale: 4,
	OpBurst: 6, OpRetain: 20, OpTruncate: 14, OpGrow: 20, OpRecreate: 20, OpAdmin: 4, OpCalm: 1,
}

// never is the weight of an operation that a profile does without.
const never = -1

// profiles are the worlds that the walk goes through. Each makes something likely that is rare in the others.
var profiles = []profile{
	{name: "ranges", pace: 90 * time.Millisecond, shape: func(d dice, s *Setting) {
		if d.chance(500) {
			s.Policy, s.Drain = group.DrainSteal, 300*time.Millisecond
		}
		crowd(d, s)
	}, weights: [opKinds]int{OpHang: 40}},
	{name: "cap", pace: 90 * time.Millisecond, shape: func(d dice, s *Setting) {
		crowd(d, s)
		s.Keys, s.Partitions, s.MaxOwners = 14, 1, 3
		s.Handler = 60 * time.Millisecond
	}, weights: [opKinds]int{OpStartEager: 1, OpStartCoop: 1, OpBurst: 20, OpHang: 80, OpTruncate: 4, OpRecreate: 2, OpLead: 4}},
	{name: "retarget", pace: 250 * time.Millisecond, only: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.Partitions, s.Stay, s.Pause, s.Rate, s.Busy = 6, 3, 2, 50*time.Millisecond, 3*time.Second, true
		s.Align, s.LogCheck, s.Drain = 15*time.Second, 5*time.Second, 5*time.Second
	}, weights: [opKinds]int{OpStartRange: 60, OpLeave: 60, OpHang: 20}},
	{name: "plain", pace: 150 * time.Millisecond, shape: func(d dice, s *Setting) {
		s.Partitions, s.Seats = 3+d.below(3), 4
		s.PlainJoin = []group.PlainJoin{group.PlainAlign, group.PlainAlign, group.PlainAlign, group.PlainAlign, group.PlainLW, group.PlainTake}[d.below(6)]
		s.Align, s.Rate = 1500*time.Millisecond, 3*time.Second
	}, weights: [opKinds]int{
		OpStartRange: 50, OpStartEager: 45, OpStartCoop: 20, OpLeave: 30, OpCrash: 60, OpHang: 6, OpRewind: 120, OpLead: 4, OpLose: 2, OpDoubt: 2,
		OpRestart: 2, OpRecreate: 3, OpTruncate: 3, OpGrow: 3, OpRetain: 4, OpMischief: 4, OpTwin: 2, OpClaim: 1, OpHot: 2, OpPause: 10, OpReset: 10,
	}},
	{name: "empty", pace: 150 * time.Millisecond, shape: func(_ dice, s *Setting) {
		s.Seats = 2
	}, weights: [opKinds]int{
		OpStartRange: 40, OpStartEager: 25, OpStartCoop: 10, OpLeave: 60, OpCrash: 30, OpAdmin: 60, OpRewind: 30, OpHang: 2, OpPause: 2, OpHot: 2,
	}},
	{name: "steal", pace: 90 * time.Millisecond, shape: func(d dice, s *Setting) {
		s.Policy, s.Drain = group.DrainSteal, 200*time.Millisecond
		s.Handler = 60 * time.Millisecond
		crowd(d, s)
	}, weights: [opKinds]int{OpHang: 120, OpStartEager: 2, OpStartCoop: 1, OpStartRange: 90, OpLeave: 40, OpHot: 4}},
	{name: "log", pace: 90 * time.Millisecond, shape: func(d dice, s *Setting) {
		s.Topics = 1 + d.below(2)
		s.LogCheck = 500 * time.Millisecond
		s.Reset = []keyrange.Reset{keyrange.ResetEarliest, keyrange.ResetLatest, keyrange.ResetDuration}[d.below(3)]
	}, weights: [opKinds]int{OpHot: 60, OpRetain: 90, OpTruncate: 40, OpGrow: 20, OpRecreate: 15, OpBurst: 20}},
	{
		name: "leaders", pace: 90 * time.Millisecond, shape: func(dice, *Setting) {},
		weights: [opKinds]int{OpHot: 60, OpLead: 50, OpLose: 20, OpDoubt: 20, OpRestart: 20, OpReset: 50},
	},
	{name: "reject", pace: 90 * time.Millisecond, shape: func(_ dice, s *Setting) {
		s.PlainJoin = group.PlainReject
	}, weights: [opKinds]int{OpHot: 60, OpTwin: 20, OpCrash: 20, OpClaim: 30, OpPause: 80, OpReset: 120, OpRelease: 120}},

	// Small worlds in which one thing happens over and over.
	{name: "align", pace: 1200 * time.Millisecond, only: true, steady: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.PlainSeats, s.Goers, s.Busy, s.Partitions = 2, 1, PlainGo, true, 2
		s.Align, s.Rate, s.LogCheck = 900*time.Millisecond, 3*time.Second, 5*time.Second
	}, weights: [opKinds]int{OpStartEager: 40, OpStartCoop: 20, OpLeave: 30, OpCrash: 26, OpHang: 8, OpRewind: 80}},
	{name: "hot", pace: 300 * time.Millisecond, only: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.Partitions, s.Rate, s.LogCheck = 2, 1, 3*time.Second, 5*time.Second
	}, weights: [opKinds]int{OpStartRange: 10, OpLeave: 4, OpCrash: 4, OpHot: 60, OpHang: 4, OpClaim: 10}},
	{name: "convert", pace: 500 * time.Millisecond, only: true, without: VariantStatic, shape: func(_ dice, s *Setting) {
		s.Seats, s.PlainSeats, s.Goers, s.Busy = 2, 1, RangeGo, true
		s.Partitions, s.Rate, s.LogCheck = 1, 3*time.Second, 5*time.Second
	}, weights: [opKinds]int{OpStartRange: 60, OpStartEager: 10, OpStartCoop: 10, OpLeave: 50, OpCrash: 4, OpReset: 4, OpLead: 2, OpDoubt: 4, OpLose: 4}},
	{name: "thief", pace: 700 * time.Millisecond, only: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.Stay, s.Rate, s.Commit, s.Lazy, s.Busy = 3, 1, 3*time.Second, 3*time.Second, true, true
		s.Policy, s.Drain, s.LogCheck, s.Pause = group.DrainSteal, 200*time.Millisecond, 5*time.Second, 50*time.Millisecond
	}, weights: [opKinds]int{OpStartRange: 40, OpLeave: 40, OpHang: 40}},
	{name: "steps", pace: 500 * time.Millisecond, only: true, variant: VariantLanes | VariantGreedy, shape: func(d dice, s *Setting) {
		crowd(d, s)
		s.Seats, s.Partitions, s.Keys, s.MaxOwners = 2, 1, 14, 2
		s.Handler, s.Rate, s.Batch, s.Commit = 40*time.Millisecond, 250*time.Millisecond, 3, 150*time.Millisecond
	}, weights: [opKinds]int{OpStartRange: 40, OpLeave: 5, OpCrash: 5, OpHang: 40, OpBurst: 10}},
	{name: "late", pace: 500 * time.Millisecond, only: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.Partitions, s.Rate, s.LogCheck, s.Busy = 3, 1, 3*time.Second, 5*time.Second, true
	}, weights: [opKinds]int{OpStartRange: 30, OpLeave: 5, OpCrash: 15, OpPause: 60, OpReset: 20, OpClaim: 40, OpTwin: 5}},
	{name: "back", pace: 350 * time.Millisecond, only: true, shape: func(_ dice, s *Setting) {
		s.Seats, s.Partitions, s.Pause, s.Rate, s.Commit, s.Lazy = 3, 1, 50*time.Millisecond, 3*time.Second, 4*time.Second, true
	}, weights: [opKinds]int{OpStartRange: 60, OpLeave: 50, OpHang: 10, OpReset: 6, OpPause: 2}},
	{name: "transactions", extra: 10, pace: 150 * time.Millisecond, shape: transactional, weights: [opKinds]int{
		OpStartRange: 70, OpStartEager: 30, OpStartCoop: 15, OpLeave: 30, OpCrash: 5, OpPause: 10, OpIsolate: 4, OpReset: 15, OpClaim: 8, OpHot: 8,
		OpRestart: 10, OpRetain: 6, OpGrow: 2, OpHang: never, OpTruncate: never, OpRecreate: never,
	}},
	{name: "rewinds", extra: 5, pace: 100 * time.Millisecond, only: true, shape: func(d dice, s *Setting) {
		s.Seats, s.PlainSeats, s.Partitions, s.Rate, s.LogCheck = 3, 2, 3, 3*time.Second, 5*time.Second
		s.Transactional, s.SkippedMarkers, s.RewindsAfterTxn = 1000, 100, 850
		gateways(d, s, 900) // only there a plain commit can overtake its own producer's staged offsets
	}, weights: [opKinds]int{OpStartRange: 2, OpStartEager: 20, OpStartCoop: 20, OpLeave: 4, OpLead: 2, OpRestart: 10, OpDoubt: 2, OpReset: 4}},
	{name: "abandon", extra: 5, pace: 150 * time.Millisecond, only: true, variant: VariantStatic, shape: func(d dice, s *Setting) {
		s.Seats, s.Partitions, s.Rate, s.LogCheck = 6, 6, 3*time.Second, 5*time.Second
		s.Transactional, s.SkippedMarkers, s.CrashesInTxn = 1000, 300, 700
		gateways(d, s, 200)
	}, weights: [opKinds]int{OpStartRange: 100, OpLead: 8, OpRestart: 8}},
	{name: operatorsWorld, extra: 10}, // the last: see [start]
}

// gateways leaves so many of a thousand episodes without gates, and gives the others the faults that gates have to bear.
func gateways(d dice, s *Setting, ungated int) {
	if s.Ungated = d.chance(ungated); !s.Ungated {
		s.DeposedBrokers, s.GatewayDeaths = 750, 600
	}
}

// transactional lets all members, or most, commit in transactions. Each fault that excuses repeated records is left out of some episodes.
func transactional(d dice, s *Setting) {
	s.Transactional, s.CrashesInTxn = []int{1000, 1000, 1000, 700}[d.below(4)], 150*d.below(3)
	s.SkippedMarkers, s.RewindsAfterTxn = 200*d.below(3), 400*d.below(3)
	s.Rate, s.Handler, s.LogCheck = time.Second, 50*time.Millisecond, 5*time.Second
	gateways(d, s, 200)
	if d.chance(400) { // the group is classic for much of the time
		s.PlainSeats = s.Seats - 1
	}
	if d.chance(300) {
		s.Policy, s.Drain = group.DrainSteal, 200*time.Millisecond
	}
}

// crowd leaves little room for steps, but for as many as ranges: fewer would be too few.
func crowd(d dice, s *Setting) {
	s.MaxRanges = 4 + d.below(2)
	s.MaxSteps = s.MaxRanges
}

// Walk makes the episode of a seed.
func Walk(seed uint64) *Episode {
	d, p := start(seed)
	return walk(seed, d, p)
}

// start returns the dice of an episode and the world that they choose.
func start(seed uint64) (dice, *profile) {
	d := dice{rand.New(rand.NewPCG(seed, 0x5bd1e995))}
	last := len(profiles) - 1
	if hasOperator(seed) {
		return d, &profiles[last]
	}
	return d, &profiles[d.below(last)]
}

// Profiles returns the names of the worlds.
func Profiles() []string { return names(profiles) }

func names(of []profile) []string {
	out := make([]string, len(of))
	for i := range of {
		out[i] = of[i].name
	}
	return out
}

// draw chooses an operation by its weight.
func draw(d dice, of *weights, total int) OpKind {
	n, kind := d.below(total), OpKind(0)
	for n >= of[kind] {
		n -= of[kind]
		kind++
	}
	return kind
}

func walk(seed uint64, d dice, p *profile) *Episode {
	ep := &Episode{Seed: seed, Setting: DefaultSetting(), Calm: time.Minute}
	s := &ep.Setting
	s.Partitions = 1 + d.below(3)
	s.Seats = 3 + d.below(4)
	if p.name == operatorsWorld {
		return walkOperators(seed, d, *s)
	}
	p.shape(d, s)
	weights, total := usual, 0
	for i := range weights {
		switch w := p.weights[i]; {
		case w == never, w == 0 && p.only:
			weights[i] = 0
		case w > 0:
			weights[i] = w
		}
		total += weights[i]
	}
	at := time.Duration(0)
	ep.Ops = append(ep.Ops, Op{Kind: OpStartRange, Arg: int64(d.below(variants))&^p.without | p.variant})
	for range 200 + d.below(200) {
		if p.steady {
			at += d.between(p.pace*3/4, p.pace*5/4)
		} else {
			at += d.around(p.pace)
		}
		kind := draw(d, &weights, total)
		op := Op{At: at, Kind: kind, Who: d.below(s.Seats)}
		detail(d, s, &op)
		if kind == OpStartRange {
			op.Arg = op.Arg&^p.without | p.variant
		}
		if kind == OpCalm {
			at += time.Duration(op.Arg) * time.Millisecond
		}
		ep.Ops = append(ep.Ops, op)
	}
	return withParks(ep)
}

// detail chooses the arguments of an operation.
func detail(d dice, s *Setting, op *Op) {
	ms := func(lo, hi time.Duration) int64 { return d.between(lo, hi).Milliseconds() }
	op.Arg2 = int64(d.below(16))
	switch op.Kind {
	case OpStartRange, OpClaim, OpTwin:
		op.Arg = int64(d.below(variants))
	case OpPause:
		op.Arg, op.Arg2 = ms(2*s.Session/3, 3*s.Session/2), []int64{0, 1, 1, 1, 2}[d.below(5)]
	case OpIsolate:
		op.Arg = ms(2*s.Session/3, 3*s.Session/2)
	case OpHang:
		op.Arg = ms(s.Session/10, 2*s.Session)
		if d.chance(100) {
			op.Arg = time.Hour.Milliseconds()
		}
	case OpRewind:
		op.Arg = int64(1 + d.below(10))
	case OpMischief, OpHot, OpAdmin, OpProduce, OpSlowKey, OpPark, OpSkip, OpStop, OpSetOffset, OpDelete, OpExport:
		op.Arg = int64(d.below(60))
	case OpRelease:
		op.Arg, op.Arg2 = int64(d.below(4)), int64(d.below(2))
	case OpLead:
		op.Arg, op.Arg2 = int64(d.below(4)), int64(d.below(2)*d.below(150))
	case OpLose, OpDoubt:
		op.Arg = int64(1 + d.below(3))
	case OpStale:
		op.Arg = ms(100*time.Millisecond, time.Second)
	case OpBurst:
		op.Arg = int64(5 + d.below(20))
		if s.Lanes.Work {
			op.Arg *= backlogFactor
		}
	case OpSeek:
		op.Arg = []int64{1, 2, int64(3 + d.below(10)), toEnd, toEnd}[d.below(5)]
	case OpRenew, OpKillDaemon, OpStopDaemon:
		op.Arg = ms(100*time.Millisecond, 5*time.Second)
	case OpRetain:
		op.Arg = int64(1 + d.below(30))
	case OpTruncate, OpDiverge, OpGrowFar:
		op.Arg = int64(1 + d.below(8))
	case OpRecreate:
		op.Arg = ms(0, 2*time.Second)
	case OpStartConsumer, OpOrder:
		op.Arg = int64(d.below(1 << 30))
	case OpSwitch:
		op.Arg = int64([]lane.Mode{lane.On, lane.On, lane.On, lane.NoMerge, lane.Off, lane.Off, lane.Default}[d.below(7)])
	case OpCalm, OpCutDaemon, OpDeny:
		op.Arg = ms(time.Second, 5*time.Second)
	case OpClock:
		op.Arg = int64(d.below(3)-1) * time.Hour.Milliseconds()
	case OpLeave, OpCrash:
		op.Arg = int64(d.below(2))
	case OpReset:
		op.Arg = []int64{0, 1, 1, 2, 3}[d.below(5)]
	case OpStartEager, OpStartCoop, OpRejoin, OpRestart, OpGrow, OpElect, OpRetry, OpPoison, OpOutage, OpImport, OpBadRecord, OpPauseGroup, OpReplay, opKinds:
	}
}
