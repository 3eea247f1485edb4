package coordinator

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/protocol"
)

// Core is the synchronous half of the coordinator: it owns the machine, numbers what waits, turns the machine's effects
// into commands and answers, and collects them in an [Output]. It has no goroutine, clock or lock; [Loop] drives it, and
// so can a simulation.
type Core struct {
	m        *group.Machine
	decoder  image.Decoder
	topics   *kafka.ImageTopics
	assigned *assignedGroups
	linked   sync.Map        // names of groups that are known to have a link; connections read it
	staged   func(image.Txn) // is told of each TxnStage; may be nil

	leading bool
	term    uint64 // the newest one in which this node has led
	index   uint64 // of the last batch applied, or loaded
	losing  fate   // of requests that the current step answers with NOT_COORDINATOR

	waiting  slab[*Request] // requests that the machine has not answered
	pending  slab[pending]  // proposals whose outcome is open
	deadline deadlines      // of the proposals
	held     []heldRead     // reads that no proof of leadership covers yet
	proving  []heldRead     // reads that the proof under way covers
	inProof  bool           // a proof is under way
	seen     map[string]seenTopic
	advanced advances

	out     Output
	arena   []byte // the commands of out.Proposals
	scratch []byte
}

// Request is one request inside the core.
type Request struct {
	protocol.Request
	Key  int16
	Term uint64 // see [Call]
	To   Replier
	Read bool    // answered only after a proof of leadership
	Seen []Topic // topics of the request that are missing or outdated in the image
}

type pending struct {
	token event.Token
	at    time.Time
	rec   image.Record // kept for the hot records only, to spare the decoding; see applyOne
}

// seenTopic is a topic that was reported to the machine. Repeats are dropped for seenPause, so that a burst of commits proposes
// the topic once.
type seenTopic struct {
	topic Topic
	until time.Time
}

const seenPause = 5 * time.Second

type heldRead struct {
	req  *Request
	resp kmsg.Response
	code image.Code
}

// Output is what the core wants done, in this order: notices, proposals, asks, replies. Notices and proposals may share memory
// with requests, which is given back by their reply.
type Output struct {
	Notices   []event.Notice
	Proposals []Proposal
	Replies   []Reply
	Asks      []event.Ask // ask Kafka, and tell the answers with [Core.Listed]
	Confirm   bool        // start a proof of leadership, and tell its end with [Core.Confirmed]
}

// Proposal is one encoded record on its way to the log.
type Proposal struct {
	Ref      uint64
	from, to int
}

// Reply is one response on its way to a client.
type Reply struct {
	To   Replier
	Resp kmsg.Response
	Key  int16
	Code image.Code // for metrics
	Fate fate
	// Refused are the refused ranges of a commit, for metrics; nil: none.
	Refused [][]image.RefusedRange
}

// NewCore returns a core with an empty machine that does not lead.
func NewCore(cfg group.Config) *Core {
	return &Core{m: group.New(cfg), topics: kafka.NewImageTopics(), assigned: newAssignedGroups(), seen: make(map[string]seenTopic)}
}

// Take returns what has been collected since [Core.Reset].
func (c *Core) Take() *Output {
	if len(c.held) > 0 && !c.inProof {
		c.held, c.proving = c.proving[:0], c.held
		c.inProof = true
		c.out.Confirm = true
	}
	return &c.out
}

// Command returns the bytes of a proposal of the current output.
func (c *Core) Command(p Proposal) []byte { return c.arena[p.from:p.to] }

// maxArena is what a burst may leave behind as buffer.
const maxArena = 1 << 20

// Reset forgets the output, whose memory is used again.
func (c *Core) Reset() {
	clear(c.out.Notices)
	clear(c.out.Replies)
	c.out.Notices, c.out.Replies, c.out.Proposals = c.out.Notices[:0], c.out.Replies[:0], c.out.Proposals[:0]
	clear(c.out.Asks)
	c.out.Asks = c.out.Asks[:0]
	c.out.Confirm = false
	if cap(c.arena) > maxArena {
		c.arena = nil
	}
	c.arena = c.arena[:0]
}

