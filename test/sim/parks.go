package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// In some episodes of every world an operator parks, retries and skips keys. Such an episode has one more act, in which all other keys
// must go on. Then all keys are retried, and it ends like any other.

// parksWorld selects those episodes for a run.
const parksWorld = "parks"

func hasParks(seed uint64) bool { return newDice(seed, 41).chance(120) }

// withParks adds the operator's requests to an episode, by dice of their own.
func withParks(ep *Episode) *Episode {
	if !hasParks(ep.Seed) || ep.Setting.Lanes.Sink != NoSink { // a park splits without a challenge
		return ep
	}
	d, end := newDice(ep.Seed, 42), ep.Ops[len(ep.Ops)-1].At
	for range 4 + d.below(30) {
		kind := []OpKind{OpPark, OpPark, OpPark, OpRetry, OpSkip, OpSkip}[d.below(6)]
		ep.Ops = append(ep.Ops, Op{At: d.between(0, end), Kind: kind, Who: d.below(16), Arg: int64(d.below(60)), Arg2: int64(d.below(16))})
	}
	slices.SortStableFunc(ep.Ops, func(a, b Op) int { return cmp.Compare(a.At, b.At) })
	return ep
}

func (ep *Episode) has(kinds ...OpKind) bool {
	return slices.ContainsFunc(ep.Ops, func(o Op) bool { return slices.Contains(kinds, o.Kind) })
}

func (w *world) parked() []image.ParkedSlot {
	return w.cluster.observer.Image().Group(groupName).Parked()
}

func (w *world) doPark(op Op) {
	t := w.kafka.topics[op.Who%len(w.kafka.topics)]
	if t == nil {
		return
	}
	p := t.parts[int(op.Arg2)%len(t.parts)]
	keys := slices.Concat(p.keys, p.nulls)
	slot := keys[int(op.Arg)%len(keys)].slot
	if op.Arg >= 54 { // slots at the edges, and adjacent ones
		slot = []uint32{0, 1, 1<<31 - 1, 1 << 31, 1<<32 - 1, slot + 1}[op.Arg-54]
	}
	w.changePark(event.ChangePark{Op: image.OpPark, Topic: t.name, ID: t.id, Partition: p.number, Slot: slot, Offset: -1})
}

// doUnpark retries a parked key, or skips its first record, a later one or all. A skip is sent twice, as by an operator who has had no response.
func (w *world) doUnpark(op Op) {
	parked := w.parked()
	if len(parked) == 0 {
		return
	}
	s := parked[op.Who%len(parked)]
	c := event.ChangePark{Op: image.OpRetry, Topic: s.Topic, ID: s.ID, Partition: s.Partition, Slot: s.Slot, From: s.Committed, Stay: op.Arg2%3 == 0}
	p := w.kafka.byID(s.ID).parts[s.Partition]
	if op.Kind == OpSkip && op.Arg%2 == 1 && !w.ep.has(OpTruncate, OpDiverge) && w.skipBehind(p, c, 1+int(op.Arg2)%3) {
		return
	}
	// A truncation could put other records at the offsets that the operator has read.
	for at := max(s.Committed, p.start); op.Kind == OpSkip && at < p.end() && !w.ep.has(OpTruncate, OpDiverge); at++ {
		if r := &p.records[at]; r.key.slot == s.Slot && (c.To == 0 || op.Arg%3 == 0) {
			r.named = true
			c.Op, c.To = image.OpSkip, at+1
		}
	}
	if c.Op == image.OpSkip && w.ep.Setting.Lanes.LastProcessed {
		c.To-- // as keys skip --resumes-after does
	}
	w.changePark(c)
	if c.Op == image.OpSkip {
		w.after(time.Duration(op.Arg*op.Arg)*time.Millisecond, func() { w.changePark(c) })
	}
}

// deliveryPatience is how long an operator waits for the records before the one to skip.
const deliveryPatience = 30 * time.Second

