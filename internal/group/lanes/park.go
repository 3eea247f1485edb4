package lanes

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The lane of a parked slot is cut in one step into the part below, the slot, and the part above. The slot's piece bypasses every division.

// expectsParks reports whether a group with lanes has to be a range group whatever its members.
func expectsParks(g *kind.Group) bool {
	return g.Image != nil && g.Image.Ranges != nil &&
		slices.ContainsFunc(g.Image.Ranges.Partitions, needsCut) || g.RunningProbe() != nil
}

// forcesLanes reports whether a partition needs lanes even for a single member.
func (pl *Planner) forcesLanes(key layout.Key) bool {
	return pl.mode.Enabled() && !pl.reorders && (needsCut(pl.partitionOf(key)) || pl.probed[key] != nil)
}

func needsCut(pi *image.PartitionImage) bool {
	return pi.HasParks() || pi.SkippedIn(keyrange.Whole()) != nil
}

// whyNotCut returns why a co-partitioned set cannot get the lanes that it needs; "" if it can. Unlike a split for load, such a cut does not
// wait for facts about the members, which may never live long enough to show them.
func (pl *Planner) whyNotCut(cp *copartitioned) string {
	ts := cp.topicSet
	why := pl.mustMerge(cp, ts.laneHolders())
	if why == orderChanges { // that waits for a park
		why = pl.whyUnserved(cp, ts.laneHolders())
	}
	if why != "" {
		if i := slices.IndexFunc(ts.members, func(mb *Member) bool { return mb.noLanes != "" }); i >= 0 && ts.laneHolders() == 0 {
			why += ": " + ts.members[i].noLanes
		}
		return why
	}
	for _, key := range cp.keys {
		switch w := pl.watcher.watchAt(key); {
		case key.ID == image.TopicID{}:
			return "topic " + key.Topic + " has no topic id; lanes need Kafka 2.8 or later"
		case pl.watcher.refusalAt(key) != nil:
			return pl.watcher.refusalAt(key).Text
		case pl.hasLanes(key):
		case !pl.hasCommit(key) && (w == nil || !w.empty):
			return "the group has not committed an offset of " + key.String()
		case w != nil && w.claim.state == claimDoubted:
			return "the log does not have the committed offset under its leader epoch; if no member can commit again, set the offset " +
				"(coordinatord groups reset-offsets)"
		}
	}
	for _, f := range pl.watchdog.findings {
		if slices.ContainsFunc(cp.keys, func(key layout.Key) bool { return forbidsCut(&f, key.Topic) }) {
			return f.Text
		}
	}
	return ""
}

// forbidsCut leaves out the finding that postpones a split until the commits catch up: beside a stuck key they never do. It also leaves out
// the one about the partitioner, since whoever parks a key has accepted that other keys pass it.
func forbidsCut(f *lane.Finding, topic string) bool {
	return f.Member == "" && f.Restraint.Has(lane.NoSplit) && f.Cause != causeMetadata && f.Cause != lane.CausePartitioner && (f.Topic == "" || f.Topic == topic)
}

// WhyNoLaneFor returns why a slot of a partition, whose frontier may be nil, cannot become a lane, in a group of any kind. pl may be nil.
func WhyNoLaneFor(g *kind.Group, pl *Planner, key layout.Key, pi *image.PartitionImage, slot uint32) string {
	parts := layout.Around(pi.LaneAt(slot), []image.Park{{Slot: slot}})
	if len(parts) == 1 {
		return ""
	}
	limit := int32(lane.MaxNumbers)
	if pl != nil && g.Image.IsRange() {
		cp := pl.copartitions[key]
		if cp == nil { // only workers read it, or nobody does
			return ""
		}
		if why := pl.whyNotCut(&copartitioned{topicSet: cp.topicSet, keys: []layout.Key{key}}); why != "" {
			return key.String() + " cannot be split: " + why
		}
		limit = cp.topicSet.limitOf(key.Topic)
	}
	if why := cmp.Or(FindingAgainstCut(g, key), g.LaneState.Tables.Of(key.Topic).WhyNoLanes()); why != "" {
		return why
	}
	if !g.LaneState.Tables.Of(key.Topic).Numbering(g.Name).FitsPark(key.Partition, parts, limit) {
		return noNumbersText(key.Topic, limit)
	}
	return ""
}

