package observe

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// beginPatience is when an owner counts as having begun although that was not seen: the default of max.poll.interval.ms.
const beginPatience = 5 * time.Minute

// Start is the knowledge of where the owner of a whole partition has begun.
type Start struct {
	Member    string
	GrantedAt time.Duration
	Offset    int64 // it has not begun below; -1: not known
	Exact     bool  // it began there
	// Unasked says that it has not asked for its offset since the grant, and so has not applied its reset policy.
	Unasked bool
	// Regained replaces Unasked for a member that had the partition before, and may have kept its position.
	Regained bool
}

// StartOf returns the start of the present owner of a whole partition. id is the topic's present one; zero if it is deleted.
func (g *Group) StartOf(topic string, id image.TopicID, partition int32) Start {
	h := g.holdings[part{topic, partition, keyrange.Whole()}]
	if h == nil || h.sequence != g.sequence {
		return Start{Offset: -1}
	}
	untold := h.timing == timely && !h.told && len(g.renamed) == 0
	s := Start{Member: h.member.id, GrantedAt: h.GrantedAt, Offset: -1, Unasked: untold && !h.kept, Regained: untold && h.kept}
	switch gone := h.id != id && h.id != (image.TopicID{}); {
	case gone && id == (image.TopicID{}):
	case gone: // all records of a recreated topic have come since the grant
		s.Offset, s.Exact = 0, true
	case h.FirstKnown:
		s.Offset, s.Exact = h.First, true
	case h.LowestKnown:
		s.Offset = h.Lowest
	}
	return s
}

// OffsetAtGrant returns the committed offset that a whole partition had when its present owner got it, and false if there is none.
func (g *Group) OffsetAtGrant(topic string, partition int32) (int64, bool) {
	h := g.holdings[part{topic, partition, keyrange.Whole()}]
	if h == nil || h.sequence != g.sequence {
		return 0, false
	}
	return h.low.Offset, h.low.Offset >= 0
}

// LacksStart reports whether an inspection could show the start of a partition that was granted without a commit.
func (g *Group) LacksStart() bool {
	return slices.ContainsFunc(g.held, func(h *holding) bool { return h.low.Offset < 0 && !h.judged })
}

// HasBegun reports whether the owners of a partition have their positions in memory, and have had them for some time.
func (g *Group) HasBegun(topic string, partition int32, steady, now time.Duration) bool {
	if g.behind || now-g.changedAt < steady {
		return false
	}
	begun := func(h *holding) bool { return h.told && (h.Fetched || h.FirstKnown) }
	if h := g.holdings[part{topic, partition, keyrange.Whole()}]; h != nil && h.sequence == g.sequence {
		return begun(h) || now-h.GrantedAt >= beginPatience
	}
	owned, all := false, true
	for _, h := range g.held {
		if h.topic == topic && h.partition == partition {
			owned, all = true, all && begun(h)
		}
	}
	return owned && all || now-g.changedAt >= beginPatience
}

// resumption is the evidence of how the members read a committed offset.
type resumption struct{ at, after bool }

// takeStart takes the facts of an inspection that positions depend on.
func (g *Group) takeStart(h *holding, found *event.Holding) {
	g.takePolicy(h, found)
	if found.Own {
		h.member.unknownLibrary = found.UnknownLibrary
	}
	if found.LowestKnown && h.timing == timely && !h.LowestKnown {
		h.Lowest, h.LowestKnown = found.Lowest, true
	}
	if h.FirstKnown && h.low.Offset >= 0 {
		g.resumes.at = g.resumes.at || h.First == h.low.Offset
		g.resumes.after = g.resumes.after || h.First == h.high+1
	}
}

// MayResumeAfter reports whether some member may begin one offset after the committed one.
func (g *Group) MayResumeAfter() bool {
	return !g.resumes.at && (g.resumes.after || slices.ContainsFunc(g.held, func(h *holding) bool { return h.member.unknownLibrary }))
}

// BeginsAtStart reports whether the members begin a topic at the log start if they get no offset. known is false if none has shown it.
func (g *Group) BeginsAtStart(topic string) (atStart, known bool) {
	atStart, known = g.fromStart[topic]
	return atStart, known
}

// addPolicy takes one entry of a present member's fromStart.
func (g *Group) addPolicy(topic string, fromStart bool) {
	if g.fromStart == nil {
		g.fromStart = make(map[string]bool)
	}
	others, shown := g.fromStart[topic]
	g.fromStart[topic] = fromStart && (others || !shown)
}

// takePolicy notes how a member has begun without an offset. One that has kept its partition may have kept its position too.
func (g *Group) takePolicy(h *holding, found *event.Holding) {
	m := h.member
	if h.judged || h.kept || !h.told || h.high >= 0 || !h.FirstKnown || !found.FirstKnown {
		return
	}
	if m.fromStart == nil {
		m.fromStart = make(map[string]bool)
	}
	before, shown := m.fromStart[h.topic]
	m.fromStart[h.topic] = found.FromStart && (before || !shown)
	if g.members[m.id] == m {
		g.addPolicy(h.topic, m.fromStart[h.topic])
	}
}
