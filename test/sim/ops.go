package sim

import (
	"slices"
	"time"
)

// do carries out an operation.
func (w *world) do(op Op) {
	if w.ended {
		return
	}
	if w.trace != nil {
		w.trace("%s", op)
	}
	ms := time.Duration(op.Arg) * time.Millisecond
	switch op.Kind {
	case OpStartRange, OpStartEager, OpStartCoop, OpTwin, OpClaim:
		w.doStart(op)
	case OpLeave, OpCrash, OpPause, OpReset, OpIsolate, OpHang, OpRewind, OpMischief, OpHot, OpRelease, OpRejoin, OpSeek, OpBadRecord:
		p := w.pick(op)
		switch {
		case p == nil && op.Kind == OpLeave && w.ep.Setting.Busy: // there is nobody: somebody comes instead
			op.Kind = OpStartRange
			if w.ep.Setting.Goers == PlainGo {
				op.Kind = OpStartEager
			}
			if w.lanes != nil {
				w.lanes.startConsumer(op.Who, uint64(op.At))
				return
			}
			w.doStart(op)
		case p == nil:
		case op.Kind == OpCrash || op.Kind == OpPause || op.Kind == OpIsolate:
			w.doProcess(p, op)
		default:
			w.soon(w.now, p.awake(func() { w.doProcess(p, op) }))
		}
	case OpLead:
		w.lanes.fault(time.Second)
		w.cluster.lead(int(op.Arg), time.Duration(op.Arg2)*time.Millisecond)
	case OpLose:
		w.cluster.lose = int(op.Arg)
	case OpDoubt:
		w.cluster.doubt = int(op.Arg)
	case OpRestart:
		w.cluster.restart()
	case OpStale:
		w.cluster.noEnds = w.now + ms
		w.lanes.fault(ms)
	case OpBurst, OpRetain, OpTruncate, OpGrow, OpRecreate:
		w.doLog(op)
	case OpAdmin:
		w.doAdmin(op)
	case OpCalm:
		w.calm = w.now + ms
		w.heal()
	case OpClock:
		w.wallClockError = ms
	case OpStartConsumer, OpSwitch, OpOrder, OpProduce, OpCutDaemon, OpSlowKey, OpElect, OpDiverge, OpGrowFar, OpDeny, OpPoison, OpOutage,
		OpRenew, OpKillDaemon, OpStopDaemon:
		w.lanes.do(op)
	case OpPark:
		w.doPark(op)
	case OpRetry, OpSkip:
		w.doUnpark(op)
	case OpStop, OpSetOffset, OpDelete, OpExport, OpImport:
		w.doCommand(op)
	case OpPauseGroup, OpReplay:
		w.doPause(op)
	case opKinds:
	}
}

// pick finds the process that an operation is for: the one at its seat, or the next one for which it means something.
func (w *world) pick(op Op) *process {
	fits := func(*process) bool { return true }
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpRewind:
		fits = func(p *process) bool {
			m, ok := p.member.(*plainMember)
			return p.plain && p.stand == settled && (!ok || len(m.parts) > 0)
		}
	case OpHot, OpRelease:
		fits = func(p *process) bool { return !p.plain && len(p.member.(*rangeMember).holdings) > 0 }
	case OpTwin:
		fits = func(p *process) bool { return !p.plain && p.instance != nil }
	case OpLeave, OpCrash:
		switch goers := w.ep.Setting.Goers; {
		case goers == RangeGo:
			fits = func(p *process) bool { return !p.plain }
		case w.ep.Setting.Stay > 0:
			fits = func(p *process) bool { return p.seat >= w.ep.Setting.Stay }
		case goers == PlainGo, op.Arg == 1 && slices.ContainsFunc(w.seats, func(p *process) bool { return p != nil && p.alive && p.plain }):
			fits = func(p *process) bool { return p.plain }
		}
	case OpHang:
		fits = func(p *process) bool {
			return p.stand == settled && p.hang == 0 && (!p.plain || w.ep.Setting.PlainSeats == 0) && (w.ep.Setting.Stay <= 0 || p.seat < w.ep.Setting.Stay)
		}
	default:
	}
	for i := range w.seats {
		if p := w.seats[(op.Who+i)%len(w.seats)]; p != nil && p.alive && fits(p) {
			return p
		}
	}
	return nil
}

func (w *world) doLog(op Op) {
	t := w.kafka.topics[op.Who%len(w.kafka.topics)]
	if t == nil {
		return
	}
	p := t.parts[int(op.Arg2)%len(t.parts)]
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpBurst:
		if w.now >= p.closedTo {
			w.append(p, int(op.Arg))
		}
	case OpRetain:
		to := min(p.start+op.Arg, p.end())
		if pi := p.view.image; pi != nil && op.Arg%2 == 1 { // retention catches up with the group
			to = min(pi.Frontier.LowWatermark().Offset+1+op.Arg/4, p.end())
		}
		if pi := p.view.image; pi != nil && pi.Frontier.LowWatermark().Offset < to {
			w.stats.add(LogStartPassed)
		}
		p.moveStart(to)
	case OpTruncate:
		to := max(p.end()-op.Arg, p.start)
		w.stats.add(Truncation)
		p.truncate(to)
		p.closedTo = w.now + 2*w.ep.Setting.LogCheck
		for _, c := range w.live {
			if c.alive && w.now >= c.pausedTo && c.member.reads(p) {
				c.goOn()
			}
		}
	case OpGrow:
		if len(t.parts) >= 2*w.ep.Setting.Partitions+3 {
			return
		}
		w.stats.add(Growth)
		known := slices.ContainsFunc(t.parts, func(p *partition) bool { return p.view.image != nil })
		w.kafka.grow(t).grown = known
	case OpRecreate:
		w.stats.add(Recreation)
		w.lanes.fault(time.Duration(op.Arg) * time.Millisecond)
		w.kafka.remove(t)
		w.after(time.Duration(op.Arg)*time.Millisecond, func() {
			if w.kafka.topics[t.place] == nil {
				w.kafka.create(t.place, w.ep.Setting.Partitions)
				w.recreated = w.now
			}
		})
	}
}
