package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// An operator pauses the group as groups reset-offsets --running does, under a token. The command may reset a partition, and may die
// before it resumes the group.

const pausesWorld = "pauses"

func hasPauses(seed uint64) bool {
	_, p := startLanes(seed)
	return (p == &laneOperators || slices.ContainsFunc(laneProfiles, func(o profile) bool { return o.name == p.name })) &&
		isSteered(seed) && !hasProbes(seed) && newDice(seed, 91).chance(250)
}

// withPauses adds pauses to an episode, by dice of their own. Only the world of operators has an oracle for resets.
func withPauses(ep *Episode) *Episode {
	if !hasPauses(ep.Seed) {
		return ep
	}
	d, end := newDice(ep.Seed, 92), ep.Ops[len(ep.Ops)-1].At
	for range 1 + d.below(5) {
		op := Op{At: d.between(0, end), Kind: OpPauseGroup, Who: d.below(16), Arg: int64(1000 + d.below(15_000)), Arg2: int64(d.below(32))}
		if ep.Setting.Retention > 0 && d.chance(700) {
			op.Kind = OpReplay
		}
		ep.Ops = append(ep.Ops, op)
	}
	slices.SortStableFunc(ep.Ops, func(a, b Op) int { return cmp.Compare(a.At, b.At) })
	return ep
}

func (w *world) paused() bool { return w.cluster.observer.Image().Group(groupName).IsPaused() }

func (w *world) doPause(op Op) {
	for p := range w.kafka.partitions {
		if !p.view.stored && w.ep.Setting.Lanes.Latest { // the daemon would first commit its start, which is not played here
			return
		}
	}
	admin, lease := w.newOperator(), time.Duration(op.Arg)*time.Millisecond
	send := func(kind event.PauseOp, then func(*event.Pause)) {
		request := func(id event.ReqID) event.Event {
			return event.ChangePause{Req: id, Op: kind, Group: groupName, Token: uint64(op.At) + 1, For: lease}
		}
		admin.conn.send("pause", request, time.Second, func(res event.Result) {
			if r, ok := res.(event.ChangePauseResult); ok && r.Code == image.None && r.Pause != nil {
				then(r.Pause)
			}
		})
	}
	var follow func(*event.Pause)
	follow = func(pause *event.Pause) {
		if pause.WaitsFor != "" {
			admin.after(100*time.Millisecond, func() { send(event.ReadPause, follow) })
			return
		}
		w.stats.add(GroupPaused)
		if t := w.kafka.topics[op.Who%len(w.kafka.topics)]; op.Kind == OpReplay {
			p := t.parts[op.Who%len(t.parts)]
			w.setOffset(w.newOperator(), p, max(p.start, p.end()-op.Arg2), AdminReset)
		}
		if op.Arg2%2 == 0 {
			admin.after(100*time.Millisecond, func() { send(event.EndPause, func(*event.Pause) {}) })
		}
	}
	send(event.BeginPause, follow)
}

// judgePause requires that a paused group stays without partitions once it has let go. A decision may be in flight when the pause begins.
func (o *oracle) judgePause(rec image.Record) {
	im := o.w.cluster.observer.Image().Group(groupName)
	if _, changes := rec.(*image.PauseUpdate); changes || !im.IsPaused() {
		o.pausedAt, o.released = o.w.now, false
		return
	}
	why := im.Unreleased()
	if o.released && why != "" && len(im.Staged) == 0 && im.IsRange() {
		o.w.fail("paused: %s, after %s", why, recordText(rec))
	}
	o.released = why == "" && o.w.now > o.pausedAt+commandTime
}
