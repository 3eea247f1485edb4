package ranges

import (
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// joining is a JoinGroup to a range group that waits for the next RangeUpdate, or for the one in flight.
type joining struct {
	event.Join
	id         string // the member's id
	wasMember  bool   // it was a member when it sent the request
	wasPending bool   // it has used a member id issued with MEMBER_ID_REQUIRED (KIP-394)
	generation int32  // as proposed
	held       map[heldKey][]event.HeldRange

	consumer bool         // it represents a ConsumerGroupHeartbeat
	released image.Grants // by that heartbeat
}

// heldKey names a partition in a frame, which knows no topic ids.
type heldKey struct {
	topic     string
	partition int32
}

// Join handles a JoinGroup (key 11) of any member. Before the group is a range group, the join waits for the conversion.
func (g *Group) Join(j *event.Join) bool {
	switch {
	case j.InstanceID != nil && g.Busy && len(g.Queue) > 0: // an earlier join of the instance would fence this one
		g.EnqueueJoin(j)
	case g.active:
		g.admit(j)
	default:
		g.awaitConversion(j)
	}
	return true
}

// admit handles a JoinGroup to a range group. It waits for no other member, and is answered once its record is committed.
func (g *Group) admit(j *event.Join) {
	in := &joining{Join: *j, id: j.MemberID}
	mb := g.ByID[j.MemberID]
	if mb == nil && !g.belowMaxSize(j) {
		g.Leader.RefuseJoin(j, image.GroupMaxSizeReached, "")
		return
	}
	if why := g.groupJoinError(j); why != "" {
		g.refuseJoinBecause(j, image.InconsistentGroupProtocol, why)
		return
	}
	fresh, done := g.identify(in)
	if done {
		return
	}
	if mb = nil; !fresh {
		var code image.Code
		if mb, code = g.findMember(j.MemberID, j.InstanceID); code != image.None {
			g.Leader.RefuseJoin(j, code, j.MemberID)
			return
		}
	}
	g.await(in, mb)
	g.Proceed()
}

// await delays a join until the next record; mb is nil for a new member.
func (g *Group) await(in *joining, mb *member) {
	if mb != nil {
		in.wasMember = true
		g.answerSync(mb, event.SyncResult{Code: image.RebalanceInProgress}) // supersedes the member's earlier SyncGroup
		g.refuseArrival(mb, image.RebalanceInProgress)
		mb.Joining++
		g.Leader.Renew(&mb.Member)
	}
	g.joins = append(g.joins, in)
	g.Leader.Delayed++
}

// identify assigns the member id for the join of a new member, and reports such a join as fresh. done means that the join was answered
// instead.
func (g *Group) identify(in *joining) (fresh, done bool) {
	switch t := g.PendingMembers[in.MemberID]; {
	case in.MemberID == "" && in.InstanceID != nil:
		in.id = *in.InstanceID + "-" + in.FreshID
	case in.MemberID == "":
		in.id = in.Client.ID + "-" + in.FreshID
		if in.Version >= 4 { // KIP-394
			g.IssueMemberID(&in.Join, in.id)
			return true, true
		}
	case t != nil:
		if in.InstanceID != nil {
			g.Leader.RefuseJoin(&in.Join, image.UnknownServerError, "")
			return true, true
		}
		g.RemovePendingMember(t)
		in.wasPending = true
	default:
		return false, false
	}
	return true, false
}

// findMember finds the member that a request names, and fences those whose workers others have claimed.
func (g *Group) findMember(id string, instance *string) (*member, image.Code) {
	mb, code := g.Find(id, instance)
	if code == image.UnknownMemberID {
		if _, ok := g.fenced[id]; ok && id != "" {
			return nil, image.FencedInstanceID
		}
	}
	return mb, code
}

// fence remembers a member whose workers were all claimed by others, so that it stops instead of claiming them back.
func (g *Group) fence(id string) {
	const most = 1024 // beyond this the set is cleared, and those members may rejoin
	if len(g.fenced) >= most {
		clear(g.fenced)
	}
	g.fenced[strings.Clone(id)] = struct{}{}
}

func (g *Group) refuseJoinBecause(j *event.Join, code image.Code, why string) {
	g.Leader.Notice(event.Notice{Kind: event.RequestRefused, Group: j.Group, Member: j.MemberID, Reason: "join: " + code.String() + ": " + why})
	g.reply(j.Req, code, kind.RefusedJoin(code, j.MemberID))
}

// composeJoins adds the waiting joins to the record. A join whose member or worker the record already changes waits for the next
// record.
func (c *composer) composeJoins() {
	waiting := c.g.joins
	c.g.joins = nil
	for _, in := range waiting {
		if !c.composeJoin(in) {
			c.g.joins = append(c.g.joins, in)
		}
	}
	c.omissions()
}

// composeJoin puts one join into the record, or answers it, and reports whether it is dealt with.
func (c *composer) composeJoin(in *joining) bool {
	im := c.im
	old := -1
	if !c.r.Begin {
		old = im.MemberIndex(in.id)
	}
	if in.wasMember && old < 0 || c.removed[in.id] {
		code := image.UnknownMemberID
		if old < 0 && !c.r.Begin {
			code = im.Refusal(in.InstanceID) // it may have been replaced while it waited
		}
		c.g.answerJoining(in, kind.RefusedJoin(code, in.id))
		return true
	}
	replaces := ""
	if in.InstanceID != nil && !c.r.Begin {
		if i := im.InstanceIndex(*in.InstanceID); i >= 0 && im.Members[i].MemberID != in.id {
			old, replaces = i, im.Members[i].MemberID
		}
	}
	if c.touched[in.id] || replaces != "" && (c.touched[replaces] || c.removed[replaces]) ||
		in.InstanceID != nil && c.instances[*in.InstanceID] {
		return false
	}
	if old < 0 {
		most := c.g.Leader.Config.MaxSize
		if in.consumer {
			most = c.g.Leader.Config.Consumer.MaxSize
		}
		if c.count >= most {
			c.g.Leader.Notice(event.Notice{Kind: event.RequestRefused, Group: c.g.Name, Reason: "join: " + image.GroupMaxSizeReached.String()})
			c.g.answerJoining(in, kind.RefusedJoin(image.GroupMaxSizeReached, ""))
			return true
		}
	}
	sm := image.RangeMember{
		Member: image.MemberImage{
			MemberID: strings.Clone(in.id), InstanceID: image.CloneInstance(in.InstanceID), Client: in.Client,
			SessionTimeout: kind.Milliseconds(in.SessionTimeout), RebalanceTimeout: kind.Milliseconds(in.RebalanceTimeout),
			Protocols: in.Protocols,
		},
		Plain:    in.Range == nil,
		Topics:   kind.SortedNames(nil, in.Subscription.Topics),
		Replaces: replaces,
	}
	var before *image.RangeMember
	if old >= 0 {
		before = c.im.Ranges.MemberAt(old)
		if replaces == "" {
			sm.Applied = before.Applied
		}
		if replaces == "" && c.g.lanes == nil { // as in Kafka; lanes must be shown to the client that the member is now
			sm.Member.Client = im.Members[old].Client
		}
	}
	if in.Range != nil {
		sm.Reset, sm.ResetAge = in.Range.Reset, max(0, int64(in.Range.ResetAge/time.Millisecond))
	} else {
		sm.Cooperative = in.Subscription.Cooperative
	}
	done, ok := c.takeWorkers(in, &sm, before, replaces)
	if !ok {
		return done
	}
	if old < 0 {
		c.count++
	}
	if in.consumer && before != nil && replaces == "" {
		sm.Generation = before.Generation
	} else {
		c.r.Generation++
		sm.Generation = c.r.Generation
	}
	in.generation = sm.Generation
	c.r.Members = append(c.r.Members, sm)
	c.touched[in.id] = true
	if replaces != "" {
		c.touched[replaces] = true
	}
	if in.InstanceID != nil {
		c.instances[*in.InstanceID] = true
	}
	c.fl.joins = append(c.fl.joins, in)
	switch {
	case replaces != "":
		c.endDrains(before)
		if sm.Plain && !in.consumer && c.g.LaneState.Client(in.Client) != c.g.LaneState.Client(im.Members[old].Client) {
			c.freeLanes(before)
		}
	case old >= 0:
		c.rejoins = append(c.rejoins, rejoining{in, before})
	}
	return true
}

// answerJoining answers a join that waited for a record.
func (g *Group) answerJoining(in *joining, r event.JoinResult) {
	if mb := g.ByID[in.id]; mb != nil && in.wasMember {
		mb.Joining--
		g.revive(mb)
	}
	g.Leader.Delayed--
	g.reply(in.Req, r.Code, r)
}

// answerJoined answers a join whose record is committed.
func (g *Group) answerJoined(in *joining, had []layout.Key) {
	mb := g.ByID[in.id]
	if mb == nil {
		g.answerJoining(in, kind.RefusedJoin(g.Image.Refusal(in.InstanceID), in.id))
		return
	}
	if !in.wasMember {
		if in.InstanceID == nil { // Kafka does not rebalance for a static member that restarts
			g.promptUntil = g.Leader.Now + lanes.PromptWithin
			g.securing.NoteRebalance(g.Leader.Now)
		}
		g.Leader.Notice(event.Notice{Kind: event.MemberJoined, Group: g.Name, Generation: in.generation, Member: mb.ID, Reason: kind.Reason(in.Reason)})
	}
	mb.RejoinDemanded = false
	mb.gaveUp = had
	for _, key := range had {
		g.grantees[key] = mb.Workers[0].Number
	}
	mb.declared = mb.declared[:0]
	if in.Range != nil {
		for _, w := range in.Range.Workers {
			mb.declared = append(mb.declared, strings.Clone(w.ID))
		}
	}
	if !g.delayArrival(mb, in) {
		g.welcome(mb, in)
	}
}

// welcome sends the response to a member's committed join, and awaits its SyncGroup.
func (g *Group) welcome(mb *member, in *joining) {
	mb.Joined = !in.consumer
	if mb.Joined {
		g.lanes.NoteJoinResponse(mb.shared())
	}
	g.Leader.Renew(&mb.Member)
	g.Leader.Timers.Arm(&mb.rebalanceEnd, g.Leader.Now+mb.Rebalance)
	protocolType, protocol := consumerproto.Type, mb.protocol
	g.answerJoining(in, event.JoinResult{
		Generation: in.generation, ProtocolType: &protocolType, ProtocolName: &protocol, Leader: lane.CoordinatorID, MemberID: mb.ID,
	})
}
