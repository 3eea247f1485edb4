package lanes

import (
	"maps"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// subscriber is a member as far as it decides whether a group needs lanes.
type subscriber struct {
	topics []string // sorted
	client image.Client
	owners int  // its workers; 1 for a plain member
	joins  bool // its assignor is range, which gives it the same partitions of all topics
}

func subscriberOf(mi *image.MemberImage, sm *image.RangeMember) subscriber {
	assignor := layout.ProtocolOf(mi.Protocols, true)
	if p := image.ProfileOf(mi.Protocols); p != nil {
		assignor = p.Assignor
	}
	return subscriber{topics: sm.Topics, client: mi.Client, owners: max(1, len(sm.Workers)), joins: sm.Plain && assignor == kind.AssignorRange}
}

// cohort is the existing topics that have the same subscribers.
type cohort struct {
	topics      []*image.Topic // by name
	subscribers []int
	joins       bool // some subscriber needs the topics co-partitioned
	owners      int  // of all subscribers
	crowded     bool // Kafka would leave an owner without a partition; otherwise only a backlog splits one
}

// cohortsOf groups the subscribed topics, in the order of their first names. complete is false if the image lacks a topic.
func cohortsOf(st *image.State, subscribers []subscriber) (cohorts []*cohort, complete bool) {
	byTopic := make(map[string][]int)
	for i, s := range subscribers {
		for _, name := range s.topics {
			byTopic[name] = append(byTopic[name], i)
		}
	}
	complete = true
	index := make(map[string]*cohort)
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		t := st.Topic(name)
		if !t.Exists() {
			complete = false
			continue
		}
		var key []byte
		for _, i := range byTopic[name] {
			key = strconv.AppendInt(append(key, ' '), int64(i), 36)
		}
		c := index[string(key)]
		if c == nil {
			c = &cohort{subscribers: byTopic[name]}
			index[string(key)], cohorts = c, append(cohorts, c)
		}
		c.topics = append(c.topics, t)
	}
	for _, c := range cohorts {
		for _, i := range c.subscribers {
			c.owners += subscribers[i].owners
			c.joins = c.joins || subscribers[i].joins
		}
		places := 0
		for _, t := range c.topics {
			if c.joins { // the same members get the partitions of one number in all topics
				places = max(places, int(t.Partitions))
			} else {
				places += int(t.Partitions)
			}
		}
		c.crowded = places < c.owners
	}
	return cohorts, complete
}

// needsLanes reports whether a group of these members has to be a range group for the sake of lanes. A member that has been shown lanes
// must not become a classic leader: it would assign them beside their whole partition. complete is as for cohortsOf.
func needsLanes(g *kind.Group, subscribers []subscriber, enabled bool) (needs, complete bool) {
	if !g.Leader.Config.Lanes.Enabled || !enabled && g.Leader.Durable.LaneChanges() == 0 {
		return false, true
	}
	for _, s := range subscribers {
		for _, name := range s.topics {
			if table := g.Leader.Durable.LaneTable(name); table != nil && (table.CountOf(lane.Client(s.client)) > 0 || isSplit(g.Image, table) || table.HasChallenge(g.Name)) {
				return true, true
			}
		}
	}
	if !enabled {
		return false, true
	}
	if g.Leader.Now < g.Loads.UnevenUntil && len(subscribers) > 1 {
		return true, true
	}
	if layout.HasSplit(g.Image) || expectsParks(g) { // the next member may subscribe to that topic
		return true, true
	}
	cohorts, complete := cohortsOf(g.Leader.Durable, subscribers)
	return slices.ContainsFunc(cohorts, func(c *cohort) bool { return c.crowded }), complete
}

// isSplit reports whether a group, which may be nil, has split a partition of a table's topic.
func isSplit(im *image.Group, table *lane.Table) bool {
	return im != nil && im.Ranges != nil && slices.ContainsFunc(im.Ranges.Partitions, func(pi *image.PartitionImage) bool {
		return pi.Lanes != nil && pi.ID == table.ID
	})
}

// Unfit returns why the present members of a group cannot hold lanes; "" if they can.
func Unfit(g *kind.Group) string {
	im := g.Image
	if im == nil || len(im.Members) == 0 || im.IsRange() {
		return ""
	}
	if !im.IsConsumer() && (im.ProtocolType != consumerproto.Type || !consumerproto.IsReplaceable(im.Protocol)) {
		return lane.OwnAssignor(im.Protocol).Text
	}
	for _, s := range plainSubscribers(im) {
		if v := layout.ViewAmong(&g.Leader.Config, s.topics); v != "" {
			return "it reads the view " + v + ", which has no lanes; subscribe to the topic itself, or give the view more partitions"
		}
	}
	return ""
}

