package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// cluster is the model of the replicated log and its nodes. Two of them lead in turn, as nodes do that are elected; the
// observer follows without delay and never leads: the oracle looks at it.
type cluster struct {
	w        *world
	dice     dice
	nodes    [2]*node
	observer *group.Machine
	leader   int // -1: none
	loading  int // the one that is about to lead; -1: none
	stale    int // one that does not know yet that it leads no more; -1: none
	term     int
	index    uint64 // of the newest entry
	log      []entry
	queue    []proposal // proposed, not committed
	due      time.Duration
	untold   []event.Committed
	lose     int
	doubt    int
	noEnds   time.Duration // until then the ends of logs cannot be had
	parked   map[event.ReqID]*request
	nextReq  event.ReqID
	tickAt   time.Duration         // when the next tick is to be; 0: none is
	told     map[image.TopicID]int // how many partitions the leader was told of; -1: that it is gone
	reader   markerReader
	tellAll  time.Duration
}

// node is one replica.
type node struct {
	m       *group.Machine
	applied int // entries of the log
	copied  map[image.Key][]byte
}

// entry is a record in the log. Several may have one index: they were proposed in one batch.
type entry struct {
	index  uint64
	record image.Record
}

// proposal is a record on its way into the log, as bytes: what the machine shares with a request must not be seen later.
type proposal struct {
	token event.Token
	bytes []byte
	own   image.Record // a compact commit, which the leader applies in place of what it decodes; else nil
	quiet bool         // the leader was told that it failed
}

const none = -1

func newCluster(w *world) *cluster {
	c := &cluster{
		w: w, dice: newDice(w.ep.Seed, 2), leader: 0, loading: none, stale: none,
		parked: make(map[event.ReqID]*request), told: make(map[image.TopicID]int),
	}
	cfg := w.config()
	for i := range c.nodes {
		c.nodes[i] = &node{m: group.New(cfg), copied: make(map[image.Key][]byte)}
	}
	c.observer = group.New(cfg)
	c.take(c.nodes[0].m.Lead(w.time()))
	return c
}

// leading returns the machine that leads, or nil.
func (c *cluster) leading() *group.Machine {
	if c.leader == none {
		return nil
	}
	return c.nodes[c.leader].m
}

// step gives the leader an event.
func (c *cluster) step(ev event.Event) {
	if m := c.leading(); m != nil {
		c.take(m.Step(c.w.time(), ev))
	}
}

// deliver gives a request to whoever takes it for the leader.
func (c *cluster) deliver(r *request) {
	c.nextReq++
	c.parked[c.nextReq] = r
	ev := r.event(c.nextReq)
	if txn, ok := ev.(*event.TxnCommit); ok {
		if c.w.lanes != nil && !c.w.lanes.translate(&txn.Commit) {
			c.answer(event.Reply{Req: c.nextReq, Result: &event.CommitResult{Code: image.IllegalGeneration}})
			return
		}
		if c.w.lanes != nil && c.leader == none { // it is verified before it is served, and must not meet a leader that has not proven it
			c.answer(event.Reply{Req: c.nextReq, Result: &event.CommitResult{Code: image.NotCoordinator}})
			return
		}
		c.w.lanes.passFence(&txn.Commit, func() { c.deliverTxn(txn) })
		return
	}
	if commit, ok := ev.(*event.Commit); ok {
		if c.w.lanes != nil && !c.w.lanes.translate(commit) {
			c.answer(event.Reply{Req: c.nextReq, Result: &event.CommitResult{}})
			return
		}
		if code := c.complete(commit); code != image.None {
			c.answer(event.Reply{Req: c.nextReq, Result: refused(ev, code)})
			return
		}
		if c.nextReq%2 == 0 {
			condense(commit)
		}
		c.w.lanes.passFence(commit, func() { c.route(commit.Req, ev) })
		return
	}
	c.route(c.nextReq, ev)
}

