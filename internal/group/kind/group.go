package kind

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Group is the part of a group's volatile state that survives a change of kind. It exists on the leader while the group is loaded, that is,
// while the group has state beyond its image.
type Group struct {
	Leader    *LeaderState // shared by all groups
	LaneState *LaneState   // shared by all groups

	Kind  Kind         // nil: the group was unloaded, and this value is no longer in use
	Image *image.Group // nil: nothing is committed
	Name  string

	// The state that clients see. The kind updates it; it runs ahead of the image while a rebalance is prepared.
	ProtocolType string
	Generation   int32
	State        State

	Busy    bool        // a record that changes the group's structure is in flight; there is one at most
	Queue   []Queued    // requests that wait for that record, in order
	Overdue []*Deadline // deadlines that wait for it

	UpdatesParks bool // a change of parked slots that no request has asked for is in flight

	PendingMembers map[string]*PendingMember // by member id

	Observed observe.Group // empty unless [LaneConfig.Inspects]

	Loads Loads

	PositionWrites PositionWrites

	Commits trust.CommitMeter // of every kind of group, since lanes may be switched on and split at once
}

// MeterCommit takes a commit for [Group.Commits] and [Loads.Throughput].
func (g *Group) MeterCommit(c *event.Commit) {
	g.meterThroughput()
	if !g.Commits.Follows(c.MemberID, c.Generation, g.Leader.Now) {
		return
	}
	sum := int64(0)
	for i := range c.Topics {
		for j := range c.Topics[i].Partitions {
			sum += c.Topics[i].Partitions[j].Offset
		}
	}
	g.Commits.Add(c.MemberID, c.Generation, sum, g.Leader.Now)
}

// Queued is a request that waits until its group is no longer busy. One of its functions is called, once.
type Queued struct {
	Retry  func()           // dispatches the request again
	Refuse func(image.Code) // answers it with an error
	Join   bool             // it is a JoinGroup
}

// PendingMember is a member id that was issued with MEMBER_ID_REQUIRED and not yet used (KIP-394).
type PendingMember struct {
	ID     string
	expiry Deadline
}

// NewGroup returns the volatile state of a group, without a kind yet.
func NewGroup(r *LeaderState, lanes *LaneState, name string) Group {
	g := Group{Leader: r, LaneState: lanes, Name: strings.Clone(name), Image: r.Durable.Group(name), PendingMembers: make(map[string]*PendingMember)}
	if im := g.Image; im != nil {
		g.State = StateOf(im.Phase)
		g.Generation = im.Generation
		g.ProtocolType = im.ProtocolType
	}
	return g
}

// ProposeAlone proposes a record that changes the group's structure. The group is busy until the record is committed or fails.
func (g *Group) ProposeAlone(record image.Record, w *Waiter) {
	g.Busy = true
	g.Leader.Propose(record, w).Group = g
}

// NewDeadline returns a deadline of the group that is not armed.
func (g *Group) NewDeadline(action func()) Deadline { return Deadline{Group: g, Action: action} }

// EnqueueJoin keeps a JoinGroup until the group is no longer busy.
func (g *Group) EnqueueJoin(j *event.Join) {
	g.enqueue(*j)
}

// EnqueueLeave keeps a LeaveGroup until the group is no longer busy.
func (g *Group) EnqueueLeave(l *event.Leave) {
	g.enqueue(*l)
}

func (g *Group) enqueue(ev event.Event) {
	_, join := ev.(event.Join)
	g.Leader.Delayed++
	g.Queue = append(g.Queue, Queued{
		Join: join,
		Retry: func() {
			g.Leader.Delayed--
			g.Leader.Dispatch(ev)
		},
		Refuse: func(code image.Code) {
			g.Leader.Delayed--
			g.Leader.Fail(ev, code)
		},
	})
}

// IssueMemberID adds a pending member: it answers a JoinGroup with the member id under which the client has to join again.
func (g *Group) IssueMemberID(j *event.Join, id string) {
	g.AddPendingMember(id, j.SessionTimeout)
	g.Leader.Notice(event.Notice{Kind: event.MemberIDIssued, Group: g.Name, Generation: g.Generation, Member: id})
	g.Leader.Reply(j.Req, RefusedJoin(image.MemberIDRequired, id))
}

// AddPendingMember adds a pending member: its id is valid for one join within the given time.
func (g *Group) AddPendingMember(id string, within time.Duration) {
	t := &PendingMember{ID: id}
	t.expiry = g.NewDeadline(func() {
		g.RemovePendingMember(t)
		g.Leader.Notice(event.Notice{
			Kind: event.MemberIDExpired, Group: g.Name, Generation: g.Generation, Member: id,
			Reason: "did not use its member id in time",
		})
		g.Kind.PendingMemberGone(true)
	})
	g.PendingMembers[id] = t
	g.Leader.Timers.Arm(&t.expiry, g.Leader.Now+within)
}

// RemovePendingMember removes a pending member.
func (g *Group) RemovePendingMember(t *PendingMember) {
	g.Leader.Timers.Disarm(&t.expiry)
	delete(g.PendingMembers, t.ID)
}

// RemovePendingMembers forgets the pending members of a deleted group.
func (g *Group) RemovePendingMembers() {
	for _, id := range slices.Sorted(maps.Keys(g.PendingMembers)) {
		g.RemovePendingMember(g.PendingMembers[id])
	}
}

// NoticeFenced reports a request that was refused because another process has replaced its static member. It ignores other codes.
func (g *Group) NoticeFenced(code image.Code, generation int32, memberID, request string) {
	if code == image.FencedInstanceID {
		g.Leader.Notice(event.Notice{Kind: event.MemberFenced, Group: g.Name, Generation: generation, Member: memberID, Value: request, Reason: request})
	}
}
