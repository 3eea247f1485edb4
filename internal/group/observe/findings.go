package observe

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// stray is a grant whose first fetch has skipped or repeated records.
type stray struct {
	holding
	foundAt time.Duration
}

const resumeFix = "; let the application resume from its commits, or give it a view"

// Findings returns the reasons against lanes, one for each cause, and for each topic that members may not read.
func (g *Group) Findings() (all []lane.Finding) {
	add := func(cause lane.Cause, topic string, restraint lane.Restraint, text string) {
		f := lane.Finding{Kind: lane.Withheld, Cause: cause, Topic: topic, Restraint: restraint, Text: text}
		if !slices.ContainsFunc(all, func(have lane.Finding) bool { return have.Same(&f) }) {
			all = append(all, f)
		}
	}
	for _, id := range g.suspects() {
		m := g.members[id]
		if g.ignoresCommits(m) {
			add(lane.CauseNoOffsetFetch, "", lane.KeepCut,
				m.String()+" consumes, but has never sent OffsetFetch, so it does not begin a lane where the last owner stopped"+resumeFix)
		}
		if m.oldFetch {
			add(lane.CauseFetchVersion, "", lane.KeepWhole, m.String()+" uses Fetch version "+strconv.Itoa(int(m.version))+
				", and lanes need version "+strconv.Itoa(minFetchVersion)+"; configure the client for Kafka 0.11 or later")
		}
		for _, topic := range slices.Sorted(maps.Keys(m.access)) {
			if allowed, _ := g.MayRead(id, topic); !allowed {
				add(lane.CauseACL, topic, 0, m.String()+" may not read topic "+topic+"; such members count for no split and get no lanes; grant them READ on the topic")
			}
		}
	}
	if g.stray != nil && !g.disproves(lane.CauseFirstFetch) {
		add(lane.CauseFirstFetch, "", lane.KeepCut, g.stray.startText()+"; a split or a merge can lose or repeat records of such a member"+resumeFix)
	}
	return all
}

// suspects returns the sorted ids of the members that may have a finding. Most groups have none.
func (g *Group) suspects() (ids []string) {
	for id, m := range g.members { // the order is not seen
		if g.ignoresCommits(m) || m.oldFetch || !g.unguarded && m.lacksAccess() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (m *member) lacksAccess() bool {
	for _, allowed := range m.access { // the order is not seen
		if !allowed {
			return true
		}
	}
	return false
}

func (g *Group) ignoresCommits(m *member) bool { return m.reads && !g.asked[m.client.ID] }

// OldFetch reports whether a member's Fetch version is known to be too old for lanes.
func (g *Group) OldFetch(memberID string) bool {
	m := g.members[memberID]
	return m != nil && m.oldFetch
}

// disproves reports whether the present members are known to be free of a habit, which a former leader may have found.
func (g *Group) disproves(cause lane.Cause) bool {
	var suspect func(*member) bool
	var open func(*holding) bool
	if cause == lane.CauseNoOffsetFetch {
		suspect = g.ignoresCommits
		open = func(h *holding) bool { return !g.asked[h.member.client.ID] }
	} else { // a seek may be rare, so only a new deployment clears it
		suspect = func(m *member) bool { return g.inherited[m.id] || g.stray != nil && m.seenAt <= g.stray.foundAt }
		open = func(h *holding) bool { return !h.judged }
		if !slices.ContainsFunc(g.held, (*holding).showsResumption) {
			return false
		}
	}
	for _, m := range g.members { // the order is not seen
		if suspect(m) {
			return false
		}
	}
	return len(g.held) > 0 && !slices.ContainsFunc(g.held, open)
}

// Unseen returns the facts about the present members that are missing.
func (g *Group) Unseen() (texts []string) {
	add := func(text string, lacks func(*holding) bool) {
		if slices.ContainsFunc(g.held, lacks) {
			texts = append(texts, text)
		}
	}
	add("whether all members ask for their committed offsets: some have not begun a partition since this daemon became the leader",
		func(h *holding) bool { return !g.asked[h.member.client.ID] && !h.member.reads })
	add("the Fetch version of all members: some have not been seen to fetch", func(h *holding) bool { return !h.judged })
	add("whether all members begin at their committed offsets: some partitions had no commit when they were assigned, or their first fetch is not known",
		func(h *holding) bool { return !h.FirstKnown || h.low.Offset < 0 })
	return texts
}

func (m *member) String() string {
	return "the member with client id " + strconv.Quote(m.client.ID) + " on host " + m.client.Host
}

func (h *holding) startText() string {
	name, effect := "partition ", "skips"
	if h.number != h.partition {
		name = "lane "
	}
	if h.First < h.low.Offset {
		effect = "repeats"
	}
	return h.member.String() + " began " + name + strconv.Itoa(int(h.number)) + " of topic " + h.topic + " at offset " + strconv.FormatInt(h.First, 10) +
		", not at the committed offset " + strconv.FormatInt(h.low.Offset, 10) + ", which " + effect + " records"
}
