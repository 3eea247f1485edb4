package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The rules that lanes add. Loss, order and ownership are judged by slot, as for all range groups.

// lately tells whether an instant may still have effects on members.
func (l *laneWorld) lately(at time.Duration) bool { return l.w.now <= at+l.w.ep.Setting.Session }

func (l *laneWorld) rebalanced(what string) { l.movedAt, l.moved = l.w.now, what }

// applied judges a record, after [oracle.applied]. active says whether the group was a range group before it.
func (l *laneWorld) applied(rec image.Record, active bool) {
	w := l.w
	l.publish()
	if !active || !w.oracle.active {
		l.classicAt = w.now
	}
	for _, t := range w.kafka.topics {
		if t == nil {
			continue
		}
		for _, p := range t.parts {
			l.followPartition(p)
			l.followOffset(p, rec)
		}
	}
	l.checkHonest()
	if im := w.cluster.observer.Image().Group(groupName); im != nil && im.HoldsCommit() {
		for _, m := range im.Reset.Marks { // a quick replay cannot be told from a stale offset, so a rebalance repeats it
			if p := w.kafka.partition(m.Topic, m.Partition); p != nil && m.Stage == image.CommitHeld {
				meaning{part: p, slots: keyrange.Whole()}.forget(m.To)
			}
		}
	}
	if im := w.oracle.image; im == nil || len(im.Meta.Members) == 0 { // as in Kafka, an empty group of another type begins anew
		clear(w.oracle.handed)
	}
	if r, ok := rec.(*image.OffsetCommit); ok && r.Group == groupName { // as in Kafka, any member may go back in any partition
		for _, t := range r.Topics {
			for _, c := range t.Partitions {
				if p := w.kafka.partition(t.Name, c.Partition); p != nil {
					meaning{part: p, slots: keyrange.Whole()}.forget(c.Offset)
				}
			}
		}
	}
}

func (l *laneWorld) followPartition(p *partition) {
	w, v := l.w, &p.view
	if offset, ok := w.oracle.offset(p); ok && offset >= 0 && v.firstCommit == 0 {
		v.firstCommit = w.now
	}
	lanes := 0
	if p.split() {
		lanes = len(v.image.Lanes.Starts)
	}
	mustMerge := (lanes > 0 || v.lanes > 0) && (!l.mode().Enabled() || l.hasSkipped() || l.onlyOutsiders(p.topic) || l.deniedTo > 0 && w.now < l.deniedTo+noticeChange)
	mustMerge = mustMerge || v.lanes > 0 && (l.reordersUnlevelled() || l.fallsBackUnfetched())
	v.mustMerge, v.mayMerge = v.mustMerge || mustMerge, v.mayMerge || l.mode() != lane.NoMerge
	switch {
	case v.lanes == 0 && lanes > 0:
		uneven := v.mustMerge && v.image.Frontier.Len() > 1 // new lanes start at the lowest of the steps that a merge by force has left
		v.mustMerge, v.mayMerge = mustMerge || uneven, l.mode() != lane.NoMerge
		w.stats.add(PartitionSplit)
	case v.lanes > 0 && lanes == 0:
		if !v.mustMerge && !v.mayMerge && w.oracle.active && v.image != nil && !l.hasWorkers() {
			w.fail("merged: %s is whole again, and the mode is %s", p, l.mode())
		}
		if v.image != nil && l.reordersUnlevelled() { // the new order makes the frontier even, and a split may come before any reader
			meaning{part: p, slots: keyrange.Whole()}.forget(v.image.Frontier.LowWatermark().Offset)
		}
		w.stats.add(PartitionMerged)
	case lanes > v.lanes:
		w.stats.add(LaneHalved)
	}
	v.lanes = lanes
}

