package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// deleteCall is a DeleteGroups request whose groups are decided one by one.
type deleteCall struct {
	req    event.ReqID
	groups []event.DeletedGroup
	open   int
}

// respond records the code of one group, and sends the response after the last one.
func (c *deleteCall) respond(m *Machine, entry int, code image.Code) {
	c.groups[entry].Code = code
	c.open--
	if c.open == 0 {
		m.leader.Delayed--
		m.leader.Reply(c.req, event.DeleteGroupsResult{Groups: c.groups})
	}
}

// deleteGroups answers DeleteGroups (key 42) when all its groups are decided.
func (m *Machine) deleteGroups(d *event.DeleteGroups) {
	call := &deleteCall{req: d.Req, groups: uniqueGroups(d.Groups)}
	m.leader.Delayed++
	call.open = len(call.groups) + 1 // one for this function, so that the response comes last
	for i := range call.groups {
		m.deleteOne(call, i)
	}
	call.open--
	if call.open == 0 {
		m.leader.Delayed--
		m.leader.Reply(call.req, event.DeleteGroupsResult{Groups: call.groups})
	}
}

// uniqueGroups lists each name once, in the order of first mention.
func uniqueGroups(names []string) []event.DeletedGroup {
	var out []event.DeletedGroup
	seen := make(map[string]struct{}, len(names))
	for _, name := range names {
		if _, ok := seen[name]; !ok {
			seen[name] = struct{}{}
			out = append(out, event.DeletedGroup{Group: name})
		}
	}
	return out
}

// deleteOffsets answers OffsetDelete (key 47).
func (m *Machine) deleteOffsets(d *event.DeleteOffsets) {
	if d.Group == "" {
		m.leader.Reply(d.Req, event.DeleteOffsetsResult{Code: image.InvalidGroupID})
		return
	}
	im := m.image.Group(d.Group)
	if im == nil {
		m.leader.Reply(d.Req, event.DeleteOffsetsResult{Code: image.GroupIDNotFound})
		return
	}
	var inUse image.Subscribed
	if m.stateOf(im) != kind.StateEmpty {
		if !image.Consumes(m.protocolTypeOf(im)) {
			m.leader.Reply(d.Req, event.DeleteOffsetsResult{Code: image.NonEmptyGroup})
			return
		}
		inUse = im.Subscribed()
	}
	var topics []image.PartitionSet
	var codes []image.Code
	refused := false
	for _, t := range d.Topics {
		code := image.None
		if inUse.Has(t.Topic) || m.image.PlainHoldsAny(im, t) { // a deletion would forget the lease
			code, refused = image.GroupSubscribedToTopic, true
		} else if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
		for range t.Partitions {
			codes = append(codes, code)
		}
	}
	if !refused {
		codes = nil
	}
	if len(topics) == 0 {
		m.leader.Reply(d.Req, event.DeleteOffsetsResult{Partitions: codes})
		return
	}
	m.proposeOffsetDelete(d.Req, &image.OffsetDelete{Group: im.Name, Topics: spreadDeletion(m.image.App(im.Name), topics)}, codes)
}

// deleteOne handles one group of a DeleteGroups, or queues it while the group is busy.
func (m *Machine) deleteOne(call *deleteCall, entry int) {
	name := call.groups[entry].Group
	respond := func(code image.Code) { call.respond(m, entry, code) }
	switch g, im := m.enter(name), m.image.Group(name); {
	case g != nil && g.Busy:
		g.Queue = append(g.Queue, kind.Queued{Retry: func() { m.deleteOne(call, entry) }, Refuse: respond})
	case im == nil:
		respond(image.GroupIDNotFound)
	case m.stateOf(im) != kind.StateEmpty || m.pastCutover(name):
		respond(image.NonEmptyGroup)
	default:
		if g == nil {
			g = m.load(name)
		}
		parks := im.CountParks()
		g.ProposeAlone(&image.GroupDelete{Group: g.Name}, &kind.Waiter{Failed: respond, Abandoned: respond, Committed: func(o image.Outcome) {
			if o.Code == image.None {
				m.leader.Notice(event.Notice{Kind: event.GroupDeleted, Group: g.Name, Reason: "on request", Count: o.Removed})
				m.noticeDeletedParks(g.Name, parks)
			}
			respond(o.Code)
			if g.Image == nil {
				g.RemovePendingMembers()
			}
		}})
	}
}

// proposeOffsetDelete delays an OffsetDelete until its record is committed. codes has an entry for each partition; nil if none is
// refused.
func (m *Machine) proposeOffsetDelete(req event.ReqID, r *image.OffsetDelete, codes []image.Code) {
	m.leader.Delayed++
	respond := func(result event.DeleteOffsetsResult) {
		m.leader.Delayed--
		m.leader.Reply(req, result)
	}
	refuse := func(code image.Code) { respond(event.DeleteOffsetsResult{Code: code}) }
	parks := m.image.Group(r.Group).CountParks()
	m.leader.Propose(r, &kind.Waiter{Failed: refuse, Abandoned: refuse, Committed: func(o image.Outcome) {
		if o.Removed > 0 {
			m.leader.Notice(event.Notice{Kind: event.OffsetsDeleted, Group: r.Group, Count: o.Removed})
			m.noticeDeletedParks(r.Group, parks)
		}
		respond(event.DeleteOffsetsResult{Code: o.Code, Partitions: codes})
	}})
}

// noticeDeletedParks warns if a group has fewer parked keys than before a deletion.
func (m *Machine) noticeDeletedParks(group string, before int) {
	if ended := before - m.image.Group(group).CountParks(); ended > 0 {
		m.leader.Notice(event.Notice{
			Kind: event.ParkEnded, Group: group, Count: ended,
			Reason: "its offset was deleted on request, so auto.offset.reset decides whether its records are delivered",
		})
	}
}
