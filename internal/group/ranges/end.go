package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// endsRangeGroup reports whether no range member is left after the record, and the plain members, if any, can continue as a classic
// group: one of them will assign, with a protocol that all of them support.
func (c *composer) endsRangeGroup(withJoins bool) bool {
	if len(c.r.Removed) == 0 && len(c.r.Members) == 0 {
		return false
	}
	if withJoins && slices.ContainsFunc(c.g.joins, func(in *joining) bool { return in.Range != nil && !c.removed[in.id] }) {
		return false
	}
	members := c.members()
	if slices.ContainsFunc(members, func(sm *image.RangeMember) bool { return !sm.Plain || image.ProfileOf(sm.Member.Protocols) != nil }) {
		return false
	}
	return len(members) == 0 || commonProtocol(members) != "" && !lanes.NeededByRemaining(c.g.Group, members)
}

// members lists the members after the record.
func (c *composer) members() []*image.RangeMember {
	put := make(map[string]*image.RangeMember, len(c.r.Members))
	for i := range c.r.Members {
		sm := &c.r.Members[i]
		put[sm.Member.MemberID] = sm
		if sm.Replaces != "" {
			put[sm.Replaces] = sm
		}
	}
	var out []*image.RangeMember
	for i := range c.im.Members {
		id := c.im.Members[i].MemberID
		switch sm := put[id]; {
		case c.removed[id]:
		case sm != nil:
			out = append(out, sm)
		default:
			sm := *c.im.Ranges.MemberAt(i)
			sm.Member = c.im.Members[i]
			out = append(out, &sm)
		}
	}
	for i := range c.r.Members {
		if sm := &c.r.Members[i]; c.im.MemberIndex(sm.Member.MemberID) < 0 && sm.Replaces == "" {
			out = append(out, sm)
		}
	}
	return out
}

// composeEnd makes the record end the range group. The remaining plain members are told to rebalance, and keep their partitions until
// then.
func (c *composer) composeEnd() {
	c.r.End = true
	members := c.members()
	if len(members) == 0 {
		return
	}
	c.r.Protocol = commonProtocol(members)
	c.r.Leader = members[0].Member.MemberID
	for _, sm := range members {
		var held image.Grants
		for _, pi := range c.im.Ranges.Partitions {
			if _, whole := pi.WholeOf(sm); !whole || pi.Lanes != nil || layout.Outdated(c.g.Group, pi) {
				continue
			}
			held = append(held, image.Grant{Topic: pi.Topic, Partition: pi.Partition})
		}
		c.r.Assignments = append(c.r.Assignments, image.Assignment{MemberID: sm.Member.MemberID, Bytes: consumerproto.EncodeAssignment(held.Sets())})
	}
}

// commonProtocol is the protocol that these members would choose in a classic group; "" if they have none in common.
func commonProtocol(members []*image.RangeMember) string {
	offered := make(kind.Offers)
	for _, sm := range members {
		offered.Count(sm.Member.Protocols, 1)
	}
	return offered.Vote(len(members), func(i int) []image.Protocol { return members[i].Member.Protocols })
}