// onlyOutsiders tells whether the group has members, and none that is sure to be in the scope of a topic.
func (l *laneWorld) onlyOutsiders(t *topic) bool {
	im := l.w.oracle.image
	return im != nil && len(im.Meta.Members) > 0 && !slices.ContainsFunc(im.Meta.Members, func(m image.MemberImage) bool {
		_, produces := l.producers[lane.Client(m.Client)]
		now := l.w.cluster.observer.Image().Group(groupName)
		i := now.MemberIndex(m.MemberID)
		return !produces && (i < 0 || slices.Contains(now.TopicsOf(i), t.name))
	})
}

// checkTable judges a table against the one that it replaces, which may be nil.
func (l *laneWorld) checkTable(was, now *lane.Table) {
	w := l.w
	if was == nil || was == now {
		return
	}
	kept := make(map[lane.Numbered]bool, len(now.Numbered))
	for _, e := range now.Numbered {
		kept[e] = true
	}
	for _, e := range was.Numbered {
		if e.Number >= now.First && !kept[e] {
			w.fail("meaning: table %d of %s changes the number of %v", now.Sequence, now.Topic, e)
		}
	}
	if was.First == now.First && !slices.Equal(was.Lanes, now.Lanes) {
		w.fail("meaning: table %d of %s changes its serial numbers", now.Sequence, now.Topic)
	}
	for _, e := range now.Numbered {
		if fixed, _ := lane.Fixed(e.Lane, e.Number); fixed != e.Number && !lane.InPool(e.Number) {
			w.fail("meaning: table %d of %s gives %v the fixed number %d of another lane", now.Sequence, now.Topic, e.Lane, e.Number)
		}
	}
	switch {
	case was.First != now.First && now.First < was.Next():
		w.fail("meaning: table %d of %s uses the numbers from %d again", now.Sequence, now.Topic, now.First)
	case was.First != now.First:
		w.stats.add(Renumbering)
		return
	case len(now.Holds) > len(was.Holds):
		w.stats.add(LanesHeld)
	}
	was = was.Successor()
	was.Resize(now.Partitions) // growth stores the rounded count that clients were shown
	for _, v := range slices.Concat(was.Scope, now.Scope) {
		// A producer that began while a survey was on its way cannot be known.
		if since, ok := l.producers[v.Client]; ok && w.now > since+10*time.Second && now.CountOf(v.Client) > was.CountOf(v.Client) {
			w.fail("scope: %v produces since %v, and its count goes from %d to %d", v.Client, since, was.CountOf(v.Client), now.CountOf(v.Client))
		}
	}
}

// outOfStep tells whether anything explains that a consumer holds a number that is no longer its own.
func (h *numbered) outOfStep() bool {
	w := h.of.w
	if !h.of.judged() { // its membership is not followed
		return w.now <= w.lanes.faultsEnd || h.topic.gone || h.topic.young(w.now)
	}
	return w.oracle.excused(h.of.process) != "" || h.topic.gone || h.topic.young(w.now)
}

// mayBeGivenUp tells whether a revoked number may have been free before. A delayed join gives up the numbers that its member has got
// since, and the member learns of that only from its next assignment.
func (h *numbered) mayBeGivenUp() bool {
	return h.revoked && h.of.explainedAt > 0 && h.of.w.lanes.lately(h.of.explainedAt)
}

// checkMeanings judges that all numbers that are held mean what they meant.
func (l *laneWorld) checkMeanings() {
	for _, m := range l.w.consumers() {
		for _, h := range m.held {
			if now := resolve(l.tables, h.topic, h.number); now != h.means && !h.outOfStep() {
				l.w.fail("meaning: %s holds number %d as %s, and it becomes %s", m, h.number, h.means, now)
			}
		}
	}
}

// checkServed judges that a daemon takes a number for something else than its holder was granted. A blank only delays.
func (l *laneWorld) checkServed(h *numbered, served meaning) {
	switch {
	case served.part == nil:
		l.w.stats.add(BlankFetched)
	case !h.outOfStep():
		l.w.fail("meaning: %s holds number %d as %s, and its daemon serves %s", h.of, h.number, h.means, served)
	}
}

