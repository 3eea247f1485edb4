package observe

import (
	"maps"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/lane"
)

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
	return all
}

// Forecast returns the finding that a challenge is likely to bring, since a present member has begun a partition elsewhere than at its
// commit. It is for operators only: the fetch may have been another reader's, or a seek for once.
func (g *Group) Forecast() []lane.Finding {
	h := g.wholeStray
	if h == nil || g.members[h.member.id] != h.member {
		return nil
	}
	return []lane.Finding{{
		Kind: lane.Withheld, Cause: lane.CauseFirstFetch,
		Text: h.startText() + "; if it does so in the test before the first split, the group stays whole",
	}}
}

// suspects returns the sorted ids of the members that may have a finding. Most groups have none.
func (g *Group) suspects() (ids []string) {
	for id, m := range g.members { // the order is not seen
		if m.oldFetch || !g.unguarded && m.lacksAccess() {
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

// OldFetch reports whether a member's Fetch version is known to be too old for lanes.
func (g *Group) OldFetch(memberID string) bool {
	m := g.members[memberID]
	return m != nil && m.oldFetch
}

// Unseen returns the facts about the present members that are missing. passed says that the group has passed a challenge.
func (g *Group) Unseen(passed bool) (texts []string) {
	if slices.ContainsFunc(g.held, func(h *holding) bool { return !h.judged }) {
		texts = append(texts, "the Fetch version of all members: some have not been seen to fetch")
	}
	if !passed {
		texts = append(texts, "whether the members begin at their committed offsets: the daemon tests that before the first split")
	}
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
