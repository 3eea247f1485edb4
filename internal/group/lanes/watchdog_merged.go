package lanes

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A merge returns a number for which the application may still have state from before the split: a stored offset, or a pause. So the
// partition stays watched until its owner has gone on from the offset of the merge.

const (
	// mergedPatience is how long a merged partition may have a backlog and no fetch.
	mergedPatience = 20 * time.Second
	// mergedWatch is how long after its grant a partition that is fetched, or committed, stays watched for a rewind.
	mergedWatch = 30 * time.Second
)

// merged is the leader's state of a [trust.Merge].
type merged struct {
	offset  int64
	at      time.Duration // an earlier lookup has the fetches from before the split
	lower   int64         // the owner's last commit below offset; 0: none
	stalled bool
}

// noteMerged begins to follow a partition that has become whole.
func (wd *Watchdog) noteMerged(key layout.Key) {
	pi := wd.partitionOf(key)
	if pi == nil || wd.group.Image.Uncommitted(pi) || wd.merged[key] != nil {
		return
	}
	offset := pi.Frontier.LowWatermark().Offset
	if granted, ok := wd.group.Observed.OffsetAtGrant(key.Topic, key.Partition); ok { // its owner may have committed since
		offset = min(offset, granted)
	}
	wd.merged[key] = &merged{offset: offset, at: wd.leader.Now}
	wd.memory.Merged(trust.Merge{Topic: key.Topic, ID: key.ID, Partition: key.Partition, Offset: offset})
}

func (wd *Watchdog) followMerges() {
	whole := make(map[layout.Key]bool)
	for key := range wd.splits { // the order is not seen
		if !wd.hasLanes(key) {
			whole[key] = true
		}
	}
	for _, key := range layout.SortedKeys(whole) {
		delete(wd.splits, key)
		wd.noteMerged(key)
	}
	for _, key := range layout.SortedKeys(wd.merged) {
		if !wd.followMerge(key, wd.merged[key]) {
			delete(wd.merged, key)
		}
	}
	wd.memory.DropMerges(func(m trust.Merge) bool { return wd.merged[layout.NewKey(m.Topic, m.ID, m.Partition)] == nil })
}

// followMerge judges the owner's fetches, and reports whether the partition has to stay watched.
func (wd *Watchdog) followMerge(key layout.Key, m *merged) bool {
	pi := wd.partitionOf(key)
	if pi == nil || pi.Lanes != nil || wd.copartitions[key] == nil || wd.host.Log(key).Truncated || wd.group.Image.IsPaused() { // a reset is no rewind
		return false
	}
	owner := wd.host.Owner(pi.SoleOwner(keyrange.Whole()).Worker)
	b, ok := wd.watcher.watchOf(key).backlogs.find(keyrange.Whole())
	if owner == nil || !ok || wd.watcher.isOld(b) || b.askedAt < m.at {
		return true
	}
	r := b.Reading
	if m.stalled && r.Fetched {
		wd.memory.Pardon()
	}
	switch {
	case r.FirstKnown && r.First < m.offset-1: // a client may fetch its last processed record again
		wd.keepRewind(key, m, "fetched from offset "+strconv.FormatInt(r.First, 10))
		return false
	case b.From > m.offset && (r.FirstKnown || wd.leader.Now-r.GrantedAt >= mergedWatch):
		return false
	case r.Fetched:
		return b.Pending || wd.leader.Now-r.GrantedAt < mergedWatch
	case b.Pending && min(r.Idle, b.Age) >= mergedPatience:
		m.stalled = true
		if owner.unexcused(min(r.Idle, b.Age)) < mergedPatience {
			break
		}
		wd.keep(lane.Finding{
			Kind: lane.Warning, Cause: lane.CauseMergedStall, Topic: key.Topic,
			Text: clientText(owner) + " did not fetch " + key.String() + " in " + mergedPatience.String() + " after its merge, despite a backlog from offset " +
				strconv.FormatInt(b.Next.Offset, 10) + "; it may have paused that partition before the split: resume it, or restart the member",
		})
	}
	return true
}

// noteWholeCommit looks for a replay. Its commits rise below the offset of the merge, while a stale one is always the same.
func (wd *Watchdog) noteWholeCommit(mb *Member, key layout.Key, offset int64) {
	m := wd.merged[key]
	if m == nil || offset <= 0 || offset >= m.offset-1 || !wd.host.HoldsWhole(mb, key) {
		return
	}
	if 0 < m.lower && m.lower < offset {
		wd.keepRewind(key, m, "committed offset "+strconv.FormatInt(offset, 10))
	}
	m.lower = offset
}

// keepRewind also stops splits: the numbers of the merged lanes would return, each with a stale offset.
func (wd *Watchdog) keepRewind(key layout.Key, m *merged, evidence string) {
	wd.memory.Keep(lane.Finding{
		Kind: lane.Warning, Cause: lane.CauseRewind, Restraint: lane.KeepCut,
		Text: "the group rewound after a merge: " + key.String() + " was merged at offset " + strconv.FormatInt(m.offset, 10) + ", and its member " + evidence +
			"; it seems to store its own offsets, so nothing is merged or split any more; delete its stored offsets of merged lanes, " +
			"then disable lanes and enable them with --no-merge",
	}, trust.WhileEnabled)
}