// checkAssigned judges a number that is new to its consumer.
func (l *laneWorld) checkAssigned(h *numbered) {
	w, m := l.w, h.of
	if h.outOfStep() || !m.judged() {
		return
	}
	shown := l.tables.ByID(h.topic.id).Shown(m.client, int32(len(h.topic.parts)))
	if h.means.part == nil || h.number >= shown && !h.inherited {
		w.fail("scope: %s is assigned number %d, which is %s, and is shown %d partitions", m, h.number, h.means, shown)
	}
	if h.means.isLane() {
		if w.stats.add(LaneGranted); m.isSink() {
			l.grantedToSink(h)
		}
	} else if _, produces := l.producers[m.client]; produces && w.oracle.active {
		w.stats.add(WholeForProducer)
	}
	for _, other := range w.judgedConsumers() {
		for _, o := range other.held {
			learns := other == m && o.mayBeGivenUp()
			if other != m && h.means.isLane() && o.means.overlaps(h.means) && !o.means.isLane() {
				o.straggles = o.straggles || l.tables.ByID(o.topic.id).Withholds(other.client, o.number, o.next, w.time().UnixMilli())
			}
			if o.means.overlaps(h.means) && !o.outOfStep() && !learns && (!o.straggles || !h.means.isLane()) {
				w.fail("two owners: %s is assigned %s as number %d while %s holds %s as number %d", m, h.means, h.number, other, o.means, o.number)
			}
		}
	}
}

// checkKept judges an assignment that lets a consumer keep the number of a deleted topic's lane, and with it its position.
func (l *laneWorld) checkKept(h *numbered) {
	w, t := l.w, l.w.kafka.byName(h.topic.name)
	if t == nil || !h.of.judged() || w.oracle.excused(h.of.process) != "" {
		return
	}
	if now := resolve(l.tables, t, h.number); now.part != nil && now.part.view.image != nil {
		if _, owner := now.part.view.image.Owners.At(now.slots.Lo); w.oracle.holders[owner.Worker].member == h.of.id {
			w.fail("meaning: %s holds number %d of a deleted topic, and is granted it as %s of the new one", h.of, h.number, now)
		}
	}
}

// stalled judges a consumer that reads Metadata only before it joins, and has not known a number since some time. If it has inherited the
// number, it must soon be told to join again.
func (l *laneWorld) stalled(h *numbered, since time.Duration) {
	waits := !h.revoked && h.number >= h.of.known[h.topic] && (!h.inherited || l.w.now > max(since, l.faultsEnd))
	// The leader waits for no daemon that is gone. One that returns shows its old count until it has caught up, as if it were cut off.
	returned := l.goneTo > 0 && since <= l.goneTo+l.w.ep.Setting.Session && h.of.daemon.tables != l.tables
	if waits && since > l.cutEnd && !returned && !h.outOfStep() {
		l.w.fail("stall: %s is assigned number %d, and was shown %d partitions before it joined", h.of, h.number, h.of.known[h.topic])
	}
}

// checkBegin judges the committed offset that a consumer is told, in response to a request that it sent at some time.
func (l *laneWorld) checkBegin(h *numbered, committed int64, sent time.Duration) {
	w, p := l.w, h.means.part
	if !h.of.judged() {
		return
	}
	if h.challenged {
		w.stats.add(Challenged)
		return
	}
	w.oracle.checkStart(h, committed)
	if committed < 0 {
		if first := p.view.firstCommit; first != 0 && first < sent && !h.outOfStep() {
			w.fail("no offset: %s is told none for number %d, which is %s", h.of, h.number, h.means)
		}
		w.stats.add(BegunByPolicy)
		h.means.skip(h.next)
		h.means.waive(0, h.next)
		return
	}
	// One offset stands for slots that may be further. That repeats records, which only a merge by force or a worker may cause.
	if p.view.mustMerge || l.hasWorkers() {
		h.means.forget(committed)
	}
}

