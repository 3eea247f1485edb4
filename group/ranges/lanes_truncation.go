package ranges

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Lanes have no leader epoch, so their members cannot detect a truncation, and a log that has regrown hides it from findTruncation. At each
// new leader epoch the coordinator asks where the former ones have ended. Only evidence that something beyond that offset was served counts:
// lowering the frontier after a clean election would repeat records.

const (
	// maxEpochChecks bounds the epochs that are checked after the verified one. Nobody reads a partition through more, unwatched.
	maxEpochChecks = 16
	// cacheLag is how long a daemon may serve a log after its leader has changed.
	cacheLag = 2 * time.Second
)

// epochCheck is the progress from a partition's verified leader epoch to the present one.
type epochCheck struct {
	seen      keyrange.Position // the highest log end offset that was seen in the verified epoch
	from      int32             // the verified epoch when the check began, plus one; 0: there is no check
	epoch     int32             // the next one to check
	checking  bool              // a lookup is in flight
	retryAt   time.Duration
	truncated bool
	end       int64 // if truncated: the offset at which the log has diverged
}

// logVerified reports whether the frontier of a partition describes the present log, so that its lanes may be granted and advanced.
func (g *Group) logVerified(key partKey, pi *image.PartitionImage) bool {
	l, w := g.logs[key], g.lanes.watches[key]
	return l != nil && w != nil && len(w.ends) > 0 && g.Now >= w.validFrom && (pi.Lanes == nil || l.epoch <= pi.Lanes.Verified.LeaderEpoch)
}

// verifiedAtSplit returns the first [image.LaneImage.Verified] of a partition. An offset that was committed in an earlier epoch is checked
// like any other: its member may not have validated it yet.
func (g *Group) verifiedAtSplit(key partKey, pi *image.PartitionImage) keyrange.Position {
	l := g.logs[key]
	if low := pi.Frontier.LowWatermark(); low.LeaderEpoch >= 0 && (low.LeaderEpoch < l.epoch || low.Offset > l.end) {
		return low
	}
	return keyrange.Position{Offset: l.end, LeaderEpoch: l.epoch}
}

// awaitsLogEnd reports whether the split of a released partition waits for a newer log end offset, and asks for it. Its last commit has no
// leader epoch and lies beyond the known end, so nothing would show that a truncation has removed the records in between.
func (g *Group) awaitsLogEnd(key partKey, pi *image.PartitionImage) bool {
	w, low := g.lanes.watches[key], pi.Frontier.LowWatermark()
	if pi.Lanes != nil || pi.Owners.Len() > 0 || low.LeaderEpoch >= 0 || low.Offset <= g.logs[key].end {
		return false
	}
	if w.endAskedFor != low.Offset {
		w.endAskedFor, w.endAwaited = low.Offset, true
		g.listOffset(key, event.AskLatest)
	}
	return w.endAwaited
}

// verifyLog takes the check of a split partition's leader epochs a step further.
func (g *Group) verifyLog(key partKey, pi *image.PartitionImage, w *watch) {
	l, verified := g.logs[key], pi.Lanes.Verified
	if l == nil || len(w.ends) == 0 || l.epoch < verified.LeaderEpoch {
		return
	}
	verify := changeOf(image.ChangeVerify, key, keyrange.Whole(), 0, 0)
	verify.Position = keyrange.Position{Offset: l.end, LeaderEpoch: l.epoch}
	if l.epoch == verified.LeaderEpoch {
		if w.truncated {
			w.validFrom = g.Now + cacheLag
		}
		w.epochCheck = epochCheck{seen: verify.Position}
		if high, _ := pi.Frontier.High(keyrange.Whole()); verified.Offset < min(high.Offset, l.end) {
			g.dueChanges = append(g.dueChanges, verify) // the evidence for another Raft leader, or for the time after the last member
		}
		return
	}
	if w.from != verified.LeaderEpoch+1 {
		w.epochCheck = epochCheck{seen: w.seen, from: verified.LeaderEpoch + 1, epoch: verified.LeaderEpoch}
	}
	if w.epoch < l.epoch && verified.LeaderEpoch >= 0 {
		if g.Now >= w.retryAt {
			w.checking, w.retryAt = true, g.Now+lookupTimeout
			g.Effects.Lanes.EpochEnds = append(g.Effects.Lanes.EpochEnds, event.EpochEnd{
				GroupPartition: event.GroupPartition{Group: g.Name, Topic: key.topic, ID: key.id, Partition: key.partition}, Epoch: w.epoch,
			})
		}
		return
	}
	if w.truncated {
		g.lowerLanes(key, pi, w.end)
	}
	g.dueChanges = append(g.dueChanges, verify)
}

// lowerLanes lowers the frontier and revokes all lanes. The drain's offset makes the image drop their commits above it.
func (g *Group) lowerLanes(key partKey, pi *image.PartitionImage, end int64) {
	lower := changeOf(image.ChangeLower, key, keyrange.Whole(), 0, 0)
	lower.Position = keyrange.Position{Offset: end, LeaderEpoch: keyrange.NoLeaderEpoch}
	g.dueChanges = append(g.dueChanges, lower)
	for r := range pi.Cut() {
		if w := pi.SoleOwner(r).Worker; g.Image.Ranges.IsPlain(w) {
			drain := changeOf(image.ChangeDrain, key, r, w, 0)
			if drain.Until = end; pi.DrainAt(r.Lo) != nil && pi.DrainAt(r.Lo).Until >= 0 {
				drain.Until = min(end, pi.DrainAt(r.Lo).Until)
			}
			g.revokeByForce(drain)
		}
	}
}

// EpochEndFound takes the result of a [event.EpochEnd].
func (g *Group) EpochEndFound(e *event.EpochEnd) {
	key := partKey{e.Topic, e.ID, e.Partition}
	if g.lanes == nil || !g.hasLanes(key) {
		return
	}
	w, pi := g.lanes.watches[key], g.partitionOf(key)
	if w == nil || !w.checking || w.epoch != e.Epoch {
		return
	}
	if w.checking, w.retryAt = false, 0; e.Code != image.None {
		w.retryAt = g.Now + laneInterval
		return
	}
	reached := e.Served
	note := func(_ keyrange.Range, p keyrange.Position) {
		if p.LeaderEpoch == e.Epoch {
			reached = max(reached, p.Offset)
		}
	}
	note(keyrange.Whole(), w.seen)
	note(keyrange.Whole(), pi.Lanes.Verified)
	for r, p := range pi.Frontier.All() {
		note(r, p)
	}
	g.eachStaged(key, note)
	if e.End >= 0 && reached > e.End && !w.truncated {
		w.truncated, w.end = true, e.End
		w.backlogs, w.validFrom = nil, g.Now+cacheLag
		clear(w.advanced)
		g.Notice(event.Notice{
			Kind: event.LogTruncated, Group: g.Name, Generation: g.Generation,
			Reason: partText(key) + ": the log was truncated to " + strconv.FormatInt(e.End, 10) + " after leader epoch " +
				strconv.Itoa(int(e.Epoch)) + "; its lanes are revoked, and start again from there",
		})
	}
	if w.truncated && e.End >= 0 {
		w.end = min(w.end, e.End)
	}
	w.epoch = max(w.epoch+1, g.logs[key].epoch-maxEpochChecks)
	g.version++
	g.Proceed()
}