// Serve takes a client's request.
func (c *Core) Serve(now time.Time, r *Request) {
	for _, t := range r.Seen {
		c.Seen(now, t)
	}
	if !c.serves(r) {
		code := protocol.NotHere(r.Key)
		c.reply(r, r.Fail(code), code, fateUntouched)
		return
	}
	id := c.waiting.add(r)
	ev := r.Event(event.ReqID(id))
	if ev == nil {
		c.waiting.take(id)
		c.reply(r, r.Answer(nil), image.None, fateAnswered)
		return
	}
	if commit, ok := ev.(*event.Commit); ok && len(c.advanced) > 0 {
		c.keepAdvanced(commit)
	}
	c.effects(now, c.m.Step(now, ev))
}

// Seen tells the machine of a topic.
func (c *Core) Seen(now time.Time, t Topic) {
	if s := c.seen[t.Name]; !c.leading || s.topic == t && now.Before(s.until) {
		return
	}
	c.seen[t.Name] = seenTopic{t, now.Add(seenPause)}
	c.effects(now, c.m.Step(now, event.TopicSeen{Name: t.Name, ID: t.ID, Partitions: t.Partitions}))
}

// Gone tells the machine that a topic does not exist any more.
func (c *Core) Gone(now time.Time, t Topic) {
	delete(c.seen, t.Name)
	c.effects(now, c.m.Step(now, event.TopicGone{Name: t.Name, ID: t.ID}))
}

// Listed tells the answers to [Output.Asks], of one group or more, in any order.
func (c *Core) Listed(now time.Time, answers []event.ListedOffset) {
	var order []string
	byGroup := make(map[string][]event.ListedOffset)
	for _, a := range answers {
		if byGroup[a.Group] == nil {
			order = append(order, a.Group)
		}
		byGroup[a.Group] = append(byGroup[a.Group], a)
	}
	for _, name := range order {
		c.effects(now, c.m.Step(now, event.OffsetsListed{Group: name, Answers: byGroup[name]}))
	}
}

// Tick lets deadlines take effect.
func (c *Core) Tick(now time.Time) {
	for {
		ref, ok := c.deadline.due(now, &c.pending)
		if !ok {
			break
		}
		c.fail(now, ref, image.CoordinatorNotAvailable)
	}
	if at, ok := c.m.NextDeadline(); ok && !at.After(now) {
		c.effects(now, c.m.Step(now, event.Tick{}))
	}
}

// NextDeadline says when Tick is next worth calling.
func (c *Core) NextDeadline() (time.Time, bool) {
	a, okA := c.m.NextDeadline()
	b, okB := c.deadline.next(&c.pending)
	if !okA || okB && b.Before(a) {
		return b, okB
	}
	return a, true
}

// Lead begins leadership in a term.
func (c *Core) Lead(now time.Time, term uint64) {
	if c.leading {
		c.Resign(now) // a new term: what was proposed in the old one has no owner any more
	}
	c.leading, c.term = true, term
	clear(c.seen)
	c.effects(now, c.m.Lead(now))
}

// Resign ends leadership: everything that waits is answered.
func (c *Core) Resign(now time.Time) {
	c.leading, c.advanced = false, nil
	clear(c.seen)
	c.losing = fateUnknown
	c.effects(now, c.m.Resign())
	c.losing = fateAnswered
	c.pending.all(func(ref uint64) { c.pending.take(ref) })
	c.deadline = deadlines{timeout: c.deadline.timeout}
	c.waiting.all(func(id uint64) {
		r, _ := c.waiting.take(id)
		c.reply(r, r.Fail(image.NotCoordinator), image.NotCoordinator, fateUnknown)
	})
	c.failReads(&c.held)
	c.failReads(&c.proving)
}

// Confirmed tells the end of the proof that [Output.Confirm] asked for.
func (c *Core) Confirmed(err error) {
	c.inProof = false
	if err != nil {
		c.failReads(&c.proving)
		return
	}
	for _, h := range c.proving {
		c.reply(h.req, h.resp, h.code, fateAnswered)
	}
	clear(c.proving)
	c.proving = c.proving[:0]
}

// Apply applies a committed batch; took, if not nil, is told how long each own proposal was under way. An error means that
// this node cannot go on: it would no longer agree with the others.
func (c *Core) Apply(now time.Time, b *Batch, took func(time.Duration)) error {
	return c.applyPart(now, b, 0, len(b.Commands), took)
}

// applyPart applies the commands of a batch from one up to another. No other batch may be applied until this one is whole.
func (c *Core) applyPart(now time.Time, b *Batch, from, to int, took func(time.Duration)) error {
	for i := from; i < to; i++ {
		var ref uint64
		if b.Refs != nil {
			ref = b.Refs[i]
		}
		if err := c.applyOne(now, b.Index, ref, b.Commands[i], took); err != nil {
			return fmt.Errorf("entry %d, command %d: %w", b.Index, i, err)
		}
	}
	if to == len(b.Commands) {
		c.index = b.Index
	}
	return nil
}

