package streams

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Group is a streams group on the Raft leader.
type Group struct {
	kind.WorkingCopy[member]
	state       image.StreamsState
	topology    *topology.Topology
	newTopology bool // the next record has the topology

	// Indexes of the members, which [Group.count] maintains.
	owners       map[tasks.ID]*member // of active tasks, also while they are revoked
	holders      map[processTask]int  // how many members of a process hold a task, in any role
	present      int                  // members that are not away
	withEndpoint int                  // members that have an endpoint

	topics       []string      // of the topology, sorted
	resolved     *resolution   // nil: the topology is not resolved yet
	unreadySince time.Duration // when the topology stopped fitting its topics, or the first member joined
	logged       string        // the detail of the last status that was logged

	sent      []*description.Description // the different answers of the members; see [inquiry]
	inquiring bool                       // the answer of a member is due

	config *event.StreamsConfig // from the last heartbeat that had one
	delay  kind.Deadline        // the end of the initial rebalance delay
	ends   changelogEnds

	endpoints      []event.EndpointPartitions // the list of state.EndpointEpoch; nil: not built yet
	endpointsStale bool                       // the list may have changed
	endpointsAt    time.Duration              // when it was built
}

type processTask struct {
	process string
	task    tasks.ID
}

// New returns a streams group that is empty until [Group.Begin].
func New(base *kind.Group) *Group {
	g := &Group{owners: make(map[tasks.ID]*member), holders: make(map[processTask]int)}
	g.WorkingCopy = kind.NewWorkingCopy(base, new(kind.NewMemberSet[member]()), &g.state.ConsumerEpochs, kind.Hooks[member]{
		Common:     func(mb *member) *kind.EpochMember { return &mb.EpochMember },
		LoadMember: func(mb *member, i int) { g.add(mb, &g.Image.Streams.Members[i]) },
		LoadGroup:  g.loadGroup, Count: g.count, Publish: g.publish, AfterLeaves: g.afterLeaves, Record: g.record,
	})
	return g
}

// Activate loads the members of the image. Each gets a fresh session timeout, and its assignment again.
func (g *Group) Activate(from *kind.Conversion) {
	g.delay = g.NewDeadline(func() {
		g.CatchUp()
		g.retarget()
		g.Proceed()
	})
	g.WorkingCopy.Activate(true)
	if from != nil {
		g.Report(event.StreamsGroupBegun, "", "")
	}
}

func (g *Group) loadGroup() {
	s := g.Image.Streams
	g.state = s.StreamsState
	g.setTopology(s.Topology)
	g.newTopology, g.endpoints, g.endpointsStale = false, nil, true
}

func (g *Group) publish() {
	g.State = stateOf(g.state.ConsumerEpochs, len(g.Members), g.Reconciling, len(g.Members) == 0 || g.resolve().ready())
	g.Generation, g.ProtocolType = min(g.Epoch, g.Image.Generation), image.StreamsProtocolType
}

func stateOf(e image.ConsumerEpochs, members, reconciling int, ready bool) kind.State {
	if members > 0 && !ready {
		return kind.StateNotReady
	}
	return kind.StateByEpochs(e, members, reconciling)
}

// record returns the StreamsUpdate of the pending changes.
func (g *Group) record(sequence uint64, changed []*member, removed []string) (image.Record, func()) {
	r := &image.StreamsUpdate{Group: g.Name, Sequence: sequence, Time: g.Leader.Wall, StreamsState: g.state, Removed: removed}
	if g.newTopology {
		r.Topology, g.newTopology = g.topology, false
	}
	for _, mb := range changed {
		r.Members = append(r.Members, mb.state)
	}
	return r, nil
}

// Deactivate drops the changes that were not proposed, and leaves their requests to the group type that replaces this one.
func (g *Group) Deactivate() kind.Conversion {
	g.Leader.Timers.Disarm(&g.delay)
	return kind.Conversion{Requests: g.WorkingCopy.Deactivate(), Why: "the streams group was empty"}
}

// Check verifies the invariants I6 (member index), I11 (timers) and I21 (single task) of package group.
func (g *Group) Check() error {
	active, held, reconciling, assigned := 0, 0, 0, make(map[processTask]bool)
	for _, mb := range g.Members {
		m := &mb.state
		for _, id := range m.ActiveTasks() {
			if active++; g.owners[id] != mb {
				return fmt.Errorf("invariant I21 (single task): %s is not the only member with the active task %s", mb.ID, id)
			}
		}
		for _, set := range m.Assigned {
			for _, id := range set {
				key := processTask{m.Process, id}
				if assigned[key] || g.holders[key] == 0 {
					return fmt.Errorf("invariant I21 (single task): task %s is assigned twice in process %s, or is not indexed", id, m.Process)
				}
				assigned[key] = true
			}
		}
		if held += len(m.Held().All()); !m.Reconciled(g.TargetEpoch) {
			reconciling++
		}
	}
	if active != len(g.owners) || held < len(g.holders) || reconciling != g.Reconciling {
		return fmt.Errorf("invariant I21 (single task): members have %d tasks, %d of them active, and the indexes have %d and %d; %d members are reconciling and the counter is %d",
			held, active, len(g.holders), len(g.owners), reconciling, g.Reconciling)
	}
	return g.CheckMembers()
}
