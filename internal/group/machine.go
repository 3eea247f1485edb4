package group

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Machine is the coordinator of all groups of a shard. It is not safe for concurrent use: one goroutine owns it.
type Machine struct {
	leading      bool
	leadingSince time.Time               // when this node became leader
	loaded       map[string]*loadedGroup // by name; empty unless leading
	order        []*loadedGroup          // the values of loaded, in a deterministic order; order[g.place] == g
	entered      *loadedGroup            // nil or in loaded: the group of the last event, since consecutive events often have the same
	image        *image.State            // holds only committed records
	leader       kind.LeaderState
	lanes        kind.LaneState
	folder       folder
	leveller     leveller
	admission    admission

	upserting map[string][]awaiting // topics with a pending TopicUpsert, and the heartbeats that wait for it
	awaited   map[sender]string     // the topic for which the heartbeats of a member wait
	sweep     kind.Deadline
	pauseEnd  kind.Deadline // see checkPauses
	lastLease int64         // the latest end of a command's pause that this leader has proposed, in Unix milliseconds
	sweeps    []string      // groups that the current sweep has yet to check
	unchecked int           // steps since the invariants were last checked, under their build tag

	switching  map[string]*image.LaneSwitch // the last switch in flight, by group
	describers []describer                  // the newest last
}

// New returns a machine with an empty image. It is not the leader until Lead.
func New(cfg Config) *Machine {
	m := &Machine{loaded: make(map[string]*loadedGroup), upserting: make(map[string][]awaiting), awaited: make(map[sender]string)}
	m.image = image.New(func(name string, im *image.Group) {
		if g := m.loaded[name]; g != nil {
			g.Image = im
		}
	})
	m.leader = kind.LeaderState{Config: cfg, Durable: m.image, Proposals: kind.NewProposals(), Dispatch: m.redispatch}
	m.folder = folder{leader: &m.leader, answer: m.fetch, starts: make(map[logName]logStart)}
	m.lanes = kind.NewLaneState(&m.leader, m.lanesChanged)
	m.sweep.Action = m.expireOffsets
	m.pauseEnd.Action = m.checkPauses
	return m
}

// Configure changes the settings for later steps. Deadlines that are armed, and the sessions of present members, may keep the old ones.
func (m *Machine) Configure(change func(*Config)) { change(&m.leader.Config) }

// Lead starts leadership with fresh volatile state: every known member gets a full session from now. Before Lead and after Resign, Step
// answers like a loading coordinator: NONE to Heartbeat, REBALANCE_IN_PROGRESS to SyncGroup, and COORDINATOR_LOAD_IN_PROGRESS to the
// others.
func (m *Machine) Lead(now time.Time) event.Effects {
	m.begin()
	if m.leading {
		m.resign()
	}
	m.leading = true
	m.leadingSince = now
	m.leader.Now = 0
	m.leader.Wall = now.UnixMilli()
	m.leader.Timers.Arm(&m.sweep, m.leader.Config.RetentionCheckInterval)
	m.describers = nil
	m.leader.Holdings = make(map[string]event.Holdings)
	m.lanes.Lead()
	m.leveller = leveller{leader: &m.leader, lanes: &m.lanes, groups: make(map[string]*stop)}
	m.admission = admission{leader: &m.leader, lanes: &m.lanes, leveller: &m.leveller, refused: make(map[string]refusedApplicant)}
	for _, im := range m.image.Groups() {
		if len(im.Members) > 0 {
			m.considerLanes(m.load(im.Name))
		}
		m.leveller.watch(im)
		if im.IsPausedBriefly() {
			m.watchPause(im.Pause.Until)
		}
		m.watchReset(im)
		m.stepProbe(im.Name)
	}
	if plant.StagedLost {
		m.plantStagedLost()
	}
	return m.end()
}

// Resign ends leadership: delayed requests are answered with NotCoordinator, and pending proposals are forgotten.
func (m *Machine) Resign() event.Effects {
	m.begin()
	if m.leading {
		m.resign()
	}
	return m.end()
}

// Step handles one event, and changes volatile state only. Heartbeat and Committed may also be passed as pointers, which saves the caller
// an allocation; they are not retained.
func (m *Machine) Step(now time.Time, ev event.Event) event.Effects {
	m.begin()
	if m.leading {
		m.leader.Now = max(m.leader.Now, now.Sub(m.leadingSince))
		m.leader.Wall = now.UnixMilli()
		m.dispatch(ev)
	} else {
		m.answerLoading(ev)
	}
	return m.end()
}

