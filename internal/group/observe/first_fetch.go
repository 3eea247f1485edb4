package observe

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member that begins beyond the committed offset may have stored that progress elsewhere. Only in a new lane, which no member has
// fetched yet, it has certainly skipped records.

// firstFetches is the knowledge of where members begin new lanes and whole partitions.
type firstFetches struct {
	begun map[part]bool // the lanes of the present cuts that are not new
	// ended has the grants of new lanes that were given up before they were judged. Their commits may have passed records.
	ended      []*holding
	skips      []*holding
	wholeStray *holding         // the latest whole partition that was not
	stray      string           // the evidence of the latest lane that was not begun at its committed offset
	after      *bool            // whether the latest member that began as expected did so after the committed offset; nil: none has
	wholeSkip  *PartitionOffset // the latest

	anew bool // see [Group.BeginAnew]
}

// BeginAnew says whether all lanes count as new to the first members of a group. On the way back to whole partitions they do: those members
// may run a release that was never meant for lanes.
func (g *Group) BeginAnew(anew bool) { g.anew = anew }

// AwaitsVerdict reports whether a new lane was granted lately, and its first fetch has yet to be judged.
func (g *Group) AwaitsVerdict(now time.Duration) bool {
	return slices.ContainsFunc(g.held, func(h *holding) bool { return !h.judged && g.isNewLane(h) && now-h.GrantedAt < verdictTime })
}

// verdictTime covers the time from a grant to the judgement of its first fetch.
const verdictTime = 10 * time.Second

// PartitionOffset is an offset of a partition.
type PartitionOffset struct {
	Topic     string
	Partition int32
	Offset    int64
}

func (g *Group) isNewLane(h *holding) bool {
	return h.slots != keyrange.Whole() && !g.begun[h.part] && h.timing == timely && h.low.Offset >= 0
}

// followLanes takes the cuts of an image, and the grants of the one before. With unseen, the lanes may have had owners before.
func (g *Group) followLanes(im *image.Group, before []*holding, unseen bool) {
	for _, h := range before {
		if h.sequence != im.Sequence && !h.judged && g.isNewLane(h) {
			g.ended = append(g.ended, h)
		}
	}
	cut := make(map[part]bool, len(g.begun))
	for i := 0; im.Ranges != nil && i < len(im.Ranges.Partitions); i++ {
		pi := im.Ranges.Partitions[i]
		for r := range pi.Cut() {
			if p := (part{pi.Topic, pi.Partition, r}); pi.Lanes != nil && (unseen && (!g.anew || !pi.FreeIn(r) && !g.isTimely(p)) || g.begun[p]) {
				cut[p] = true
			}
		}
	}
	g.begun = cut
}

func (g *Group) isTimely(p part) bool { return g.holdings[p] != nil && g.holdings[p].timing == timely }

// grantOf returns the grant that a result is about, or nil.
func (g *Group) grantOf(found *event.Holding) *holding {
	p := part{found.Topic, found.Partition, found.Range}
	if h := g.holdings[p]; h != nil && h.GrantedAt == found.GrantedAt && h.sequence == g.sequence && !found.Ended {
		return h
	}
	if i := slices.IndexFunc(g.ended, func(h *holding) bool { return h.part == p && h.GrantedAt == found.GrantedAt }); i >= 0 {
		return g.ended[i]
	}
	return nil
}

// closeEnded forgets a grant that was given up, once a result leaves nothing more to learn.
func (g *Group) closeEnded(h *holding, found *event.Holding, now time.Duration) {
	if !found.Ended || found.Gap == event.GapUnknown && now-h.GrantedAt < attentionSpan {
		return
	}
	if h.Fetched && !h.judged {
		g.begun[h.part] = true
	}
	g.ended = slices.DeleteFunc(g.ended, func(e *holding) bool { return e == h })
}

// noteFirstFetch takes a grant that has just been judged. passes says that records lie between its first fetch and its committed offset.
func (g *Group) noteFirstFetch(h *holding, passes bool) {
	if beyond := h.First - h.high; h.showsResumption() && (!h.kept || h.chosen > 0 && h.told) && (beyond == 1 || h.First == h.low.Offset) {
		g.after = new(beyond == 1)
	}
	h.skipped = passes && h.First > h.low.Offset
	switch {
	case h.skipped && g.isNewLane(h):
		g.skips = append(g.skips, h)
		g.stray = h.startText()
		return
	case h.slots != keyrange.Whole():
		g.begun[h.part] = true
	case h.skipped && (!h.kept || h.told): // else it may have gone on with records that it had fetched before
		g.wholeSkip = &PartitionOffset{h.topic, h.partition, h.First}
	}
	switch {
	case !passes || h.skipped && h.kept:
	case h.slots != keyrange.Whole():
		g.stray = h.startText()
	case h.chosen == 0:
		g.wholeStray = h
	}
}

func (h *holding) showsResumption() bool { return h.judged && h.FirstKnown && h.low.Offset >= 0 }

// TakeSkips describes a skip in a new lane that was found since the last call; "" if there is none. from has the committed offsets at which
// such lanes were granted, and those of the other recent grants of lanes that have skipped, or are not judged yet.
func (g *Group) TakeSkips() (evidence string, from []PartitionOffset) {
	if len(g.skips) == 0 {
		return "", nil
	}
	suspects := slices.DeleteFunc(slices.Concat(g.ended, g.held), func(h *holding) bool {
		return h.judged && !h.skipped || h.slots == keyrange.Whole() || h.low.Offset < 0 || g.foundAt-h.GrantedAt > attentionSpan
	})
	for _, h := range slices.Concat(g.skips, suspects) {
		from = append(from, PartitionOffset{h.topic, h.partition, h.low.Offset})
	}
	evidence = g.skips[0].startText()
	g.skips = nil
	return evidence, from
}

// TakeWholeSkip returns the first fetch of a whole partition that has passed records, if one was found since the last call; else nil.
func (g *Group) TakeWholeSkip() *PartitionOffset {
	s := g.wholeSkip
	g.wholeSkip = nil
	return s
}

// Settled reports whether the first fetch of the present grant of a lane or a whole partition has been judged, or cannot be.
func (g *Group) Settled(pi *image.PartitionImage, slots keyrange.Range) bool {
	h := g.holdings[part{pi.Topic, pi.Partition, slots}]
	if h == nil || h.sequence != g.sequence {
		return false
	}
	return h.judged || h.doubtful && g.foundAt-h.GrantedAt >= FetchPatience
}

// TakeStray describes a lane that was not begun at its committed offset, if one was found since the last call; else it returns "".
func (g *Group) TakeStray() (evidence string) {
	evidence, g.stray = g.stray, ""
	return evidence
}

// ResumesAfter reports whether the latest member that began as expected did so one offset after the committed one, and whether any has.
func (g *Group) ResumesAfter() (after, known bool) { return g.after != nil && *g.after, g.after != nil }
