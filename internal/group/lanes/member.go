package lanes

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Member is a member of a range group, with the knowledge that only this package changes.
type Member struct {
	layout.Assignee
	sees         map[image.TopicID]int32 // of a classic plain member: the lane numbers below this count are in its Metadata
	reminder     reminder
	turns        turns
	offer        offer
	sinceBusy    *progress.Clock // see [Member.unexcused]; nil: it has never been busy
	neglect      progress.Clock  // runs while it leaves a lane with a backlog unfetched, under any lease
	neglects     bool            // it did so at the last step
	noLanes      string          // why a plain member gets no lanes
	fetchedLanes bool            // this leader has seen it fetch a lane
	nearedHoldAt time.Duration   // when one of its lanes last advanced towards the hold of a [levelling]
}

// partitionRange is a lane or a whole partition.
type partitionRange struct {
	key   layout.Key
	slots keyrange.Range
}

// WhyNoLanes returns why a plain member gets no lanes; "" if it may.
func (mb *Member) WhyNoLanes() string { return mb.noLanes }

// IsDue reports whether the member has a reason to rejoin.
func (mb *Member) IsDue() bool {
	return mb.MustRevoke || mb.CanAcquire || mb.HasReturning || mb.Owes || mb.reminder.due
}

// MissesLanes reports whether the member has to rejoin, because it has not found its lanes in Metadata.
func (mb *Member) MissesLanes() bool { return mb.reminder.due }

// AwaitsLanesInMetadata reports whether a demand to rejoin has to wait for the daemons to show the member its lanes.
func (mb *Member) AwaitsLanesInMetadata(now time.Duration) bool { return now < mb.reminder.notBefore }

// ToldToRejoin notes a demand to rejoin, for any reason.
func (mb *Member) ToldToRejoin(now time.Duration) { mb.reminder.due, mb.reminder.at = false, now }

// ForgetMetadata notes that another client has replaced the member.
func (mb *Member) ForgetMetadata() { mb.sees = nil }

// AssumeRefreshed spares a rejoin to a member that already holds lanes when this leader first meets it. Its client's count may have risen
// since its last refresh, so only the numbers that it holds are evidence.
func (mb *Member) AssumeRefreshed(g *kind.Group, sm *image.RangeMember) {
	if !sm.Plain || len(sm.Workers) == 0 || g.Leader.Durable.LaneChanges() == 0 {
		return
	}
	for _, pi := range g.Image.SplitPartitions() {
		for held := range pi.Owners.HeldBy(sm.Workers[0].Number) {
			for r := range pi.Cut() {
				if !held.Covers(r) {
					continue
				}
				if number, ok := NumberOf(g, layout.KeyOf(pi), r); ok {
					mb.see(pi.ID, min(number+1, g.Leader.Durable.LaneTable(pi.Topic).CountOf(lane.Client(mb.Client))))
				}
			}
		}
	}
}

func (mb *Member) see(id image.TopicID, count int32) {
	if count > mb.sees[id] {
		if mb.sees == nil {
			mb.sees = make(map[image.TopicID]int32)
		}
		mb.sees[id] = count
	}
}

// staleUntil returns the time until which a member's cached Metadata may lack a number that all daemons show it; 0 if that has passed.
func (mb *Member) staleUntil(t *kind.TopicLanes, number int32) time.Duration {
	if number < mb.sees[t.AppliedByAll.ID] {
		return 0
	}
	count, until := t.Usable(lane.Client(mb.Client), mb.AddedAt)
	if number < count {
		return 0
	}
	return until
}

func clientText(mb *Member) string {
	return "client id " + strconv.Quote(mb.Client.ID) + " on host " + mb.Client.Host
}
