package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// host is the view of a group that its features get: [lanes.Host] and [secure.Host].
type host struct{ g *Group }

func (h host) Members() []*lanes.Member { return h.g.sharedMembers }

func (h host) Member(id string) *lanes.Member { return h.g.ByID[id].shared() }

func (h host) Owner(w keyrange.Worker) *lanes.Member { return h.g.workers[w].shared() }

func (h host) HoldsWhole(mb *lanes.Member, key layout.Key) bool { return h.g.holdsWhole(mb, key) }

func (h host) Target() *layout.Plan { return h.g.target }

func (h host) Adopted() *layout.Plan { return h.g.adopted }

func (h host) Replan() { h.g.structure++ }

func (h host) Replans() uint64 { return h.g.structure }

func (h host) ReplanIsDue() bool { return h.g.planned != h.g.structure }

func (h host) QueueChange(ch image.RangeChange) { h.g.dueChanges = append(h.g.dueChanges, ch) }

func (h host) RevokeByForce(ch image.RangeChange) { h.g.revokeByForce(ch) }

func (h host) AwaitsTransaction(key layout.Key, r keyrange.Range) bool {
	return h.g.awaitsTransaction(key, r)
}

func (h host) LogVerified(key layout.Key, pi *image.PartitionImage) bool {
	return h.g.logVerified(key, pi)
}

func (h host) WantLookup(key layout.Key) { h.g.wantLookup(key) }

func (h host) ShowsLoss(key layout.Key) bool { return h.g.showsLoss(key, h.g.logOf(key).start) }

func (h host) PassesDeleted(key layout.Key, r keyrange.Range, offset int64) bool {
	return h.g.passesDeleted(h.g.logOf(key), r, offset)
}

func (h host) Lanes() *lanes.Planner { return h.g.lanes }

func (h host) WholeFor(pieces []assignment.Piece) *lanes.Member { return h.g.wholeFor(pieces).shared() }

func (h host) Log(key layout.Key) layout.Log {
	l := h.g.logOf(key)
	return layout.Log{Start: l.start, End: l.end, Epoch: l.epoch, AskedAt: l.askedAt, Judged: l.judged, Truncated: l.truncation != nil}
}

func (h host) LookupTime(key layout.Key) time.Duration {
	if l := h.g.logs[key]; l != nil {
		return l.foundAt - l.askedAt
	}
	return 0
}

func (h host) MustReleaseLanes() bool {
	g := h.g
	return g.lanes != nil && slices.ContainsFunc(g.targetTopics, func(t knownTopic) bool {
		return g.Leader.Durable.LaneTable(t.name) != nil && g.LaneState.Tables.Of(t.name).MustRelease(g.Name)
	})
}