// FindingAgainstCut returns the habit of the members that keeps a partition whole, or "".
func FindingAgainstCut(g *kind.Group, key layout.Key) string {
	for _, f := range slices.Concat(StoredFindings(g), g.Observed.Findings()) {
		if g.LaneState.Options(g.Name).Force {
			f = f.Forced()
		}
		if forbidsCut(&f, key.Topic) {
			return key.String() + " cannot be split: " + f.Text
		}
	}
	return ""
}

func noNumbersText(topic string, limit int32) string {
	if limit < lane.MaxNumbers {
		return "a member's client also produces to topic " + topic + ", and must keep its partition count; give the consumers a client.id of their own"
	}
	return "topic " + topic + " has no partition numbers left for parked keys"
}

// parksOf returns the parked and the skipped slots of any partition of a co-partitioned set within a range, each once, ascending.
func (g *common) parksOf(cp *copartitioned, r keyrange.Range) (parks []image.Park) {
	for _, key := range cp.keys {
		parks = append(parks, g.partitionOf(key).ParksIn(r)...)
		if cp.forced {
			parks = append(parks, g.partitionOf(key).SkippedIn(r)...)
		}
	}
	slices.SortFunc(parks, func(a, b image.Park) int { return cmp.Compare(a.Slot, b.Slot) })
	return slices.CompactFunc(parks, func(a, b image.Park) bool { return a.Slot == b.Slot })
}

// cutOutParks gives each parked slot of a co-partitioned set a piece without an owner, or notes why it cannot.
func (b *budget) cutOutParks(cp *copartitioned) {
	pl := b.pl
	if len(pl.parksOf(cp, keyrange.Whole())) == 0 {
		return
	}
	why := pl.whyNotCut(cp)
	if why != "" && !slices.ContainsFunc(cp.keys, pl.hasLanes) {
		cp.pieces = pl.piecesOf(cp.keys, false)
	}
	var pieces []lane.Piece
	for _, p := range cp.pieces {
		parks := pl.parksOf(cp, p.Range)
		parts := layout.Around(p.Range, parks)
		if len(parts) > 1 && why == "" {
			why = b.cut(cp, parts)
		}
		if len(parts) > 1 && why != "" {
			pl.note("a parked or skipped key of " + cp.keys[0].String() + " is still delivered: " + why)
			parts, parks = []keyrange.Range{p.Range}, nil
		}
		for _, k := range parks {
			if slices.ContainsFunc(cp.keys, func(key layout.Key) bool { return pl.partitionOf(key).IsParked(k.Range()) }) {
				cp.parked = append(cp.parked, k.Slot)
			}
		}
		for _, r := range parts {
			if !cp.isParked(r) {
				pieces = append(pieces, lane.Piece{Range: r, Owner: p.Owner})
			}
		}
	}
	cp.pieces = cp.withParked(pieces)
}

// cut reserves the parts of a piece, or returns why it cannot.
func (b *budget) cut(cp *copartitioned, parts []keyrange.Range) (why string) {
	if b.lanes[cp]+len(parts)-1 > MaxPerPartition(&b.pl.leader.Config) {
		return "the partition has too many lanes (group.keyrange.max.ranges, group.keyrange.max.steps)"
	}
	if topic := b.reserve(cp, parts...); topic != "" {
		return noNumbersText(topic, b.topicSet.limitOf(topic))
	}
	b.lanes[cp] += len(parts) - 1
	return ""
}

func (cp *copartitioned) isForced() bool { return cp.forced }