func (c *Core) applyOne(now time.Time, index, ref uint64, cmd []byte, took func(time.Duration)) error {
	p, own := c.pending.take(ref)
	var rec image.Record
	if own && p.rec != nil {
		// cmd was encoded from this record, so decoding would give an equal one. The record's memory lives until its request is
		// answered.
		rec = p.rec
	} else {
		var err error
		if rec, err = c.decoder.Decode(cmd); err != nil {
			return err
		}
	}
	out := c.m.ApplyAt(index, rec)
	c.topics.Applied(rec)
	if link, ok := rec.(*image.Link); ok && link.Drop {
		c.linked.Delete(link.Group)
	}
	if stage, ok := rec.(*image.TxnStage); ok && c.staged != nil {
		c.staged(stage.Txn)
	}
	c.assigned.applied(c.m, rec)
	if own {
		if took != nil {
			took(now.Sub(p.at))
		}
		c.effects(now, c.m.Step(now, event.Committed{Token: p.token, Outcome: out}))
	}
	return nil
}

// effects carries out what a step asked for. It does not call the machine, so that e stays valid.
func (c *Core) effects(now time.Time, e event.Effects) {
	c.out.Notices = append(c.out.Notices, e.Notices...)
	c.out.Asks = append(c.out.Asks, e.Asks...)
	for i := range e.Proposals {
		p := &e.Proposals[i]
		ref := c.pending.add(pending{token: p.Token, at: now, rec: hot(p.Record)})
		c.deadline.add(ref, now)
		from := len(c.arena)
		c.arena = image.AppendRecord(c.arena, p.Record)
		c.out.Proposals = append(c.out.Proposals, Proposal{Ref: ref, from: from, to: len(c.arena)})
	}
	for i := range e.Replies {
		id, res := uint64(e.Replies[i].Req), e.Replies[i].Result
		r, ok := c.waiting.take(id)
		if !ok {
			continue // answered already, when leadership ended
		}
		code := resultCode(res)
		resp := r.Answer(res)
		if commit, ok := res.(*event.CommitResult); ok {
			c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Fate: c.fateOf(r.Key, code), Refused: commit.Refused})
			continue
		}
		if (r.Read || endsMember(r.Key, code)) && c.leading {
			c.held = append(c.held, heldRead{req: r, resp: resp, code: code})
			continue
		}
		c.reply(r, resp, code, c.fateOf(r.Key, code))
	}
}

// hot keeps commits, which are frequent; other records are decoded again.
func hot(r image.Record) image.Record {
	switch r.(type) {
	case *image.OffsetCommit, *image.RangeCommit:
		return r
	}
	return nil
}

func (c *Core) reply(r *Request, resp kmsg.Response, code image.Code, f fate) {
	c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Fate: f})
}

// resultCode is the code that a result is counted under: its own, or the first one inside that is not None.
func resultCode(res event.Result) image.Code {
	switch r := res.(type) {
	case *event.CommitResult:
		return firstCode(r.Code, r.Partitions)
	case event.HeartbeatResult:
		return r.Code
	case *event.ConsumerHeartbeatResult:
		return r.Code
	case event.JoinResult:
		return r.Code
	case event.SyncResult:
		return r.Code
	case event.LeaveResult:
		code := r.Code
		for i := 0; code == image.None && i < len(r.Members); i++ {
			code = r.Members[i].Code
		}
		return code
	case event.FetchResult:
		for i := range r.Groups {
			if r.Groups[i].Code != image.None {
				return r.Groups[i].Code
			}
		}
	case event.DeleteOffsetsResult:
		return firstCode(r.Code, r.Partitions)
	case event.DescribeResult:
		for i := range r.Groups {
			if r.Groups[i].Code != image.None {
				return r.Groups[i].Code
			}
		}
	case event.ListResult:
		return r.Code
	case event.DeleteGroupsResult:
		for _, g := range r.Groups {
			if g.Code != image.None {
				return g.Code
			}
		}
	}
	return image.None
}

func firstCode(code image.Code, rest []image.Code) image.Code {
	for i := 0; code == image.None && i < len(rest); i++ {
		code = rest[i]
	}
	return code
}
