package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// The rules of challenges and findings. To the oracle, a challenge is any offset from OffsetFetch that lies below the stored one. A member
// that believes it must get no record there and no reset, and its commit must not be stored. A group whose members follow their commits
// gets no finding.

// challengeView is what the oracle keeps of a partition for that.
type challengeView struct {
	lately   []pastOffset // the stored offsets of the last seconds, the present one last
	believed []int64      // the offsets that members have committed only because they were told them
}

type pastOffset struct {
	offset int64
	until  time.Duration // 0: it is still stored
}

// followOffset takes the stored offset of a partition, after a record.
func (l *laneWorld) followOffset(p *partition, rec image.Record) {
	v, w := &p.view.challengeView, l.w
	offset, ok := w.oracle.offset(p)
	if !ok {
		offset = -1
	}
	if n := len(v.lately); n > 0 {
		last := &v.lately[n-1]
		if last.offset == offset {
			return
		}
		if offset < last.offset && slices.Contains(v.believed, offset) && !slices.Contains(p.view.resets, offset) {
			w.fail("challenge stored: the offset of %s goes from %d to %d, which a member was only told, by %s", p, last.offset, offset, recordText(rec))
		}
		last.until = w.now
	}
	v.lately = slices.DeleteFunc(v.lately, func(o pastOffset) bool { return o.until+4*w.ep.Setting.Session < w.now })
	v.lately = append(v.lately, pastOffset{offset: offset})
}

// isChallenge tells whether an offset lies below all that were stored since its OffsetFetch was sent. A deposed leader may be a moment behind.
func (h *numbered) isChallenge(told int64, sent time.Duration) bool {
	lately := h.means.part.view.lately
	return h.of.judged() && !h.means.isLane() && told >= 0 && len(lately) > 0 && !slices.ContainsFunc(lately, func(o pastOffset) bool {
		return o.offset <= told && (o.until == 0 || o.until+h.of.w.ep.Setting.Session/20 >= sent)
	})
}

// noteCommit takes an offset that a consumer is about to commit.
func (h *numbered) noteCommit(offset int64) {
	if !h.of.judged() {
		return
	}
	v := &h.means.part.view.challengeView
	v.believed = slices.DeleteFunc(v.believed, func(o int64) bool { return o == offset })
	// A member that was removed may be served from that offset on, and nothing fences a transaction that names no member.
	if unfenced := h.of.producer != nil && h.of.has(TraitAnonymous) && h.outOfStep(); h.challenged && !unfenced {
		v.believed = append(v.believed, offset)
		h.of.w.stats.add(ChallengeCommitted)
	}
}

// checkUnheld judges a fetch that a daemon passes on to Kafka. A member that was removed may read anything until it learns of that.
func (l *laneWorld) checkUnheld(h *numbered) {
	switch p := h.means.part; {
	case !h.challenged && !h.straggles, h.outOfStep():
	case h.next < p.start:
		l.w.fail("challenge resets: %s fetches %s at offset %d, which it was told, and the log starts at %d", h.of, p, h.next, p.start)
	case h.next < p.end():
		l.w.fail("challenge repeats: %s is served %s from offset %d, which it was told", h.of, p, h.next)
	}
}

// checkHonest judges the findings of the group. Members that resume after their commit cannot pass a challenge.
func (l *laneWorld) checkHonest() {
	for _, k := range l.w.cluster.observer.Image().LaneTrust(groupName).Kept {
		skips, strays := k.Cause == lane.CauseSkip, k.Cause == lane.CauseFirstFetch && !l.w.ep.Setting.Lanes.LastProcessed
		if (skips || strays) && !l.suspicious {
			l.w.fail("false finding: %+v", k)
		}
		if skips && !l.accused {
			l.w.stats.add(SkipFound)
		} else if k.Cause == lane.CauseFirstFetch && !l.accused {
			l.w.stats.add(ChallengeFailed)
		}
		l.accused = l.accused || skips || k.Cause == lane.CauseFirstFetch
	}
}

// grantedAgain judges that a lane is taken from its member for a lost mark, which repeats its uncommitted records. Neither an election nor
// a graceful restart loses one.
func (l *laneWorld) grantedAgain(n event.Notice) {
	l.fault(0)
	if l.w.stats.add(MarkLost); !l.marksLost && !l.suspicious && n.Group == groupName && l.judged {
		l.w.fail("granted again: %s, and no daemon has crashed or was cut off", n.Member)
	}
}

// hasSkipped tells whether the group has the finding by which all its partitions become whole at once.
func (l *laneWorld) hasSkipped() bool {
	memory := l.w.cluster.observer.Image().LaneTrust(groupName)
	return l.suspicious && memory.KeptFor(lane.CauseSkip) != nil
}
