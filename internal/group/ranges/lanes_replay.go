package ranges

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// After a rewind, a map of offsets still has the higher ones of its former numbers. If such a number returns, its old offset would skip
// the replay. So it is dropped until the member sends another one.

// predatesRewind reports whether an entry is an old one of a map of offsets, which the group had reached. A new leader knows no previous
// offsets, so for a map's first commit it asks the image.
func (pc *plainCommit) predatesRewind(e *plainEntry) bool {
	_, hasFormer := pc.former[e.Key]
	if pc.mb.sent == nil {
		return hasFormer && e.pi != nil && e.low < e.Offset && e.pi.WasRewound(e.slots, e.Offset) &&
			(!pc.inTxn || slices.ContainsFunc(pc.entries, func(o plainEntry) bool { return o.held })) // else the output is a former number's
	}
	last := pc.mb.sent[e.laneKey]
	inMap := hasFormer || last.dropped && last.request == pc.mb.wideCommits // one late commit of a former number is no map
	return last.passed && last.offset == e.Offset && inMap
}

// skipsReplay reports whether an entry has a returning number's offset from before a rewind. The replay may also end at that very offset.
// A fetch does not show that, since its records may wait in the client; but they do not for a whole max.poll.interval.ms.
func (pc *plainCommit) skipsReplay(e *plainEntry) bool {
	if !e.held || e.Offset <= e.low || len(pc.entries) == 1 || !pc.predatesRewind(e) {
		return false
	}
	reading := pc.g.Observed.Reading(e.pi, e.slots)
	return reading.Last < e.Offset || pc.g.Leader.Now-reading.GrantedAt < pc.mb.Rebalance && !pc.explainsOutput(e)
}

// explainsOutput reports whether an entry is the only one of a transaction that moves its number forward. Any output is then that of its
// records, and would be published twice if the entry were dropped.
func (pc *plainCommit) explainsOutput(e *plainEntry) bool {
	return pc.inTxn && !pc.mb.transactsIdly && !slices.ContainsFunc(pc.entries, func(o plainEntry) bool { return o.laneKey != e.laneKey && o.advances() })
}

func (e plainEntry) advances() bool { return e.held && e.Offset > e.low }

// noteRewind marks the offsets that an entry takes back, for this leader and for the next, if its topic has lanes.
func (pc *plainCommit) noteRewind(e *plainEntry) {
	g := pc.g
	if e.dropped || e.Offset >= e.low || g.Leader.Durable.LaneTable(e.Topic) == nil {
		return
	}
	if _, advanced := g.lanes.Watcher().AdvancedFrom(e.Key, e.slots, e.Offset); advanced {
		return
	}
	for _, r := range pc.takeBack(e) {
		if !slices.Contains(e.pi.Rewound, r) {
			change := layout.ChangeOf(image.ChangeReplay, e.Key, r.Range, 0, 0)
			change.Until, change.Position = r.From, keyrange.Position{Offset: r.To, LeaderEpoch: keyrange.NoLeaderEpoch}
			g.logChanges = append(g.logChanges, change)
			pc.beginsReplay = true
		}
	}
}

// takeBack marks and returns the offsets of other numbers and members that a rewinding entry takes back. A member that has not committed
// under this leader may have any.
func (pc *plainCommit) takeBack(e *plainEntry) (all []image.Rewound) {
	high, _ := e.pi.Frontier.High(e.slots)
	take := func(mb *member, key laneKey, offset int64) bool {
		slots := key.slots.Overlap(e.slots)
		if key.Key != e.Key || slots.Empty() || offset <= max(e.Offset, 0) || offset > high.Offset || mb == pc.mb && key == e.laneKey {
			return false
		}
		all = append(all, image.Rewound{Range: slots, From: offset, To: offset})
		return true
	}
	for _, o := range pc.entries {
		take(pc.mb, o.laneKey, o.Offset)
	}
	for _, mb := range pc.g.Members {
		if mb.Plain && mb.sent == nil {
			all = append(all, image.Rewound{Range: e.slots, From: max(e.Offset+1, 0), To: high.Offset})
		}
		for key, sent := range mb.sent { // the order is not seen: the result is sorted
			if take(mb, key, sent.offset) && sent.offset <= e.low {
				sent.passed = true
				mb.sent[key] = sent
			}
		}
	}
	slices.SortFunc(all, func(a, b image.Rewound) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From), cmp.Compare(a.Range.Lo, b.Range.Lo), cmp.Compare(a.Range.Hi, b.Range.Hi))
	})
	return slices.Compact(all)
}