func plainSubscribers(im *image.Group) []subscriber {
	out := make([]subscriber, len(im.Members))
	for i := range im.Members {
		sm, _ := layout.PlainMember(&im.Members[i], im.Generation)
		if m := im.Consumer(im.Members[i].MemberID); m != nil {
			sm = layout.PlainConsumer(m)
		}
		out[i] = subscriberOf(&sm.Member, &sm)
	}
	return out
}

// Wanted reports whether a classic or consumer group with lanes switched on has to be converted to a range group. If complete
// is false, the answer may change when the image learns of a topic.
func Wanted(g *kind.Group) (wants, complete bool) {
	return needsLanes(g, plainSubscribers(g.Image), true)
}

// Resumed reports whether the first member of an empty group has to convert it: the group has left a partition split, and whole it would
// start at its lowest lane; or it parks keys.
func Resumed(g *kind.Group, topics []string) bool {
	return !g.Busy && g.Image != nil && len(g.Image.Members) == 0 && g.State == kind.StateEmpty && (layout.HasSplit(g.Image) || expectsParks(g)) &&
		(g.LaneState.Mode(g.Name).Enabled() || g.LaneState.Levels(g.Name) && g.Image.LaneSpread() > 0) && layout.ViewAmong(&g.Leader.Config, topics) == ""
}

// NeededAtJoin reports whether new members make the stored generation of a classic group need lanes. A classic rebalance before the
// split would only cost them a heartbeat interval and a poll.
func NeededAtJoin(g *kind.Group, joins []*event.Join) bool {
	im := g.Image
	if g.Busy || im == nil || im.IsRange() || im.IsConsumer() || !g.LaneState.Mode(g.Name).Enabled() ||
		len(im.Members) == 0 || len(im.Members)+len(joins) > g.Leader.Config.MaxSize || Unfit(g) != "" {
		return false
	}
	subscribers := plainSubscribers(im)
	for _, j := range joins {
		if j.InstanceID != nil || im.MemberIndex(j.MemberID) >= 0 || !slices.Equal(subscribers[0].topics, slices.Sorted(slices.Values(j.Subscription.Topics))) ||
			!slices.ContainsFunc(j.Protocols, func(p image.Protocol) bool { return p.Name == im.Protocol }) {
			return false
		}
		subscribers = append(subscribers, subscribers[0])
	}
	cohorts, _ := cohortsOf(g.Leader.Durable, subscribers)
	return slices.ContainsFunc(cohorts, func(c *cohort) bool { return c.crowded })
}

// NeededByRemaining reports whether a range group of only these plain members must not convert back.
func NeededByRemaining(g *kind.Group, members []*image.RangeMember) bool {
	subscribers := make([]subscriber, len(members))
	for i, sm := range members {
		subscribers[i] = subscriberOf(&sm.Member, sm)
	}
	needs, _ := needsLanes(g, subscribers, g.LaneState.Mode(g.Name).Enabled())
	return needs
}

func subscribersOf(g *kind.Group, members []*Member) []subscriber {
	out := make([]subscriber, len(members))
	for i, mb := range members {
		at := g.Image.MemberIndex(mb.ID)
		out[i] = subscriberOf(&g.Image.Members[at], g.Image.Ranges.MemberAt(at))
		if g.AwaitsOrder(mb.Plain) {
			out[i].topics = nil
		}
	}
	return out
}

// NeededBy reports whether a range group has to stay one for the lanes of its present members.
func NeededBy(g *kind.Group, members []*Member) bool {
	needs, _ := needsLanes(g, subscribersOf(g, members), g.LaneState.Mode(g.Name).Enabled())
	return needs
}

// InUse reports whether a range group needs a [Planner].
func InUse(g *kind.Group, members []*Member) bool {
	return g.LaneState.Mode(g.Name).Enabled() || layout.HasSplit(g.Image) ||
		g.Leader.Durable.LaneChanges() > 0 && slices.ContainsFunc(members, func(mb *Member) bool { return mb.Plain }) && NeededBy(g, members)
}
