package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// In some episodes of lanes the group has probes, and consumers crash on bad records and in outages. Only a bad record may be blamed. In one
// more act all must be, and then the consumers are mended.

// probesWorld selects those episodes for a run.
const probesWorld = "probes"

// blameWithin covers the back-offs that the faults of an episode can have caused, and a probe for each bad record.
const blameWithin = 20 * time.Minute

func hasProbes(seed uint64) bool {
	_, p := startLanes(seed)
	return newDice(seed, 43).chance(150) && p != &stallsProfile && p != &workProfile && p != &laneOperators && habitsOf(seed) == nil &&
		p.weights[OpSlowKey]+p.weights[OpGrowFar] == 0
}

// withProbes adds the option and the failures to an episode, by dice of their own.
func withProbes(ep *Episode) *Episode {
	if !hasProbes(ep.Seed) {
		return ep
	}
	d, end := newDice(ep.Seed, 44), ep.Ops[len(ep.Ops)-1].At
	ep.Setting.Lanes.ParkAfter = 3 * ep.Setting.Commit
	if ep.Setting.Lanes.BySetting {
		ep.Ops = append(ep.Ops, Op{Kind: OpSwitch, Arg: int64(lane.On)})
	}
	for range 1 + d.below(2) {
		kind := []OpKind{OpPoison, OpPoison, OpOutage}[d.below(3)]
		ep.Ops = append(ep.Ops, Op{At: d.between(end/5, end/2), Kind: kind, Who: d.below(16), Arg: int64(1 + d.below(60)), Arg2: int64(d.below(16))})
	}
	slices.SortStableFunc(ep.Ops, func(a, b Op) int { return cmp.Compare(a.At, b.At) })
	return ep
}

func (l *laneWorld) poison(op Op) {
	if t := l.w.kafka.topics[op.Who%len(l.w.kafka.topics)]; t != nil {
		p := t.parts[int(op.Arg2)%len(t.parts)]
		p.append(l.dice, int(op.Arg), l.w.ep.Setting.NullKeys)
		p.records[p.end()-1].bad = true
		l.w.wakeAll()
	}
}

// crashesOn ends the process if a record fails, and has it restarted.
func (m *consumer) crashesOn(r *record) bool {
	l := m.w.lanes
	if (!r.bad || l.mended) && m.w.now >= l.outageTo {
		return false
	}
	m.poll, m.held = nil, nil
	m.crash()
	m.w.after(l.dice.between(0, 2*m.w.ep.Setting.Session), func() {
		if m.w.seats[m.seat] == nil && !l.mended {
			l.seatConsumer(m.seat, uint64(m.w.now), 0)
		}
	})
	return true
}

// list returns the first records of a range whose search is done.
func (p *partition) list(r *event.RangeBacklog, most int) (records []lane.Record) {
	for at := r.Next.Offset; r.Pending && !r.Lost && at < p.end() && len(records) < most; at++ {
		if slot := p.records[at].key.slot; r.Range.Has(slot) {
			records = append(records, lane.Record{Offset: at, Slot: slot})
		}
	}
	return records
}

// judgeBlame judges the parks of probes.
func (o *oracle) judgeBlame(u *image.ParkUpdate) {
	for _, c := range u.Changes {
		if c.Op != image.OpPark || c.Cause != image.ParkedByProbe {
			continue
		}
		if o.w.lanes.mended { // the member of a retried key may go before its commit, and the operator retries again
			o.w.after(time.Second, func() { o.w.changePark(event.ChangePark{Op: image.OpRetry}) })
		}
		if c.Offset < 0 && o.w.ep.has(OpPark) {
			continue
		}
		o.w.stats.add(RecordBlamed)
		p := o.w.kafka.byID(c.ID).parts[c.Partition]
		if c.Offset >= p.forkedAt(0) && o.w.ep.has(OpDiverge) {
			continue // the offset may have another record by now
		}
		if r := &p.records[c.Offset]; !r.bad || r.key.slot != c.Slot || u.Group != groupName {
			o.w.fail("false blame: slot %08x of %s for offset %d, in group %s", c.Slot, p, c.Offset, u.Group)
		}
	}
}

// endProbes awaits the blame of all bad records, mends the consumers, and calls then.
func (l *laneWorld) endProbes(then func()) {
	w, began := l.w, l.w.now
	var look func()
	look = func() {
		switch why := l.unblamed(); {
		case why == "" && w.now < began+retriedWithin && l.retriesBadRecord():
			w.after(time.Second, look)
		case why == "" && w.now >= l.outageTo:
			l.mended = true
			then()
		case w.now > began+blameWithin:
			w.fail("no blame: %s", why)
		default:
			w.after(time.Second, look)
		}
	}
	look()
}

// unblamed names a bad record that a probe can find, and whose key is not parked.
func (l *laneWorld) unblamed() (why string) {
	w := l.w
	s := &w.ep.Setting
	if s.Lanes.ParkAfter == 0 || !w.parksAlwaysHold() || s.Lanes.LastProcessed {
		return ""
	}
	for _, t := range w.kafka.topics {
		for _, p := range t.parts {
			_, committed := w.oracle.offset(p)
			for at := p.start; at < p.end(); at++ {
				switch r := &p.records[at]; {
				case !r.bad || r.done || r.key.isParked() || !slices.ContainsFunc(w.judgedConsumers(), subscribes(t)) && len(w.judgedConsumers()) > 0:
				case !committed:
					return ""
				default:
					why = fmt.Sprintf("offset %d of %s", at, p)
				}
			}
		}
	}
	return why
}

func subscribes(t *topic) func(*consumer) bool {
	return func(m *consumer) bool { return slices.Contains(m.topics, t.name) }
}
