package groupsim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

var origin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// cluster is two nodes and their log. The leader applies records as it proposed them, the follower from their bytes.
type cluster struct {
	config           group.Config
	leader, follower *group.Machine
	stored           map[image.Key][]byte // the materialised copy
	index            uint64
	term             int
	entries          []*entry // proposed, in the order of the log
}

type entry struct {
	event.Proposal
	bytes   []byte
	failed  bool // the leader was told so
	applied bool
}

func (w *world) boot() {
	if w.operatorLeaves > 0 {
		w.config.OffsetsRetention, w.config.RetentionCheckInterval = offsetsRetention, offsetsRetention/4
		w.deletableTo = make(map[string]time.Duration)
		w.after(time.Second, w.operate)
	}
	w.leader, w.follower, w.stored = group.New(w.config), group.New(w.config), make(map[image.Key][]byte)
	w.take(w.leader.Lead(origin))
}

func (w *world) step(ev event.Event) {
	w.stats.Steps++
	w.take(w.leader.Step(origin.Add(w.now), ev))
}

// expect returns a new request id. The callback runs as the machine answers, and must not step it.
func (w *world) expect(answered func(event.Result)) event.ReqID {
	w.lastReq++
	w.pending[w.lastReq] = answered
	return w.lastReq
}

func (w *world) take(fx event.Effects) {
	if Observe != nil {
		Observe(fx)
	}
	for _, n := range fx.Notices {
		if n.Kind == event.MemberExpired || n.Kind == event.RequestRefused {
			w.log("leader", n)
		}
		if n.Kind == event.MemberExpired && w.app != nil {
			w.app.checkExpiry(n)
		}
	}
	for _, r := range fx.Replies {
		answered := w.pending[r.Req]
		if answered == nil {
			w.violate("request %d is answered twice: %+v", r.Req, r.Result)
			return
		}
		delete(w.pending, r.Req)
		answered(r.Result)
	}
	for _, p := range fx.Proposals {
		w.propose(p)
	}
	if len(fx.Asks) > 0 {
		listed := event.OffsetsListed{Group: groupName}
		for _, ask := range fx.Asks {
			answer := event.ListedOffset{Ask: ask}
			if w.app != nil {
				answer = w.app.listOffset(ask)
			} else if ask.Partition >= w.topic(ask.Topic).partitions {
				answer.Code = image.UnknownTopicOrPartition
			}
			listed.Answers = append(listed.Answers, answer)
		}
		w.inTerm(w.upTo(50*time.Millisecond), func() { w.step(listed) })
	}
	if err := w.leader.Check(); err != nil {
		w.violate("%v", err)
	}
}

// inTerm schedules what an election calls off.
func (w *world) inTerm(d time.Duration, do func()) {
	term := w.term
	w.after(d, func() {
		if w.term == term {
			do()
		}
	})
}

func (w *world) propose(p event.Proposal) {
	w.log("propose", p.Record)
	w.entries = append(w.entries, &entry{Proposal: p, bytes: image.AppendRecord(nil, p.Record)})
	if len(w.entries) == 1 {
		w.awaitReplication()
	}
}

func (w *world) awaitReplication() {
	delay := 10 * time.Millisecond
	if w.fault() {
		delay = 500 * time.Millisecond
	}
	w.inTerm(w.upTo(delay), w.replicate)
}

// replicate decides the fate of the oldest proposal.
func (w *world) replicate() {
	e := w.entries[0]
	switch {
	case e.failed:
		w.count("late commit of a failed proposal")
		w.apply(e)
		w.dropEntry()
	case w.fault():
		w.count("failed proposal")
		if e.failed = true; w.chance(50) {
			w.dropEntry()
		} else {
			w.inTerm(w.upTo(time.Second), w.replicate)
		}
		w.step(event.ProposalFailed{Token: e.Token, Err: image.CoordinatorNotAvailable})
	default:
		outcome := w.apply(e)
		tell := func() {
			w.dropEntry()
			w.step(event.Committed{Token: e.Token, Outcome: outcome})
		}
		if !w.fault() {
			tell()
			return
		}
		w.count("delayed outcome")
		w.inTerm(w.upTo(200*time.Millisecond), tell)
	}
}

func (w *world) dropEntry() {
	if w.entries = w.entries[1:]; len(w.entries) > 0 {
		w.awaitReplication()
	}
}

func (w *world) apply(e *entry) image.Outcome {
	before := w.kind()
	w.index++
	e.applied = true
	outcome := w.leader.ApplyAt(w.index, e.Record)
	w.follower.ApplyAt(w.index, decode(e.bytes))
	w.log("apply", outcome)
	if before != "empty" {
		w.occupiedAt = w.now
	}
	w.checkPositions()
	if outcome.Stale {
		w.count("stale record")
	}
	if w.app != nil {
		w.app.checkTargets()
	}
	if now := w.kind(); now != before {
		w.count(before + " to " + now)
		w.classicEpoch = 0
		if u, ok := e.Record.(*image.ConsumerUpdate); ok && before == "classic" {
			w.classicEpoch = u.TargetEpoch
		}
		if w.faultRate > 0 { // conversions are where faults hurt most
			w.after(w.upTo(300*time.Millisecond), pick(w, w.elect, w.disturb, w.disturb))
		}
		for _, c := range w.clients {
			c.downgraded = c.downgraded || now == "classic"
		}
	}
	if w.index%16 == 0 { // a hash costs as much as several steps
		w.compareImages()
	}
	return outcome
}

func decode(b []byte) image.Record {
	r, err := image.DecodeRecord(b)
	if err != nil {
		panic(err)
	}
	return r
}

func (w *world) compareImages() {
	if w.leader.Hash() != w.follower.Hash() {
		w.violate("the images of leader and follower differ")
	}
}

func (w *world) kind() string {
	switch im := w.leader.Image().Group(groupName); {
	case im == nil || len(im.Members) == 0:
		return "empty"
	case im.Protocol == image.RangeProtocol: // as DescribeGroups shows it
		return "range"
	case im.IsStreams():
		return "streams"
	case im.IsConsumer():
		return "consumer"
	}
	return "classic"
}

// elect lets the follower lead. A prefix of the proposals is committed before it serves; the rest is lost.
func (w *world) elect() {
	w.count("election")
	w.take(w.leader.Resign())
	if len(w.pending) > 0 {
		w.violate("%d requests are not answered by a leader that resigns", len(w.pending))
	}
	for _, e := range w.entries[:w.dice.IntN(len(w.entries)+1)] {
		if !e.applied {
			w.apply(e)
		}
	}
	w.entries = nil
	w.term++
	if w.chance(50) {
		w.restartFollower()
	}
	w.leader, w.follower = w.follower, w.leader
	w.take(w.leader.Lead(origin.Add(w.now)))
}

func (w *world) restartFollower() {
	w.count("restart")
	w.follower.TakeDirty(func(key image.Key, r image.Record) {
		if delete(w.stored, key); r != nil {
			w.stored[key] = image.AppendRecord(nil, r)
		}
	})
	w.follower = group.New(w.config)
	for _, key := range slices.SortedFunc(maps.Keys(w.stored), func(a, b image.Key) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	}) {
		w.follower.Apply(decode(w.stored[key]))
	}
	w.compareImages()
}
