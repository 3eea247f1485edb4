package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// oracle judges. It knows the log, what every process did, and what the image of the observer says after each record.
type oracle struct {
	pausedAt time.Duration // when the present pause began
	released bool          // no member has held a partition since

	w *world
	// The image after the last record, as TakeDirty tells it; nil: there is no group.
	image  *image.GroupImage
	shared *image.RangeImage
	// handed is who was given a generation, and what each member was given last.
	handed map[int32]string
	last   map[string]int32
	// holders is which member declares a worker, as of the last record that was judged.
	holders map[keyrange.Worker]holder
	seen    map[string]keyrange.Lease // by member id, likewise: what it has applied
	active  bool                      // the group was shared, likewise
	steps   map[*partition]int        // of frontiers, likewise: what is no commit may add some beyond the cap

	parks []parkView

	emptySince time.Duration // 0: the group has members, or does not exist
	startedAt  time.Duration // when it last got its first member
	hadMembers bool

	txns   map[image.Txn]*transaction // by name
	staged []stagedCommit             // undecided, in the order of the log
}

type holder struct {
	member string
	worker string
	plain  bool
}

// handler is a record being handled in a process.
type handler struct {
	p       *process
	key     *key
	offset  int64
	worker  string
	lease   keyrange.Lease
	started time.Duration
	epoch   int32 // leader epoch of the partition when it started
	ended   bool
	// orphan says why the process may have lost the key while the handler ran; "": nothing explains it.
	orphan string
}

// keyView is what the image says of the slot of a key.
type keyView struct {
	known     bool // the partition has a frontier
	worker    keyrange.Worker
	lease     keyrange.Lease
	since     keyrange.Lease // the lease under which the worker got it: newer ones only renamed it
	top       keyrange.Lease // the newest that it ever had
	frontier  int64
	epoch     int32 // leader epoch of the frontier
	draining  bool
	drains    int64 // since when it is draining, Unix milliseconds
	returns   bool
	former    keyrange.Worker // who held it last
	target    string          // to whom it is to go while it drains, and how often that has changed
	retargets int
}

// partView is what the image says of a partition.
type partView struct {
	w     *world
	image *image.PartitionImage // nil: it has no frontier

	revoked []revocation
	positionView
	challengeView

	// Kept in worlds with transactions.
	offset      int64 // that plain clients see
	committedAt int   // the place in the log of the last commit of the whole partition that counts

	// Kept in worlds with lanes.
	firstCommit time.Duration // 0: there was none
	undelivered int64         // no record below it has yet to be delivered
	hidden      bool          // the sink that began it last could be given the weaker test only
	lanes       int
	mustMerge   bool // since it was last split, lanes were switched off or had no member to hold them
	mayMerge    bool // likewise, the mode was not no-merge
}

// at returns what the image says of a slot that is no key's yet.
func (v *partView) at(slot uint32) keyView {
	if v.image == nil {
		return keyView{}
	}
	_, owner := v.image.Owners.At(slot)
	at := v.image.Frontier.At(slot)
	k := keyView{
		known: true, worker: owner.Worker, lease: owner.Lease, since: owner.Lease, top: owner.Lease, frontier: at.Offset, epoch: at.LeaderEpoch,
	}
	for i := range v.image.Drains {
		if d := &v.image.Drains[i]; d.Range.Has(slot) {
			k.draining, k.returns, k.drains = true, d.Returning, d.Since
		}
	}
	return k
}

func newOracle(w *world) *oracle {
	return &oracle{
		w: w, handed: make(map[int32]string), last: make(map[string]int32), txns: make(map[image.Txn]*transaction),
		holders: make(map[keyrange.Worker]holder), seen: make(map[string]keyrange.Lease), steps: make(map[*partition]int),
	}
}

// start judges that a process begins to handle a record.
func (o *oracle) start(p *process, k *key, offset int64, worker string, lease uint64) *handler {
	h := &handler{p: p, key: k, offset: offset, worker: worker, lease: keyrange.Lease(lease), started: o.w.now, epoch: k.part.epoch()}
	part := k.part
	if offset < part.start || offset >= part.end() || part.records[offset].key != k {
		o.w.fail("%s starts offset %d of %s, which is no record of key %s", p, offset, part, k.name)
		return h
	}
	rec := &part.records[offset]
	if open := k.firstOpen(); open < offset {
		o.w.fail("gap: %s starts offset %d of key %s in %s, and offset %d was never processed", p, offset, k.name, part, open)
	}
	if rec.named && offset < k.view.frontier && rec.starts == 0 && o.excused(p) == "" && o.w.parksAlwaysHold() {
		o.w.fail("skipped: %s starts offset %d of key %s in %s", p, offset, k.name, part)
	}
	if rec.starts++; rec.starts > 1 {
		o.w.stats.add(Duplicate)
	}
	if rec.null && rec.done {
		return h // it has no order to keep, and is followed no more
	}
	if o.mayHold(h); o.w.lanes != nil {
		o.w.lanes.checkRepeat(h, rec.receipt)
	}
	for _, other := range k.running {
		if other.orphan != "" || o.excused(other.p) != "" || h.orphan != "" || (p.plain || other.p.plain) && part.topic.young(o.w.now) {
			o.w.stats.add(ExplainedOverlap)
			continue
		}
		o.w.fail("overlap: %s starts offset %d of key %s in %s while %s handles offset %d since %v",
			p, offset, k.name, part, other.p, other.offset, other.started)
	}
	k.running = append(k.running, h)
	return h
}

