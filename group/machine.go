package group

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/build"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Machine is the coordinator of all groups of a shard. It is not safe for concurrent use: one goroutine owns it.
type Machine struct {
	leading bool
	epoch   time.Time // when the reign began
	awake   map[string]*awakeGroup
	order   []*awakeGroup // so that they can be walked without the order of a map
	entered *awakeGroup   // the awake group of the last event, or nil: pipelined commits and rebalances come in runs
	image   *image.State
	reign   kind.Reign

	upserting map[string][]*event.ConsumerHeartbeat // topics with a TopicUpsert in flight, and what waits for it
	awaited   map[sender]string                     // the topic for which the heartbeats of a member wait
	sweep     kind.Deadline
	sweeps    []string // groups that the current sweep has yet to look at
	unchecked int      // steps since the invariants were last checked, under their build tag
}

// New returns a machine with an empty image that does not lead.
func New(cfg Config) *Machine {
	m := &Machine{awake: make(map[string]*awakeGroup), upserting: make(map[string][]*event.ConsumerHeartbeat), awaited: make(map[sender]string)}
	m.image = image.New(func(name string, im *image.Group) {
		if g := m.awake[name]; g != nil {
			g.Image = im
		}
	})
	m.reign = kind.Reign{Config: cfg, Durable: m.image, Flights: kind.NewFlights(), Dispatch: m.redispatch}
	m.sweep.Action = m.expireOffsets
	return m
}

// Lead begins leadership with a clean volatile half: every known member gets a full session from now.
// Before it, and after Resign, Step answers every request as a coordinator does that is loading
// (docs: Heartbeat 0, SyncGroup 27, others 14).
func (m *Machine) Lead(now time.Time) event.Effects {
	m.begin()
	if m.leading {
		m.resign()
	}
	m.leading, m.epoch, m.reign.Now, m.reign.Wall = true, now, 0, now.UnixMilli()
	m.reign.Timers.Arm(&m.sweep, m.reign.Config.RetentionCheckInterval)
	for _, im := range m.image.Groups() {
		if len(im.Members) > 0 {
			m.wake(im.Name)
		}
	}
	if plant.StagedLost {
		m.plantStagedLost()
	}
	return m.end()
}

// Resign ends leadership: parked requests are answered with NotCoordinator, proposals in flight are forgotten.
func (m *Machine) Resign() event.Effects {
	m.begin()
	if m.leading {
		m.resign()
	}
	return m.end()
}

// Step decides. It changes volatile state only. Heartbeat and Committed may be given as pointers too, which costs the
// caller no allocation; they are not kept.
func (m *Machine) Step(now time.Time, ev event.Event) event.Effects {
	m.begin()
	if m.leading {
		m.reign.Now = max(m.reign.Now, now.Sub(m.epoch))
		m.reign.Wall = now.UnixMilli()
		m.dispatch(ev)
	} else {
		m.answerLoading(ev)
	}
	return m.end()
}

// dispatch hands an event to its verb.
func (m *Machine) dispatch(ev event.Event) {
	switch ev := ev.(type) {
	case *event.Heartbeat:
		m.heartbeat(ev)
	case *event.Commit:
		m.commit(ev)
	case *event.Committed:
		m.landed(ev)
	case *event.ConsumerHeartbeat:
		m.consumerHeartbeat(ev)
	case event.Heartbeat:
		m.heartbeat(&ev)
	case event.Committed:
		m.landed(&ev)
	case event.ProposalFailed:
		m.failed(ev.Token, ev.Err)
	case event.Join:
		m.join(ev)
	case event.Sync:
		m.sync(ev)
	case event.Leave:
		m.leave(ev)
	case event.Fetch:
		m.fetch(&ev)
	case event.DeleteOffsets:
		m.deleteOffsets(&ev)
	case event.Describe:
		m.reign.Reply(ev.Req, m.describe(ev.Groups, ev.Version))
	case event.DescribeConsumers:
		m.describeConsumers(&ev)
	case event.List:
		m.list(&ev)
	case event.OffsetsListed:
		m.offsetsListed(&ev)
	case *event.OffsetsListed:
		m.offsetsListed(ev)
	case event.DeleteGroups:
		m.deleteGroups(&ev)
	case event.Replicate:
		m.replicate(&ev)
	case event.TopicSeen:
		m.topicSeen(&ev)
	case event.TopicGone:
		m.topicGone(&ev)
	case *event.TxnCommit:
		m.txnCommit(ev)
	case event.TxnsEnded:
		m.txnsEnded(ev.Decisions)
	case event.Rest:
		m.rest(&ev)
	case event.Tick:
		m.tick()
	}
}

// NextDeadline says when Step(now, Tick{}) is next worth calling.
func (m *Machine) NextDeadline() (time.Time, bool) {
	d := m.reign.Timers.Next()
	if d == nil {
		return time.Time{}, false
	}
	return m.epoch.Add(d.Due()), true
}

func (m *Machine) end() event.Effects {
	if build.Invariants {
		m.mustHold()
	}
	return m.reign.Effects
}

func (m *Machine) resign() {
	m.reign.AbandonFlights()
	for _, g := range m.order {
		g.eachKind(kind.Kind.Resign)
		for _, q := range g.Queue {
			q.Refuse(image.NotCoordinator)
		}
	}
	clear(m.awake)
	clear(m.upserting)
	m.reign.Timers.Reset()
	m.order, m.entered, m.sweeps, m.leading, m.reign.Parked = nil, nil, nil, false, 0
}

// tick lets the deadlines that have come take effect, in their order. Deadlines that these arm for the same instant wait for
// the next tick.
func (m *Machine) tick() {
	for _, d := range m.reign.Timers.TakeOverdue(m.reign.Now) {
		m.fire(d)
	}
}

// fire lets one deadline take effect, or keeps it until its group is no longer busy.
func (m *Machine) fire(d *kind.Deadline) {
	switch {
	case !d.Overdue():
	case d.Group == nil:
		d.Fire()
	case d.Group.Busy:
		d.Group.Overdue = append(d.Group.Overdue, d)
	default:
		if g := m.enter(d.Group.Name); g != nil { // a change of kind disarms the deadlines of the old kind
			d.Fire()
			m.sleepIfIdle(g)
		}
	}
}

func (m *Machine) begin() {
	fx := &m.reign.Effects
	empty(&fx.Replies)
	empty(&fx.Proposals)
	empty(&fx.Notices)
	empty(&fx.Asks)
}

// empty drops the elements of a list and keeps its memory. Most steps leave one element or none, for which clear costs more.
func empty[T any](list *[]T) {
	var zero T
	for n := len(*list); n > 0; n-- {
		(*list)[n-1] = zero
	}
	*list = (*list)[:0]
}
