package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Before a split, the log may contradict the leader epoch of the last commit. Either the epoch is stale, or the log was truncated while
// the daemon did not watch it, and only the client can tell. So the partition is handed out whole once more. Its owner validates the offset
// or does not, as on Kafka, and its next commit is of the present log either way.

// validationTime is how long an owner gets to validate an offset that no record follows. If it keeps the offset, it has nothing to commit.
const validationTime = 5 * time.Second

// claim is the state of the committed offset of a partition that is to be split.
type claim struct {
	state    claimState
	position keyrange.Position // the commit; in claimValidated, the log end at that time
	idleFrom time.Duration     // in claimDoubted: since when the partition has had an owner and no backlog
}

type claimState uint8

const (
	claimUnknown   claimState = iota
	claimHolds                // the log has the position
	claimDoubted              // it does not; entered only without an owner, so that each later owner has fetched the offset anew
	claimValidated            // an owner has begun to read under the position's leader epoch, so older epochs in its commits are stale
)

// takeClaim takes the verdict on the committed offset of a whole partition.
func (ws *Watcher) takeClaim(pi *image.PartitionImage, w *watch, b *event.Backlog) (news bool) {
	c, before := &w.claim, w.claim.state
	low := pi.Frontier.LowWatermark()
	switch {
	case b.Claim == nil || b.Split:
		*c = claim{}
	case c.state == claimDoubted:
		if pi.Owners.Len() == 0 || low.Offset > b.End.Offset || !w.backlogs.of(keyrange.Whole()).atEnd {
			c.idleFrom = ws.leader.Now
		}
		if low != c.position || ws.leader.Now >= c.idleFrom+validationTime+2*ws.lookupTime(layout.KeyOf(pi)) {
			*c = claim{state: claimValidated, position: b.End}
		}
	case b.Claim.Offset != low.Offset: // a commit has come since
	case b.Claim.LeaderEpoch < low.LeaderEpoch && low.LeaderEpoch <= b.End.LeaderEpoch: // the question did not know of an election
	case low.Offset <= b.End.Offset && c.validatedIn(b.End.LeaderEpoch):
	case !b.Claim.Truncated && low.Offset <= b.End.Offset:
		*c = claim{state: claimHolds, position: low}
	case pi.Owners.Len() == 0:
		*c = claim{state: claimDoubted, position: low, idleFrom: ws.leader.Now}
	default:
		*c = claim{}
	}
	if (before == claimDoubted) != (c.state == claimDoubted) {
		ws.host.Replan()
	}
	return c.state != before
}

func (c *claim) validatedIn(epoch int32) bool {
	return c.state == claimValidated && c.position.LeaderEpoch == epoch
}

// awaitsClaims is awaitsClaim for all partitions of a co-partitioned set: if one has to stay whole, the joined ones stay with it.
func (ws *Watcher) awaitsClaims(key layout.Key, pi *image.PartitionImage) bool {
	return pi.Lanes == nil && slices.ContainsFunc(ws.copartitions[key].keys, ws.awaitsClaim)
}

// awaitsClaim reports whether the split of a released partition waits for a lookup, and asks for it. The verified log must include the
// last commit, or nothing would show that a truncation has removed the records before it.
func (ws *Watcher) awaitsClaim(key layout.Key) bool {
	pi := ws.partitionOf(key)
	if pi == nil || pi.Lanes != nil || pi.Owners.Len() > 0 {
		return false
	}
	l, c := ws.host.Log(key), &ws.watchOf(key).claim
	low := pi.Frontier.LowWatermark()
	if ws.group.Image.Uncommitted(pi) {
		return !ws.watchOf(key).empty
	}
	holds := low.LeaderEpoch < 0 || low.LeaderEpoch >= l.Epoch || c.validatedIn(l.Epoch) || c.state == claimHolds && c.position == low
	if holds && low.Offset <= l.End {
		return false
	}
	ws.host.WantLookup(key)
	return true
}