func (c *cluster) route(id event.ReqID, ev event.Event) {
	switch {
	case c.stale != none && c.dice.chance(500):
		fx := c.nodes[c.stale].m.Step(c.w.time(), ev)
		for _, reply := range fx.Replies {
			c.answer(reply)
		}
	case c.leader != none:
		c.step(ev)
	case c.loading != none && c.dice.chance(500):
		for _, reply := range c.nodes[c.loading].m.Step(c.w.time(), ev).Replies {
			c.answer(reply)
		}
	default:
		c.answer(event.Reply{Req: id, Result: refused(ev, image.NotCoordinator)})
	}
}

// query gives the leader a request of a daemon, which it answers at once.
func (c *cluster) query(request func(event.ReqID) event.Event) event.Result {
	c.nextReq++
	id := c.nextReq
	fx := c.leading().Step(c.w.time(), request(id))
	i := slices.IndexFunc(fx.Replies, func(r event.Reply) bool { return r.Req == id })
	result := fx.Replies[i].Result
	fx.Replies = slices.Delete(fx.Replies, i, i+1)
	c.take(fx)
	return result
}

// complete adds to a commit what the codec and the gateway would: the ids of topics and the ends of logs.
func (c *cluster) complete(commit *event.Commit) image.Code {
	for i := range commit.Topics {
		t := &commit.Topics[i]
		now := c.w.kafka.byName(t.Name)
		if now == nil {
			return image.UnknownTopicOrPartition
		}
		if t.ID != (image.TopicID{}) && t.ID != now.id {
			return image.UnknownTopicID
		}
		t.ID = now.id
		for _, p := range t.Partitions {
			if p.Partition < 0 || int(p.Partition) >= len(now.parts) {
				return image.UnknownTopicOrPartition
			}
			end := now.parts[p.Partition].end()
			if c.w.now < c.noEnds {
				end = image.EndUnknown
			}
			commit.Ends = append(commit.Ends, end)
		}
	}
	return image.None
}

// condense gives a commit the form in which the codec passes the usual one on, if it is such a commit.
func condense(commit *event.Commit) {
	var compact []image.RangeTopic
	at := 0
	for _, t := range commit.Topics {
		topic := image.RangeTopic{Name: t.Name, ID: t.ID}
		for _, p := range t.Partitions {
			if at >= len(commit.Ranges) || p.Metadata != "" || !compactable(&commit.Ranges[at]) {
				return
			}
			entries := commit.Ranges[at].Entries
			for _, e := range entries {
				topic.Compact = append(topic.Compact, image.CompactRange{CommitRange: e, End: commit.Ends[at], Partition: p.Partition, Count: int32(len(entries))})
			}
			at++
		}
		compact = append(compact, topic)
	}
	commit.Compact, commit.Topics, commit.Ranges, commit.Ends = compact, nil, nil, nil
}

func compactable(r *event.PartitionRanges) bool {
	releases := slices.ContainsFunc(r.Entries, func(e keyrange.CommitRange) bool { return e.Release })
	return r.Form == image.CommitFine && !r.Lane && r.Bad == "" && r.Loads == nil && len(r.Entries) > 0 && !releases
}

// take does what a step of the leader asks for.
func (c *cluster) take(fx event.Effects) {
	if Observe != nil {
		Observe(fx)
	}
	for _, reply := range fx.Replies {
		c.answer(reply)
	}
	for _, n := range fx.Notices {
		c.w.oracle.noticed(n)
	}
	if len(fx.Asks) > 0 {
		c.ask(slices.Clone(fx.Asks))
	}
	c.w.lanes.lookUp(fx.Lanes.Surveys)
	c.w.cursors.lookUp(fx.Lanes.Backlogs)
	c.w.cursors.inspect(fx.Lanes.Inspections)
	if fx.Lanes.BacklogsDue {
		c.w.cursors.wake()
	}
	for _, p := range fx.Proposals {
		c.propose(p)
	}
	c.planTick()
}

