package streams

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// member is a member in the working copy.
type member struct {
	kind.EpochMember
	state    image.StreamsMember
	progress tasks.Progress
	repeatAt time.Duration // see repeatAfter; 0: no repetition is due
	askAt    time.Duration // while it revokes tasks: when it is asked for a report
	heard    bool          // this leader has the member's task offsets, or has asked for them
	inquiry  inquiry
}

// add adds a member to the member list and the indexes, and arms its deadlines if they are not running.
func (g *Group) add(mb *member, as *image.StreamsMember) {
	mb.state = *as
	g.Admit(mb, &mb.state.Member)
	g.watchRevocation(mb)
}

// count adds a member to the indexes if by is 1, and removes it if by is -1.
func (g *Group) count(mb *member, by int) {
	m := &mb.state
	for _, id := range m.ActiveTasks() {
		if by > 0 {
			g.owners[id] = mb
		} else {
			delete(g.owners, id)
		}
	}
	for _, id := range m.Held().All() {
		key := processTask{m.Process, id}
		g.holders[key] += by
		if g.holders[key] == 0 {
			delete(g.holders, key)
		}
	}
	if !m.Away {
		g.present += by
	}
	if m.Endpoint != nil {
		g.withEndpoint += by
	}
	if !m.Reconciled(g.TargetEpoch) {
		g.Reconciling += by
	}
	g.endpointsStale = true
}

// put stores the state of a member, which may be new, and returns the member.
func (g *Group) put(to *image.StreamsMember) *member {
	mb := g.ByID[to.Member.MemberID]
	switch {
	case mb == nil:
		mb = g.NewMember()
		g.add(mb, to)
	case mb.state.Equal(to):
		return mb
	default:
		if !mb.state.Revoking.Equal(to.Revoking) {
			g.Leader.Timers.Disarm(&mb.RebalanceEnd) // a further revocation gets a timeout of its own
		}
		g.Change(mb, func() *image.MemberImage {
			mb.state = *to
			return &mb.state.Member
		})
		g.watchRevocation(mb)
	}
	g.MarkDirty(mb)
	return mb
}

func (g *Group) watchRevocation(mb *member) {
	if mb.state.Revoking.Len() > 0 {
		if !mb.RebalanceEnd.Armed() {
			mb.askAt = g.Leader.Now + repeatAfter
		}
		g.Demand(&mb.EpochMember, "revoke tasks")
	} else {
		g.Leader.Timers.Disarm(&mb.RebalanceEnd)
	}
}

// predecessor returns the state that a joining member starts from: its own, that of the static member that it replaces, or none.
func (g *Group) predecessor(h *event.StreamsHeartbeat) (m image.StreamsMember, known bool) {
	from, replaced := g.Predecessor(h.MemberID, h.InstanceID, "", func(mb *member) bool { return mb.state.Away })
	if from == nil {
		return m, false
	}
	if m = from.state; replaced {
		m.Epoch, m.Previous = 0, 0
	}
	return m, true
}

// amend copies the non-null fields of a heartbeat into a member.
func (g *Group) amend(m *image.StreamsMember, h *event.StreamsHeartbeat) {
	mi, joins := &m.Member, h.Epoch == event.EpochJoin
	if joins {
		mi.MemberID = h.MemberID
		m.Away = false
		m.TopologyEpoch = h.Topology.Epoch
		m.Endpoint = nil
		if h.InstanceID != nil {
			mi.InstanceID = h.InstanceID
		}
	}
	mi.Client = h.Client
	if g.config != nil || mi.SessionTimeout == 0 {
		mi.SessionTimeout = kind.Milliseconds(g.timing().SessionTimeout)
	}
	if h.RebalanceTimeout != -1 {
		mi.RebalanceTimeout = h.RebalanceTimeout
	}
	if h.Rack != nil {
		m.Rack = *h.Rack
	}
	if h.Endpoint != nil {
		m.Endpoint = h.Endpoint
	}
	if h.Tags != nil {
		m.Tags = sortedTags(h.Tags)
	}
	if h.Process != nil && *h.Process != m.Process {
		// A state directory has room for one instance of a task, so the member gives up what the process already has.
		m.Process = *h.Process
		var twice tasks.Roles
		for role, set := range m.Assigned {
			twice[role] = set.Filter(func(id tasks.ID) bool { return g.holders[processTask{m.Process, id}] > 0 })
		}
		setTasks(m, m.Assigned.Minus(twice), m.Revoking.Union(twice))
	}
}

// sortedTags returns a copy that is sorted by key, with the first value of each key.
func sortedTags(tags []image.ClientTag) []image.ClientTag {
	sorted := slices.SortedStableFunc(slices.Values(tags), func(a, b image.ClientTag) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(sorted, func(a, b image.ClientTag) bool { return a.Key == b.Key })
}

// changesAssignment reports whether a change of a member raises the group epoch. As in Kafka, every field of a dynamic member does, and a
// static member may return with another client, endpoint or timeout.
func changesAssignment(before, to *image.StreamsMember) bool {
	if before.Process != to.Process || before.Rack != to.Rack || before.TopologyEpoch != to.TopologyEpoch || !slices.Equal(before.Tags, to.Tags) {
		return true
	}
	a, b := &before.Member, &to.Member
	return b.InstanceID == nil && (!before.SameEndpoint(&to.StreamsProfile) || a.Client != b.Client || a.RebalanceTimeout != b.RebalanceTimeout)
}

// afterLeaves raises the group epoch for the members that have left.
func (g *Group) afterLeaves() {
	g.collectDescriptions()
	g.RaiseEpoch("a member has left")
	g.SettleIfEmpty()
	if len(g.Members) == 0 {
		g.Leader.Timers.Disarm(&g.delay)
	}
	g.endShutdown()
}

// noteShutdown stores a member's request to shut the application down.
func (g *Group) noteShutdown(h *event.StreamsHeartbeat) {
	if h.Shutdown && g.state.ShutdownBy == "" {
		g.state.ShutdownBy = h.MemberID
		g.MarkChanged()
		g.Report(event.ShutdownRequested, h.MemberID, "the member has had a fatal error")
	}
}

// endShutdown forgets a request to shut down once no member runs. Static members that are away do not count: each restart would renew a
// session and be shut down again.
func (g *Group) endShutdown() {
	if g.present == 0 && g.state.ShutdownBy != "" {
		g.state.ShutdownBy = ""
		g.MarkChanged()
	}
}
