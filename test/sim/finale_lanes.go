package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// An episode of lanes has two more acts before the last ones, and producers go on during both. First the group must give all members
// even shares and stop rebalancing. Then members leave, and it must return to whole partitions.

// quiet is for how long a group must not rebalance to count as steady.
const quiet = 15 * time.Second

// finale plays the two acts, and then calls last.
func (l *laneWorld) finale(last func()) {
	if l.stalls() {
		l.fix(func() { l.finale(last) })
		return
	}
	w := l.w
	if !l.reformed && (w.ep.has(OpSeek) || w.ep.Setting.Lanes.Seeking != SeeksNever) {
		l.reform(func() { l.finale(last) })
		return
	}
	if w.ep.Setting.Lanes.LastProcessed {
		l.force(true)
	}
	if w.now < l.drainedAt {
		w.after(time.Second, func() { l.finale(last) })
		return
	}
	l.byWork = l.byWork || w.ep.Setting.Lanes.Work // a join can cause that too, without a notice
	w.unhang()
	for _, p := range w.live {
		p.hang = 0
	}
	for _, m := range w.judgedConsumers() {
		// Shares compare only among members of the same topics. Without lanes, a range group answers a map of offsets with a rebalance.
		if len(m.topics) < w.ep.Setting.Topics || m.has(TraitMap) && l.hasWorkers() && !l.modes[groupName].Enabled() {
			w.soon(w.now, m.awake(m.leave))
		}
	}
	if w.ep.Setting.Lanes.Sink != NoSink {
		l.endSinks(last)
		return
	}
	l.balance(func() {
		w.stats.add(GroupBalanced)
		l.shrink()
		merge := func() { l.await("merge", l.unmerged, last) }
		if l.wasByWork {
			l.coolDown(merge)
		} else {
			merge()
		}
	})
}

// balance awaits even shares. A division by work stands while all are on time, until the members change.
func (l *laneWorld) balance(then func()) {
	l.await("balance", l.unbalanced, func() {
		switch members := l.admitted(); {
		case l.slow != nil:
			l.slow = nil
			l.balance(then)
		case l.byWork && len(members) > 1:
			l.byWork, l.wasByWork = false, true
			members[0].leave()
			l.coolDown(func() { l.balance(then) })
		default:
			then()
		}
	})
}

// longestHeat bounds the time for which a partition without records stays divided by its work.
const longestHeat = 31 * time.Minute

// coolDown stops the producers for a minute, and then until the shares are even and no partition is split for its work.
func (l *laneWorld) coolDown(then func()) {
	w, began := l.w, l.w.now
	var look func()
	look = func() {
		even := l.unbalanced() == "" && (l.crowded(l.admitted()) || l.hasWorkers() || l.unmerged() == "")
		if w.now > began+longestHeat || w.now > began && even {
			then()
			return
		}
		for _, t := range w.kafka.topics {
			for _, p := range t.parts {
				p.closedTo = max(p.closedTo, w.now+time.Minute)
			}
		}
		w.after(time.Minute, look)
	}
	look()
}

// await calls then once nothing is pending and the group is steady.
func (l *laneWorld) await(act string, pending func() string, then func()) {
	w, began := l.w, l.w.now
	var look func()
	look = func() {
		why := pending()
		if why == "" && (l.switching > 0 || w.now < max(l.movedAt, began)+quiet) {
			why = fmt.Sprintf("the group still rebalances: at %v %s", l.movedAt, l.moved)
		}
		switch {
		case why == "":
			then()
		case w.now > began+2*w.ep.Calm:
			w.fail("no %s: %s", act, why)
		default:
			w.after(time.Second, look)
		}
	}
	look()
}

// admitted returns the consumers of the judged group but those whose protocols the others do not have.
func (l *laneWorld) admitted() []*consumer {
	return slices.DeleteFunc(l.w.judgedConsumers(), func(m *consumer) bool { return m.unfit })
}