// planTick sees to it that the leader is called at its next deadline.
func (c *cluster) planTick() {
	m := c.leading()
	if m == nil {
		return
	}
	next, ok := m.NextDeadline()
	if !ok {
		return
	}
	at := max(c.w.since(next), c.w.now)
	if c.tickAt != 0 && c.tickAt <= at {
		return
	}
	c.tickAt = at
	c.w.at(at, func() {
		if c.tickAt == at {
			c.tickAt = 0
			c.step(event.Tick{})
			c.planTick()
		}
	})
}

func (c *cluster) answer(reply event.Reply) {
	r := c.parked[reply.Req]
	if r == nil {
		c.w.fail("a request is answered twice or was never made: %+v", reply)
		return
	}
	delete(c.parked, reply.Req)
	r.conn.answered(r, reply.Result)
}

// ask answers questions to Kafka after a while, or some of them.
func (c *cluster) ask(asks []event.Ask) {
	term := c.term
	c.w.soon(c.w.now+c.dice.around(2*c.w.ep.Setting.Delay), func() {
		if c.term != term {
			return
		}
		answers := make([]event.ListedOffset, len(asks))
		for i, ask := range asks {
			answers[i] = c.list(ask)
		}
		for len(answers) > 0 {
			n := 1
			for n < len(answers) && answers[n].Group == answers[0].Group {
				n++
			}
			c.step(event.OffsetsListed{Group: answers[0].Group, Answers: answers[:n]})
			answers = answers[n:]
		}
	})
}

func (c *cluster) list(ask event.Ask) event.ListedOffset {
	answer := event.ListedOffset{Ask: ask, Offset: -1, LeaderEpoch: -1}
	t := c.w.kafka.byName(ask.Topic)
	switch {
	case c.w.faults() && c.dice.chance(60):
		answer.Code = image.CoordinatorNotAvailable
	case t == nil || t.id != ask.ID && ask.ID != (image.TopicID{}) || int(ask.Partition) >= len(t.parts):
		answer.Code = image.UnknownTopicOrPartition
	default:
		p := t.parts[ask.Partition]
		switch ask.At {
		case event.AskEarliest:
			answer.Offset = p.start
		case event.AskLatest:
			answer.Offset = p.end()
		default: // any record is as young as the other: half of the log is
			answer.Offset = p.start + (p.end()-p.start)/2
		}
		answer.LeaderEpoch = p.epoch()
	}
	return answer
}

// tell gives the leader the outcomes that it has not heard.
func (c *cluster) tell() {
	for len(c.untold) > 0 {
		next := c.untold[0]
		c.untold = c.untold[1:]
		c.step(&next)
	}
}

// refused is the answer that a request gets before a machine sees it.
func refused(ev event.Event, code image.Code) event.Result {
	switch ev := ev.(type) {
	case event.Join:
		return event.JoinResult{Code: code, Generation: -1, MemberID: ev.MemberID}
	case event.Sync:
		return event.SyncResult{Code: code}
	case *event.Heartbeat:
		return event.HeartbeatResult{Code: code}
	case *event.ConsumerHeartbeat:
		return &event.ConsumerHeartbeatResult{Code: code}
	case event.ChangePause:
		return event.ChangePauseResult{Code: code}
	case event.ChangePark:
		return event.ChangeParkResult{Code: code}
	case event.SetLanes:
		return event.SetLanesResult{Code: code}
	case event.Leave:
		return event.LeaveResult{Code: code}
	case *event.Commit:
		return &event.CommitResult{Code: code}
	case event.Fetch:
		return event.FetchResult{Groups: []event.FetchedGroup{{Group: groupName, Code: code}}}
	case event.Describe:
		return event.DescribeResult{Groups: []event.DescribedGroup{{Group: groupName, Code: code}}}
	case event.DeleteGroups:
		return event.DeleteGroupsResult{Groups: []event.DeletedGroup{{Group: groupName, Code: code}}}
	case event.DeleteOffsets:
		return event.DeleteOffsetsResult{Code: code}
	default:
		panic(fmt.Sprintf("no answer to %T", ev))
	}
}