func (cp *copartitioned) isParked(r keyrange.Range) bool {
	_, found := slices.BinarySearch(cp.parked, r.Lo)
	return found && r.Lo == r.Hi
}

// unparked returns the pieces that are to have owners.
func (cp *copartitioned) unparked() []lane.Piece {
	if cp.parked == nil {
		return cp.pieces
	}
	return slices.DeleteFunc(slices.Clone(cp.pieces), func(p lane.Piece) bool { return cp.isParked(p.Range) })
}

// withParked is the inverse of [copartitioned.unparked].
func (cp *copartitioned) withParked(pieces []lane.Piece) []lane.Piece {
	for _, slot := range cp.parked {
		pieces = append(pieces, lane.Piece{Range: keyrange.Range{Lo: slot, Hi: slot}})
	}
	slices.SortFunc(pieces, func(a, b lane.Piece) int { return cmp.Compare(a.Range.Lo, b.Range.Lo) })
	return pieces
}

// awaitsHolder reports whether a co-partitioned set, which may be nil, has lanes whose members are still being surveyed.
func (cp *copartitioned) awaitsHolder() bool {
	return cp != nil && cp.forced && cp.topicSet.undecided && slices.ContainsFunc(cp.unparked(), func(p lane.Piece) bool { return p.Owner == 0 })
}

// hasSeam reports whether two lanes of some partitions meet, neither of them parked, at a slot that a function accepts.
func (g *common) hasSeam(keys []layout.Key, accept func(slot uint32) bool) bool {
	return slices.ContainsFunc(keys, func(key layout.Key) bool {
		pi := g.partitionOf(key)
		return g.hasLanes(key) && slices.ContainsFunc(pi.Lanes.Starts[1:], func(slot uint32) bool {
			return accept(slot) && len(pi.ParksIn(keyrange.Range{Lo: slot - 1, Hi: slot})) == 0
		})
	})
}

// hasRetried reports whether any of some partitions still has the cut of a slot that is no longer parked.
func (g *common) hasRetried(keys ...layout.Key) bool {
	return g.hasSeam(keys, func(slot uint32) bool { return !lane.StartsHalf(slot) })
}

// isMerged reports whether partitions have no more lanes than their parks need. A co-partitioned set that must merge, if not nil, keeps none.
func (g *common) isMerged(keys []layout.Key, cp *copartitioned) bool {
	if cp != nil && cp.mustMerge != "" {
		return !slices.ContainsFunc(keys, g.hasLanes)
	}
	return !g.hasSeam(keys, func(uint32) bool { return true })
}

// mergesBesideParks reports whether the lanes between the parked slots of a co-partitioned set can get numbers.
func (pl *Planner) mergesBesideParks(cp *copartitioned) bool {
	return !slices.ContainsFunc(cp.keys, func(key layout.Key) bool {
		pi := pl.partitionOf(key)
		return pi.HasParks() &&
			!pl.lanes.Tables.Of(key.Topic).Numbering(pl.group.Name).FitsPark(key.Partition, layout.Around(keyrange.Whole(), pi.Parks), cp.topicSet.limitOf(key.Topic))
	})
}

// parkedSpread returns by how many offsets the lowest parked slot of a partition is behind.
func parkedSpread(pi *image.PartitionImage) (spread int64) {
	high, _ := pi.Frontier.High(keyrange.Whole())
	for _, k := range pi.Parks {
		spread = max(spread, high.Offset-pi.Frontier.At(k.Slot).Offset)
	}
	return spread
}

// ParkedSlots returns the slots of a partition that the target gives to nobody, including those that are parked in a joined partition.
func (pl *Planner) ParkedSlots(pi *image.PartitionImage) []uint32 {
	cp := pl.copartitions[layout.KeyOf(pi)]
	if cp == nil || pi.Lanes == nil && !pl.hasCommit(layout.KeyOf(pi)) { // its first record would call the split off
		return nil
	}
	return cp.parked
}