// mayHold judges that the process has the slot's current lease, or notes why it may think so.
func (o *oracle) mayHold(h *handler) {
	if !o.active {
		h.orphan = o.excused(h.p)
		return
	}
	v := &h.key.view
	who, held := o.holders[v.worker]
	if v.worker != 0 && held && who.member == h.p.id && who.worker == h.worker && (who.plain || h.lease >= v.since && h.lease <= v.lease) {
		return
	}
	switch h.orphan = o.excused(h.p); {
	case h.p.robbed[h.key], slices.ContainsFunc(h.key.part.view.revoked, h.runsUnder):
		h.orphan = "stolen"
	case h.p.plain && h.key.part.topic.young(o.w.now):
		h.orphan = "the topic was created anew"
	}
	if h.orphan != "" {
		o.w.stats.add(ExplainedStart)
		return
	}
	o.w.fail("lease: %s starts offset %d of key %s in %s as worker %q under lease %d, but the slot belongs to %q of %q under leases %d to %d",
		h.p, h.offset, h.key.name, h.key.part, h.worker, h.lease, who.worker, who.member, v.since, v.lease)
}

// excused tells why a process may be out of step with the coordinator; "": nothing explains it.
func (o *oracle) excused(p *process) string {
	switch {
	case p.explained != "":
		return p.explained
	case p.rival:
		return rivalry
	case p.plain && o.w.now < p.troubled:
		return "a plain member that stood still or was cut off goes on until it hears of it"
	}
	return ""
}

// finish notes that a handler has done its work.
func (o *oracle) finish(h *handler) {
	o.abort(h)
	part := h.key.part
	if part.forkedBelow(h.epoch, h.offset) {
		return // another record may have its offset now
	}
	if h.offset >= part.start && part.records[h.offset].key == h.key {
		if part.records[h.offset].owed = false; !part.records[h.offset].done {
			part.records[h.offset].done = true
			o.w.stats.add(RecordDone)
		}
		h.key.settle()
	}
	part.dropNull(h.key)
}

// abort notes that a handler ended with its process.
func (o *oracle) abort(h *handler) {
	h.ended = true
	for i, r := range h.key.running {
		if r == h {
			h.key.running = append(h.key.running[:i], h.key.running[i+1:]...)
			return
		}
	}
}

// orphan explains why a process's handlers may be overtaken from now on.
func (o *oracle) orphan(p *process, why string) {
	for _, h := range p.handlers {
		if h.orphan == "" {
			h.orphan = why
		}
	}
}

// generation judges that a generation is new: to the group if it is a member's own, and to the member.
func (o *oracle) generation(p *process, r event.JoinResult) {
	if r.Leader == "(coordinator)" {
		if who, ok := o.handed[r.Generation]; ok {
			o.w.fail("generation %d was given to %q and then to %q", r.Generation, who, r.MemberID)
		}
	}
	o.handed[r.Generation] = r.MemberID
	shared := r.Leader == "(coordinator)" // in a classic group one who joins again may be told the same
	if last, ok := o.last[r.MemberID]; ok && (r.Generation < last || shared && r.Generation == last) {
		o.w.fail("%s was given generation %d after %d", p, r.Generation, last)
	}
	o.last[r.MemberID] = r.Generation
	if p.plain {
		o.w.stats.add(PlainJoin)
	} else {
		o.w.stats.add(Join)
	}
}

// bind finds the incarnation of a topic that an assigned range is of: the frame has names only.
func (o *oracle) bind(name string, number int32, g *image.AssignedRange) *partition {
	now := o.w.kafka.partition(name, number)
	if now != nil && now.has(g) {
		return now
	}
	for _, t := range o.w.kafka.retired {
		if t.name == name && int(number) < len(t.parts) && t.parts[number].has(g) {
			return t.parts[number]
		}
	}
	if o.w.now < o.w.recreated+10*time.Second {
		return nil
	}
	return now
}

// has tells whether the image has anything of an assigned range under its lease.
func (p *partition) has(g *image.AssignedRange) bool {
	if p.view.image == nil {
		return false
	}
	for _, owner := range p.view.image.Owners.In(g.Range) {
		if owner.Lease == g.Lease {
			return true
		}
	}
	return false
}

// offset returns what plain clients see as committed of a partition.
func (o *oracle) offset(p *partition) (int64, bool) {
	if o.image == nil {
		return 0, false
	}
	for i := range o.image.Topics {
		if t := &o.image.Topics[i]; t.ID == p.topic.id {
			for _, s := range t.Partitions {
				if s.Partition == p.number {
					return s.Offset, true
				}
			}
		}
	}
	return 0, false
}

func (o *oracle) describeKey(k *key) string {
	v := &k.view
	var hanging []string
	for _, g := range o.w.hanging() {
		hanging = append(hanging, fmt.Sprintf("%s of %s offset %d in %s", g.h.key.name, g.h.key.part, g.h.offset, g.h.p))
		if m, ok := g.h.p.member.(*rangeMember); ok {
			for _, h := range m.holdings {
				hanging = append(hanging, fmt.Sprintf("holds %s%s %d of %d steps, draining %t doubtful %t given %t changed %t", h.part, h.r, len(h.progress(1000)), m.maxSteps, h.draining, h.doubtful, h.given, h.changed))
			}
		}
	}
	return fmt.Sprintf("key %s of %s: frontier %d, first open %d, worker %d of %q lease %d draining %t, start %d end %d; hanging: %q",
		k.name, k.part, v.frontier, k.firstOpen(), v.worker, o.holders[v.worker].member, v.lease, v.draining, k.part.start, k.part.end(), hanging)
}

// dropNull forgets the key of a record without one that is done and not being handled.
func (p *partition) dropNull(k *key) {
	if k.name == "" && k.next > 0 && len(k.running) == 0 {
		p.nulls = slices.DeleteFunc(p.nulls, func(n *key) bool { return n == k })
	}
}
