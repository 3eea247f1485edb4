package observe

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Answer is where the owner of a whole partition has begun it, compared with the offset of a challenge.
type Answer uint8

// The answers. Only the last three are final.
const (
	Unanswered Answer = iota // nobody has fetched the partition under the owner's client id
	Unclear                  // the fetches may be those of other readers, or a daemon has not reported its own
	AtChosen
	AtCommit // no record lies between the first fetch and the committed offset
	Elsewhere
)

// AnswerOf returns the answer of the present owner of a whole partition, and the offset of a final one. chosen is 0 if the owner is told
// the real commit.
func (g *Group) AnswerOf(pi *image.PartitionImage, chosen int64) (Answer, int64) {
	h := g.holdings[part{pi.Topic, pi.Partition, keyrange.Whole()}]
	if h == nil || h.sequence != g.sequence {
		return Unanswered, 0
	}
	if h.answer == Unclear && h.judged && chosen == 0 {
		return AtCommit, h.high // nothing more will show
	}
	return h.answer, h.answerOffset
}

// takeAnswer takes the result of an inspection before the grant is judged. All other uses of the first fetch ask how it relates to the
// offset from OffsetFetch, so they get it as if that had been the real one.
func (h *holding) takeAnswer(found *event.Holding, complete bool) {
	if h.judged {
		return
	}
	switch known := found.FirstKnown && h.timing == timely; {
	case found.FirstKnown && found.Chosen > 0 && found.First == found.Chosen:
		h.answer = AtChosen
	case known && complete && found.Gap == event.GapHarmless:
		h.answer = AtCommit
	case known && complete && found.Gap == event.GapRecords && found.Low == h.low && found.High == h.high+1:
		h.answer = Elsewhere
	case !complete || found.Fetched || found.Own:
		h.answer = Unclear
	default:
		h.answer = Unanswered
	}
	h.answerOffset = found.First
	if beyond := found.First - found.Chosen; found.FirstKnown && found.Chosen > 0 && (beyond == 0 || beyond == 1) {
		found.First = h.high + beyond
	}
}

// noteHolds takes the holds under which a whole partition is granted.
func (h *holding) noteHolds(st *image.State, group string) {
	h.withheld = h.isHeldWhole(st)
	if c := st.LaneTable(h.topic).ChallengeOf(group, h.partition); c != nil && h.slots == keyrange.Whole() {
		h.chosen = c.Offset
	}
}

func (h *holding) isHeldWhole(st *image.State) bool {
	return h.slots == keyrange.Whole() && st.LaneTable(h.topic).HoldsWhole(lane.Client(h.member.client), h.partition, 0)
}

// HasFetched reports whether a member with a client id is known to fetch under that id.
func (g *Group) HasFetched(clientID string) bool {
	for _, m := range g.members { // the order is not seen
		if m.fetches && m.client.ID == clientID {
			return true
		}
	}
	return false
}

// IsConnected reports whether a look since a time has found a connection open that may have fetched for a member. The looks end when
// lanes are switched off, so an older one proves nothing.
func (g *Group) IsConnected(memberID string, since time.Duration) bool {
	return g.foundAt >= since && slices.ContainsFunc(g.held, func(h *holding) bool { return h.member.id == memberID && h.connected })
}

// LastOwner returns the id of the member that was the last to hold a whole partition; "" if it has left, or is not known.
func (g *Group) LastOwner(pi *image.PartitionImage) string {
	if h := g.holdings[part{pi.Topic, pi.Partition, keyrange.Whole()}]; h != nil {
		return h.member.id
	}
	return ""
}

// KeptPosition reports whether the last owner of a whole partition had got it back in a rebalance, and did not ask for its offset again.
func (g *Group) KeptPosition(pi *image.PartitionImage) bool {
	h := g.holdings[part{pi.Topic, pi.Partition, keyrange.Whole()}]
	return h != nil && h.kept && h.timing == timely && !h.told && (h.judged || pi.Frontier.LowWatermark().Offset > h.high)
}

// hurryAfterGrant covers the usual time from a grant to the first fetch.
const hurryAfterGrant = 2 * time.Second

// ExpectsFirstFetch reports whether a recent grant has yet to be judged on which a split depends.
func (g *Group) ExpectsFirstFetch(now time.Duration) bool {
	return now-g.changedAt < hurryAfterGrant && slices.ContainsFunc(g.held, func(h *holding) bool {
		return !h.judged && now-h.GrantedAt < hurryAfterGrant && (h.withheld || h.chosen > 0)
	})
}