// skipBehind has the first n waiting records of a slot delivered, and skips the next. It returns false if there is none.
func (w *world) skipBehind(p *partition, c event.ChangePark, n int) bool {
	var waiting []int64
	for at := max(c.From, p.start); at < p.end() && len(waiting) <= n; at++ {
		if p.records[at].key.slot == c.Slot {
			waiting = append(waiting, at)
		}
	}
	if len(waiting) <= n {
		return false
	}
	p.records[waiting[n]].named = true
	skip := c
	skip.Op = image.OpSkip
	skip.From, skip.To = waiting[n-1]+1, waiting[n]+1
	c.Op, c.To = image.OpDeliver, skip.From
	c.For = deliveryPatience
	w.changePark(c)
	c.For = 0
	if w.ep.Setting.Lanes.LastProcessed {
		skip.From--
		skip.To--
	}
	for wait := time.Second; wait < deliveryPatience; wait += time.Second {
		w.after(wait, func() {
			for _, s := range w.parked() {
				if s.ID == c.ID && s.Partition == c.Partition && s.Slot == c.Slot && s.Committed >= skip.From && s.Committed < skip.To {
					w.changePark(c)
					w.changePark(skip)
				}
			}
		})
	}
	return true
}

func (w *world) changePark(c event.ChangePark) {
	c.Group = groupName
	admin := w.newOperator()
	admin.conn.send("keys", func(id event.ReqID) event.Event { c.Req = id; return c }, time.Second, func(event.Result) {})
}

// endParks awaits that only parked keys wait, retries them, and calls then.
func (w *world) endParks(then func()) {
	if !w.ep.has(OpPark, OpPoison) {
		then()
		return
	}
	w.unhang()
	for _, p := range w.live {
		p.hang = 0
	}
	began := w.now
	var look, retry func()
	look = func() {
		switch why := w.waitingBesideParks(began); {
		case why == "":
			retry()
		case w.now > began+2*w.ep.Calm:
			w.fail("stuck beside parked keys: %s", why)
		default:
			w.after(time.Second, look)
		}
	}
	retry = func() {
		if len(w.parked()) == 0 {
			then()
			return
		}
		w.changePark(event.ChangePark{Op: image.OpRetry})
		w.after(time.Second, retry)
	}
	w.after(2*w.ep.Setting.Session, look) // late requests arrive meanwhile
}

// waitingBesideParks names a record from before a time that should have been processed, or a park that should have taken effect.
func (w *world) waitingBesideParks(before time.Duration) string {
	if l := w.lanes; len(w.parked()) == 0 || l != nil && (l.stalls() || w.now < l.drainedAt) {
		return ""
	}
	for _, s := range w.parked() {
		if s.Revoking && w.parksAlwaysHold() {
			return fmt.Sprintf("slot %08x of %s-%d still has an owner", s.Slot, s.Topic, s.Partition)
		}
	}
	subscribed := w.cluster.observer.Image().Group(groupName).Subscribed()
	for _, t := range w.kafka.topics {
		for _, p := range t.parts {
			for _, k := range p.keys {
				if at := k.firstOpen(); subscribed.Has(t.name) && !k.isParked() && at < p.end() && p.records[at].written < before {
					return w.oracle.describeKey(k)
				}
			}
		}
	}
	return ""
}

func (k *key) isParked() bool {
	return k.part.view.image.IsParked(keyrange.Range{Lo: k.slot, Hi: k.slot})
}

// parksAlwaysHold tells whether nothing in the episode can keep lanes from the group's consumers.
func (w *world) parksAlwaysHold() bool {
	s := &w.ep.Setting
	switches := slices.DeleteFunc(slices.Clone(w.ep.Ops), func(o Op) bool { return o.Kind != OpSwitch })
	return s.Lanes.On && !s.Lanes.StaleEpochs && !s.Lanes.NoCommits && s.Lanes.NoFetches == 0 && len(switches) <= 1 && w.lanes.mode().Enabled() &&
		!w.ep.has(OpProduce, OpDeny, OpDiverge, OpRewind, OpStartRange, OpRenew, OpSeek) && s.Lanes.Seeking == SeeksNever && !w.failedChallenge()
}

// failedChallenge tells whether the group's consumers resume after their commit, were found out, and have no --force.
func (w *world) failedChallenge() bool {
	st := w.cluster.observer.Image()
	memory := st.LaneTrust(groupName)
	return w.ep.Setting.Lanes.LastProcessed && memory.KeptFor(lane.CauseFirstFetch) != nil && !st.LaneSwitch(groupName).Force
}
