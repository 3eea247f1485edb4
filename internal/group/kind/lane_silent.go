package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// A daemon that is cut off trusts its lane tables for a few more seconds, and only then withholds the numbers that may have become lanes
// ([lane.Doubt]). If a topic got a lane in that time and grew over its number, that daemon would serve the new partition to the lane's member.
// So a number that not all daemons have confirmed is granted only when that time is over.

// silence is the wait for the daemons that have not confirmed the newest numbers of a topic.
type silence struct {
	until time.Duration
	safe  *lane.Table // its numbers need not wait; nil: this leader knows no such table
}

// noteSilence takes the result of a survey, before its table becomes [TopicLanes.AppliedByAll].
func (t *TopicLanes) noteSilence(s *event.Survey) {
	now, before, after := t.tables.leader.Now, t.AppliedByAll, t.surveyed
	switch {
	case s.Unconfirmed == nil:
		t.silence = silence{}
	case after == nil, before != nil && before.First == after.First && len(before.Numbered) == len(after.Numbered): // no number is new
	default:
		if now >= t.silence.until {
			t.silence.safe = before
		}
		// A daemon that this leader has never heard from may have followed the former one until the election, which was at the time 0.
		t.silence.until = max(t.silence.until, now-min(s.Unconfirmed.SilentFor, now)+s.Unconfirmed.TrustsFor)
	}
}

// AwaitsSilentDaemon reports whether a lane's number must not be granted yet. inCut says that the group has split its partition into that
// lane, so that a former leader has waited for it.
func (t *TopicLanes) AwaitsSilentDaemon(number int32, inCut bool) bool {
	if t.tables.leader.Now >= t.silence.until {
		return false
	}
	if t.silence.safe == nil {
		return !inCut
	}
	_, safe := t.silence.safe.Lane(number)
	return !safe
}
