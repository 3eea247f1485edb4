package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// endSoon estimates the log end offset half a second from now. No member may have passed a hold when it reaches the daemons.
func (w *watch) endSoon(now time.Duration) int64 {
	first, last := w.ends[max(0, len(w.ends)-4)], w.ends[len(w.ends)-1]
	span, ahead := (last.at - first.at).Milliseconds(), (now - last.at + time.Second/2).Milliseconds()
	if span <= 0 {
		return last.end
	}
	return last.end + ((last.end-first.end)*ahead+span-1)/span
}

// raiseHoldsToLogEnd raises the holds to a log end from after they took effect, which no member can have passed. A burst can outrun the estimate
// of [watch.endSoon]. The wait begins anew, so only a repeated attempt pays for that.
func (mg *merger) raiseHoldsToLogEnd(m *merge) {
	keys := layout.SortedKeys(m.holds)
	if slices.ContainsFunc(keys, func(key layout.Key) bool {
		return mg.watcher.watchOf(key).backlogs.of(mg.partitionOf(key).LaneAt(0)).askedAt <= m.heldAt
	}) {
		return
	}
	m.phase = holding
	for _, key := range keys {
		if end := mg.host.Log(key).End; end > m.holds[key] {
			m.holds[key] = end
			m.holdUntil += (mg.leader.Now - m.since).Milliseconds()
			m.since, m.heldAt = mg.leader.Now, 0
		}
	}
}

// heldLongEnough reports whether the members have had the time to process all records below the holds.
func (mg *merger) heldLongEnough(m *merge) bool {
	reached := true
	for _, key := range layout.SortedKeys(m.holds) {
		spread := mg.lanes.Tables.Of(key.Topic).AppliedByAll
		if spread == nil || !slices.ContainsFunc(spread.Holds, func(h lane.Hold) bool {
			return h.Group == mg.group.Name && h.Partition == key.Partition && h.Until == m.holdUntil
		}) {
			return false
		}
		reached = reached && mg.host.Log(key).End >= m.holds[key]
	}
	if m.heldAt == 0 {
		m.heldAt = mg.leader.Now
	}
	return reached && mg.leader.Now >= m.heldAt+holdLeast+m.slack/2 || mg.leader.Now >= m.heldAt+holdMost+m.slack/2
}

// mayRevoke reports whether a revocation would repeat nothing, as far as is known. Members that do not commit then must have committed all
// records below the holds, or each attempt would cost them a commit interval.
func (mg *merger) mayRevoke(m *merge) bool {
	if !mg.revocationRepeats {
		return true
	}
	for _, key := range layout.SortedKeys(m.holds) {
		for r := range layout.UnparkedCut(mg.partitionOf(key)) {
			if b := mg.watcher.watchOf(key).backlogs.of(r); !b.atEnd && b.Next.Offset < m.holds[key] {
				return false
			}
		}
	}
	return true
}

// withdrawn reports whether all lanes of a partition must be released, and none granted.
func (mg *merger) withdrawn(key layout.Key) bool {
	m := mg.merges[key]
	return m != nil && m.revokes() || mg.lanes.Tables.Of(key.Topic).MustRelease(mg.group.Name)
}
