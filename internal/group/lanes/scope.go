package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Gateways hide lanes from a Metadata request that may be a producer's. If it was a member's, that member stops fetching, and most
// libraries do not ask again for minutes. So the group watches for such members, widens their reach and makes them rejoin.

const (
	// A member may miss a lane that it has not fetched for missedAfterGrant since the grant, or for missedAfterFetch since its last fetch.
	missedAfterGrant = time.Second
	missedAfterFetch = 8 * time.Second
	// readingAge is about the most by which [event.Reading.Idle] lags.
	readingAge = 6 * time.Second
	// reportAfter is when a member that keeps asking on the wrong connections is reported, just before the group falls back.
	reportAfter = 27 * time.Second
	// maxReminders bounds the rejoins in a row for a member that has other reasons not to fetch.
	maxReminders = 6
	// reachPatience is how long a rejoin waits for all daemons to show the member its lanes.
	reachPatience = 3 * time.Second
)

// reminder is the state of the rejoins that make a member read Metadata again.
type reminder struct {
	due   bool
	count int           // since the member last fetched all its lanes
	at    time.Duration // of the last demand to rejoin, for any reason
	// notBefore delays a demand to rejoin while the member's Metadata request would be shown no lanes; 0: it would be.
	notBefore time.Duration
}

// idleness describes the lane of a topic that a member has left unfetched for longest.
type idleness struct {
	time    time.Duration
	fetched bool // since its grant
}

// idleMembers returns the members that seem not to know a lane of a topic.
func (pl *Planner) idleMembers(ts *topicSet, topic string) map[*Member]idleness {
	idle := make(map[*Member]idleness)
	for _, cp := range ts.copartitions {
		for _, key := range cp.keys {
			if key.Topic != topic {
				continue
			}
			w, pi := pl.watcher.watchAt(key), pl.partitionOf(key)
			if w == nil || pi == nil || pi.Lanes == nil {
				continue
			}
			for r := range pi.Cut() {
				mb, b := pl.host.Owner(pi.SoleOwner(r).Worker), w.backlogs.of(r)
				limit := missedAfterGrant
				if b.Reading.Fetched {
					limit = missedAfterFetch
				}
				switch {
				case mb == nil || b.askedAt <= mb.SyncedAt:
				case b.Reading.Idle >= max(limit, idle[mb].time):
					idle[mb] = idleness{b.Reading.Idle, b.Reading.Fetched}
				case b.Reading.Fetched && pl.leader.Now-mb.reminder.at > missedAfterFetch+readingAge:
					mb.reminder.count = 0
				}
			}
		}
	}
	return idle
}

// tendScope sees to it that the members of a topic set find their lanes of a topic in Metadata. It returns those that are to rejoin, and
// would not find them yet.
func (pl *Planner) tendScope(ts *topicSet, topic string) (unshown []*Member) {
	t, idle := pl.lanes.Tables.Of(topic), pl.idleMembers(ts, topic)
	for _, mb := range ts.admitted {
		client := pl.lanes.Client(mb.Client)
		signs, hiddenAt := t.Activity(client)
		unfetched, missed := idle[mb]
		missed = missed && signs.MayMiss() && mb.reminder.count < maxReminders
		if unfetched.fetched {
			missed = missed && !signs.Has(lane.AsksBeforeJoin) && hiddenAt >= pl.leader.Now-unfetched.time-readingAge
		}
		if !signs.Has(lane.AsksAgain) {
			missed = missed && hiddenAt >= mb.reminder.at
		}
		rejoins := mb.IsDue() || mb.RejoinDemanded
		widened := t.NoteMember(client, !pl.settled || rejoins, missed)
		if signs.Has(lane.AsksBeforeJoin) && (rejoins || missed) {
			pl.tickAt = min(pl.tickAt, pl.leader.Now+layout.LookupInterval) // the reach lapses unless it is renewed, and slow lookups cause no event
			if rejoins && !widened {
				unshown = append(unshown, mb)
			}
		}
		if missed && widened && !signs.Has(lane.AsksAgain) && mb.Profile == nil && !mb.reminder.due && !mb.RejoinDemanded {
			mb.reminder.due = true
			mb.reminder.count++
		}
		if signs.Has(lane.ProducedToLane) {
			pl.watchdog.keep(lane.SharedWithProducer(lane.Warning, client, topic, "that producer is shown the lanes, so its records keep their order by key, but not by partition"))
		} else if missed && signs.Has(lane.Produced) && !unfetched.fetched && unfetched.time >= reportAfter {
			pl.watchdog.keep(lane.SharedWithProducer(lane.Warning, client, topic, "only some connections are shown the lanes, and a member was slow to find its own"))
		}
	}
	t.Poll(namedDeadLetters(pl.group, topic), len(idle) > 0)
	return unshown
}

// delayRejoins makes some members wait with their rejoin, and ends the wait of all others. sarama reads Metadata only before it joins, and
// stays silent on an assigned lane that it has not found there.
func (pl *Planner) delayRejoins(unshown []*Member) {
	for _, mb := range pl.host.Members() {
		if !slices.Contains(unshown, mb) {
			mb.reminder.notBefore = 0
		} else if mb.reminder.notBefore == 0 {
			mb.reminder.notBefore = pl.leader.Now + reachPatience
		}
	}
}