// dispatch passes an event to its handler.
func (m *Machine) dispatch(ev event.Event) {
	if len(m.lanes.Releases) > 0 && m.refuseIfClosed(ev) || len(m.image.Apps()) > 0 && m.refuseIfScaled(ev) {
		return
	}
	switch ev := ev.(type) {
	case *event.Heartbeat:
		m.heartbeat(ev)
	case *event.Commit:
		m.commit(ev)
	case *event.Committed:
		m.committed(ev)
	case *event.ConsumerHeartbeat:
		m.consumerHeartbeat(ev)
	case *event.StreamsHeartbeat:
		m.streamsHeartbeat(ev)
	case event.Heartbeat:
		m.heartbeat(&ev)
	case event.Committed:
		m.committed(&ev)
	case event.ProposalFailed:
		m.failed(ev.Token, ev.Err)
	case event.Join:
		m.join(ev)
	case event.Sync:
		m.sync(ev)
	case event.Leave:
		m.leave(ev)
	case event.Fetch:
		if !m.folder.await(&ev) {
			m.fetch(&ev)
		}
	case event.DeleteOffsets:
		m.deleteOffsets(&ev)
	case event.Describe:
		m.noteDescriber(&ev)
		m.leader.Reply(ev.Req, m.showReal(m.describe(ev.Groups, ev.Version), ev.Client))
	case event.DescribeConsumers:
		m.leader.Reply(ev.Req, m.describeType(ev.Groups, "consumer", func(g *event.DescribedGroup) bool { return g.Consumer != nil }))
	case event.DescribeStreams:
		r := m.describeType(ev.Groups, "streams", func(g *event.DescribedGroup) bool { return g.Streams != nil })
		m.leader.Reply(ev.Req, m.showReal(r, ev.Client))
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
		m.advanceOffsets(&ev)
	case event.CheckLanes:
		m.checkLanes(ev)
	case event.Release:
		m.release(ev)
	case event.Hold:
		m.hold(&ev)
	case event.SetLanes:
		m.setLanes(&ev)
	case event.ChangePause:
		m.changePause(&ev)
	case event.ChangePark:
		m.changePark(&ev)
	case event.ListLanes:
		m.listLanes(ev)
	case event.ListBacklogs:
		m.listBacklogs()
	case *event.LanesLookedUp:
		m.lanesLookedUp(ev)
	case event.LanesServed:
		m.lanesServed(&ev)
	case event.ClaimLanes:
		m.claimLanes(&ev)
	case event.Tick:
		m.tick()
	}
}

// NextDeadline returns when Step(now, Tick{}) is next due.
func (m *Machine) NextDeadline() (time.Time, bool) {
	d := m.leader.Timers.Next()
	if d == nil {
		return time.Time{}, false
	}
	return m.leadingSince.Add(d.Due()), true
}

func (m *Machine) end() event.Effects {
	if build.Invariants {
		m.mustHold()
	}
	return m.leader.Effects
}

func (m *Machine) resign() {
	m.leader.AbandonProposals()
	m.folder.resign()
	for _, g := range m.order {
		g.eachKind(kind.Kind.Resign)
		for _, q := range g.Queue {
			q.Refuse(image.NotCoordinator)
		}
	}
	clear(m.loaded)
	clear(m.upserting)
	m.lanes.Resign()
	m.leader.Timers.Reset()
	m.order = nil
	m.entered = nil
	m.sweeps = nil
	m.leading = false
	m.leader.Delayed = 0
}

// tick fires the expired deadlines in order. Deadlines that they arm for the same instant wait for the next tick.
func (m *Machine) tick() {
	for _, d := range m.leader.Timers.TakeOverdue(m.leader.Now) {
		m.fire(d)
	}
}

// fire runs one deadline, or defers it until its group is no longer busy.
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
			m.unloadIfIdle(g)
		}
	}
}

func (m *Machine) begin() {
	fx := &m.leader.Effects
	empty(&fx.Replies)
	empty(&fx.Proposals)
	empty(&fx.Notices)
	empty(&fx.Asks)
	if !fx.Lanes.Empty() {
		fx.Lanes = event.LaneLookups{}
	}
}

// empty truncates a list and keeps its memory. Most steps leave one element or none, for which clear costs more.
func empty[T any](list *[]T) {
	var zero T
	for n := len(*list); n > 0; n-- {
		(*list)[n-1] = zero
	}
	*list = (*list)[:0]
}