func (l *laneWorld) hasWorkers() bool {
	return slices.ContainsFunc(l.w.ep.Ops, func(o Op) bool { return o.Kind == OpStartRange })
}

// receipt says which consumer has handled a record last, and when. The zero value stands for a record that may be handled again.
type receipt struct {
	by *numbered
	at time.Duration
}

// skip takes the records of the slots below an offset out of those that must be processed.
func (m meaning) skip(to int64) {
	for o := range to {
		if r := &m.part.records[o]; m.slots.Has(r.key.slot) {
			r.done, r.owed = true, false
		}
	}
	m.part.settleAll()
}

// forget allows the records of the slots to be handled again, from an offset on.
func (m meaning) forget(from int64) {
	for o := max(from, 0); o < m.part.end(); o++ {
		if r := &m.part.records[o]; m.slots.Has(r.key.slot) {
			r.receipt, r.repeatable = receipt{}, r.repeatable || r.done
		}
	}
}

// checkRepeat judges that a handler starts a record that a consumer has handled before.
func (l *laneWorld) checkRepeat(h *handler, r receipt) {
	p := h.key.part
	switch first := r.by; {
	case first == nil:
		return
	case h.orphan != "", p.topic.young(r.at), p.lost.explains(p.end(), r.at): // a commit beyond a truncation is dropped whole
	case l.w.ep.Setting.Lanes.LastProcessed && (l.w.silent || h.offset == 0): // see [numbered.begin]
	case h.offset < first.stored:
		l.w.fail("repeat: %s starts offset %d of %s, and %s has committed %d for number %d", h.p, h.offset, p, first.of, first.stored, first.number)
	case l.w.ep.Setting.Lanes.NeverCommits:
	case first.of.has(TraitCareless | TraitLate), first.refusable, r.at <= l.faultsEnd, l.w.ep.Setting.Lanes.NoCommits && first.means.isLane():
	default:
		l.w.fail("repeat: %s starts offset %d of %s, which %s has handled under number %d, and nothing has gone wrong", h.p, h.offset, p, first.of, first.number)
	}
	l.w.stats.add(ExplainedRepeat)
}

// lostLog is what truncations have removed from a partition.
type lostLog struct {
	from, to int64 // the offsets that others may take
	at       time.Duration
	owed     bool // the partition was split, so the records that take these offsets must be handled
}

// noticeChange bounds the time that the coordinator takes to notice a change in Kafka, with elections and failed lookups.
const noticeChange = 30 * time.Second

// explains tells whether a truncation explains the repeat of a record that was handled at some time.
func (l *lostLog) explains(offset int64, handled time.Duration) bool {
	return l.at > 0 && offset >= l.from && handled < l.at+noticeChange
}

// diverge truncates a log that is written to at once. Readers may pass the records that take the lost offsets until the coordinator
// notices, so their order is not judged. In a split partition they must be handled by the end of the episode. In a whole one Kafka may
// lose them, too.
func (l *laneWorld) diverge(p *partition, to int64) {
	lost := lostLog{from: to, to: max(p.end(), p.lost.to), at: l.w.now, owed: p.split() && (p.lost.owed || p.end() >= p.lost.to)}
	if p.lost.explains(to, l.w.now) {
		lost.from = p.lost.from
	}
	if l.w.trace != nil {
		l.w.trace("%s is truncated from %d to %d after epoch %d", p, p.end(), to, p.epoch())
	}
	if p.truncate(to); lost.owed {
		l.w.stats.add(LanesTruncated)
	}
	p.lost = lost
}

// unpaid returns the first record that has taken the offset of a lost one and was never handled; -1 if there is none.
func (p *partition) unpaid() int64 {
	for o := p.start; o < p.end(); o++ {
		if p.records[o].owed {
			return o
		}
	}
	return -1
}
