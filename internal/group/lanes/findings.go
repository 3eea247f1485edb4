package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Findings are the one way in which the daemon's knowledge of an application limits its lanes. They have three outcomes:
//
//   - Refuse before a split: a failed challenge (challenge.go), or members or records that are unfit (split_check.go, metadata.go).
//   - Undo a skip that the fence has stopped (skip.go).
//   - Report a stall after a split or a merge (watchdog.go, watchdog_merged.go). The lanes then move or merge, if that repeats nothing.
//
// Each target collects them anew, so a source whose facts have changed must call [Host.Replan].

// find adds a finding to those of the target that is being computed, and logs it unless the last target had it too.
func (wd *Watchdog) find(f lane.Finding) {
	f = wd.effective(f)
	same := func(have lane.Finding) bool { return have.Same(&f) }
	if i := slices.IndexFunc(wd.findings, same); i >= 0 {
		wd.findings[i].Restraint |= f.Restraint
		return
	}
	wd.findings = append(wd.findings, f)
	if !slices.ContainsFunc(wd.former, same) {
		wd.leader.Notice(event.NoticeOf(&f, wd.group.Name, wd.group.Generation))
	}
}

// effective applies --force.
func (wd *Watchdog) effective(f lane.Finding) lane.Finding {
	if wd.lanes.Options(wd.group.Name).Force {
		return f.Forced()
	}
	return f
}

// keep makes a finding stand for as long as the group has members, also under another leader.
func (wd *Watchdog) keep(f lane.Finding) {
	if wd.mode.Enabled() {
		wd.memory.Keep(f, trust.WhileMembers)
		wd.storeMemory()
	}
}

// findKept finds the kept findings again. A member whose lanes went to others gets them back when the last of those has left: without a
// holder they would be merged at any cost.
func (wd *Watchdog) findKept() {
	if !wd.serves() && len(wd.memory.Undos) == 0 {
		wd.memory = trust.Memory{}
		clear(wd.splits)
		clear(wd.merged)
	}
	wd.memory.Drop(func(k *trust.Kept) bool {
		return k.Member != "" && k.Cause == lane.CauseUnfetched && (wd.host.Member(k.Member) == nil || !wd.hasHolder(k.Topic))
	})
	for _, k := range wd.memory.Kept {
		wd.find(k.Finding)
	}
}

// hasHolder reports whether a subscriber of a topic may hold its lanes.
func (wd *Watchdog) hasHolder(topic string) bool {
	return slices.ContainsFunc(wd.host.Members(), func(mb *Member) bool {
		return mb.noLanes == "" && slices.Contains(mb.Topics, topic) && !slices.ContainsFunc(wd.memory.Kept, func(k trust.Kept) bool {
			return k.Member == mb.ID && k.Restraint.Has(lane.NoSplit)
		})
	})
}

func isConnectSink(group string) bool { return !lane.MergesByDefault(group) }

func hasControlGroup(g *kind.Group) bool {
	control, isSink := lane.ControlGroup(g.Name)
	return isSink && g.Leader.Durable.Group(control) != nil
}

// mayElect reports whether a group could be a sink whose control group appears only once a task holds partition 0.
func (g *common) mayElect() bool {
	return isConnectSink(g.group.Name) && !g.lanes.Options(g.group.Name).Force &&
		!slices.ContainsFunc(g.group.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool { return !g.group.Image.Uncommitted(pi) })
}

func electionFinding(group string) lane.Finding {
	control, _ := lane.ControlGroup(group)
	return lane.Election(control)
}

// StoredFindings returns the findings that follow from the image alone, for a group of any kind. It does not apply --force.
func StoredFindings(g *kind.Group) (findings []lane.Finding) {
	if hasControlGroup(g) {
		findings = append(findings, electionFinding(g.Name))
	}
	for _, k := range g.Leader.Durable.LaneTrust(g.Name).Kept {
		if !k.Ended(g.Leader.Wall) && len(findings) < maxNotes {
			findings = append(findings, k.Finding)
		}
	}
	return findings
}

// restrained returns the text of a finding that puts a limit on any of some partitions; "" if none does.
func (wd *Watchdog) restrained(limit lane.Restraint, keys ...layout.Key) string {
	for i := range wd.findings {
		f := &wd.findings[i]
		if f.Member == "" && f.Restraint.Has(limit) && slices.ContainsFunc(keys, func(key layout.Key) bool { return f.Topic == "" || f.Topic == key.Topic }) {
			return f.Text
		}
	}
	return ""
}

// barred returns the text of a finding by which a member holds no lanes of a topic set; "" if there is none.
func (wd *Watchdog) barred(ts *topicSet, mb *Member) string {
	for i := range wd.findings {
		f := &wd.findings[i]
		if f.Member == mb.ID && f.Restraint.Has(lane.NoSplit) && (f.Topic == "" || slices.Contains(ts.laneTopics, f.Topic)) {
			return f.Text
		}
	}
	return ""
}

// mergeDue reports whether a split co-partitioned set is to be merged once that repeats nothing. useful is the planner's own opinion.
func (wd *Watchdog) mergeDue(cp *copartitioned, useful bool) bool {
	if wd.mode != lane.On || wd.restrained(lane.StaySplit, cp.keys...) != "" {
		return false
	}
	return useful || wd.restrained(lane.Merge, cp.keys...) != ""
}

// findRetries adds a finding for each topic whose cut is kept.
func (wd *Watchdog) findRetries() {
	for _, pi := range wd.group.Image.Ranges.Partitions {
		if w := wd.watcher.watchAt(layout.KeyOf(pi)); w != nil && w.retrying {
			wd.find(lane.Finding{
				Kind: lane.Withheld, Cause: causeMetadata, Topic: pi.Topic, Restraint: lane.KeepCut,
				Text: "splits and merges of topic " + pi.Topic + " are postponed: the commit metadata of " + layout.KeyOf(pi).String() +
					" may note finished records behind an unfinished one, and these would come again; this ends when the commits catch up, " +
					"or their metadata stays the same",
			})
		}
	}
}

// endFetchWarnings drops the warnings about missing fetches that have come since.
func (wd *Watchdog) endFetchWarnings() {
	wd.memory.Drop(func(k *trust.Kept) bool {
		if k.Kind != lane.Warning || k.Cause != lane.CauseUnfetched && k.Cause != lane.CauseMergedStall {
			return false
		}
		return !slices.ContainsFunc(wd.group.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool {
			concerned := pi.Lanes != nil
			if k.Cause == lane.CauseMergedStall {
				concerned = pi.Topic == k.Topic && wd.merged[layout.KeyOf(pi)] != nil
			}
			return concerned && wd.watcher.mayLackFetch(pi)
		})
	})
}