func (l *laneWorld) unbalanced() string {
	members := l.admitted()
	for _, m := range members {
		if m.stand != settled {
			return m.String() + " has no assignment"
		}
	}
	if !l.mode().Enabled() {
		return l.stillSplit()
	}
	owners := len(members)
	for _, p := range l.w.live {
		if m, ok := p.member.(*rangeMember); ok && p.alive {
			owners += len(m.workers)
		}
	}
	if owners > l.w.ep.Setting.MaxOwners || l.w.ep.Setting.MaxRanges < 4*owners {
		return ""
	}
	workers := owners > len(members)
	outsiders := slices.ContainsFunc(members, l.outsider)
	total, most, split := 0.0, 0.0, l.stillSplit() != ""
	for _, m := range members {
		share := m.share()
		if share == 0 && !outsiders && (!workers || split) {
			return m.String() + " has no work"
		}
		if t := m.unreadTopic(); t != nil && split && l.crowded(members) && !workers && !outsiders && !l.byWork {
			return m.String() + " has no work in topic " + t.name
		}
		if m.eager && split && !workers && !m.coPartitioned() {
			return m.String() + " holds different parts of joined topics"
		}
		total, most = total+share, max(most, share)
	}
	if mean := total / float64(len(members)); most > 2*mean+1e-9 && l.crowded(members) && !workers && !outsiders && !l.byWork {
		return fmt.Sprintf("a member has %.3f partitions, and the mean of %d members is %.3f", most, len(members), mean)
	}
	return ""
}

// crowded tells whether a member would be idle without lanes. Otherwise no partition is split, and shares are as even as in Kafka.
func (l *laneWorld) crowded(members []*consumer) bool {
	most, total := 0, 0
	for _, t := range l.w.kafka.topics {
		most, total = max(most, len(t.parts)), total+len(t.parts)
	}
	return len(members) > total || len(members) > most && slices.ContainsFunc(members, func(m *consumer) bool { return m.eager })
}

// outsider tells whether a consumer may be outside the scope, or shown only some of the lanes.
func (l *laneWorld) outsider(m *consumer) bool {
	_, produces := l.producers[m.client]
	return produces
}

// share returns how many partitions the numbers that the consumer reads add up to.
func (m *consumer) share() (share float64) {
	for _, h := range m.held {
		if h.next >= 0 && !h.topic.gone && (!h.means.isLane() || h.number < m.known[h.topic]) {
			share += float64(h.means.slots.Size()) / (1 << 32)
		}
	}
	return share
}

// unreadTopic returns a topic of which the consumer holds nothing, or nil. It would be idle if the others were quiet.
func (m *consumer) unreadTopic() *topic {
	for _, t := range m.w.kafka.topics {
		if !slices.ContainsFunc(m.held, func(h *numbered) bool { return h.topic == t }) {
			return t
		}
	}
	return nil
}

// coPartitioned tells whether each number of the consumer has its like in all other topics that have the same partition count.
func (m *consumer) coPartitioned() bool {
	for _, h := range m.held {
		for _, t := range m.w.kafka.topics {
			if len(t.parts) == len(h.topic.parts) && h.means.part != nil && !slices.ContainsFunc(m.held, func(o *numbered) bool {
				return o.means.overlaps(meaning{part: t.parts[h.means.part.number], slots: h.means.slots})
			}) {
				return false
			}
		}
	}
	return true
}

// shrink lets members leave until there are no more than the smallest topic has partitions.
func (l *laneWorld) shrink() {
	stay := len(l.w.kafka.topics[0].parts)
	for _, t := range l.w.kafka.topics {
		stay = min(stay, len(t.parts))
	}
	stay = 1 + l.dice.below(stay)
	for _, p := range l.w.live {
		switch {
		case !p.alive || !p.judged():
		case p.plain && !p.unfit && stay > 0:
			stay--
		default:
			l.w.soon(l.w.now, p.awake(p.leave))
		}
	}
}

func (l *laneWorld) unmerged() string {
	if l.hasWarning(lane.CauseRewind) && slices.ContainsFunc(l.w.ep.Ops, func(o Op) bool { return o.Kind == OpRewind }) {
		return "" // a seek just after a merge looks like stored offsets
	}
	// Lanes are level only by chance unless their members commit before they give them up.
	if l.mode() == lane.NoMerge || l.w.ep.Setting.Lanes.LastProcessed ||
		slices.ContainsFunc(l.admitted(), func(m *consumer) bool { return m.has(TraitCareless | TraitLate) }) {
		return ""
	}
	return l.stillSplit()
}

func (l *laneWorld) stillSplit() string {
	for _, m := range l.w.judgedConsumers() {
		for _, h := range m.held {
			if h.means.isLane() && !h.topic.gone {
				return fmt.Sprintf("%s holds %s", m, h.means)
			}
		}
	}
	return ""
}
