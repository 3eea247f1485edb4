package serve

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/rate"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// This file decides whether a fetch is that of a group with a rate limit, although it names no group. It is if a member of that group has
// its client id and host, and such members hold every partition and lane that it names.
//
// For example, the limited group billing has split partition 0, and the group audit reads it whole. Both have the client id rdkafka and one
// host. A fetch of lane 100 is limited. One of partition 0 is not, nor one of partition 1 beside it, even if billing holds that too.
//
// The invariants are:
//
//   - A fetch is never let through on the word of this daemon's replica alone, which may not have a new assignment yet. The leader is asked
//     at a connection's first fetch, and for each further number of a member's client that the replica does not explain.
//   - A number that a member has lost stays the group's for a while, since the member learns of that later than the daemon.
//   - A connection is no member's once the group's commits prove that; see [rate.Bucket.Disowns]. The proof ends with the group's
//     generation, since a member that was dropped without knowing it may join again.
//   - While no group is limited, a fetch pays for none of this.

// lostGrace is how long a connection that goes on fetching a number which the group has lost is still taken for a member's.
const lostGrace = 30 * time.Second

// Rates is the daemon's knowledge of the groups with a rate limit. It is safe for concurrent use.
type Rates interface {
	// Any reports whether any group is limited. Limits returns those that have a client as a member. Neither blocks.
	Any() bool
	Limits(lane.Client) []lane.RateLimit
	// NewestLimits is Limits by the leader. ok is false if that does not respond.
	NewestLimits(context.Context, lane.Client) (_ []lane.RateLimit, ok bool)
	// Bucket returns nil if the group is not limited.
	Bucket(group string) *rate.Bucket
	// Committed returns a group's offset of each whole partition; -1 where it has none.
	Committed(group string, places []rate.Place) []int64
}

// limitedConn is the state of rate limits on one connection.
type limitedConn struct {
	begun  bool             // it has had a fetch
	limits []lane.RateLimit // of the present fetch's client
	claims map[turnKey]claim
	group  string // as whose member it has last fetched; "": none that is limited
	// foreign has a number of the last fetch that is not the group's, if there was one. Later requests of a session need not name it.
	foreign *turnKey

	generation int32            // of group
	strangerTo map[string]int32 // the groups whose commits have disowned it, with their generation then
	reader     rate.Reader
}

// claim says whose a number is on a connection.
type claim struct {
	foreign bool      // no limited group has given it to this client
	lostAt  time.Time // when it was first fetched although no member held it any more; zero: one does
}

// mayBeLimited takes the arrival of any fetch, and reports whether [Conn.limitedGroup] has to see it.
func (c *Conn) mayBeLimited(clientID string, now time.Time) bool {
	l, rates := &c.limited, c.service.cfg.Rates
	first := !l.begun
	l.begun = true
	if rates == nil || !rates.Any() {
		*l = limitedConn{begun: true}
		return false
	}
	sender, wasMember := c.client.Sender(clientID), l.limits != nil
	l.limits = rates.Limits(sender)
	if l.limits == nil && (first || wasMember) {
		l.limits, _ = rates.NewestLimits(c.service.ctx, sender)
	}
	if l.limits != nil && !wasMember { // a session at the broker has partitions that its requests do not name
		c.strayLane = true
	}
	l.reader.Arrived(now)
	return l.limits != nil || l.group != ""
}

// namesLimited reports whether a request is that of a limited group, or continues a session that was.
func (c *Conn) namesLimited(clientID string, req *kmsg.FetchRequest) bool {
	if c.session != nil && session.Incremental(req) && c.limited.group != "" {
		return true
	}
	earlier := c.limited.foreign
	forgets := func(t kmsg.FetchRequestForgottenTopic) bool {
		return session.TopicOf(t.Topic, t.TopicID) == earlier.topic && slices.Contains(t.Partitions, earlier.number)
	}
	return c.limitedGroup(clientID, func(yield func(turnKey) bool) {
		if earlier != nil && session.Incremental(req) && !slices.ContainsFunc(req.ForgottenTopics, forgets) && !yield(*earlier) {
			return
		}
		for _, t := range req.Topics {
			for i := range t.Partitions {
				if !yield(turnKey{session.TopicOf(t.Topic, t.TopicID), t.Partitions[i].Partition}) {
					return
				}
			}
		}
	}) != ""
}

// limitedGroup returns the limited group whose member fetches some numbers, or "".
func (c *Conn) limitedGroup(clientID string, numbers iter.Seq[turnKey]) string {
	l, now := &c.limited, time.Now()
	if l.limits == nil && l.group == "" || c.filter != nil { // a filter is a worker's, and a limited group has none
		return ""
	}
	if l.claims == nil || len(l.claims) > maxTurns {
		l.claims = make(map[turnKey]claim)
	}
	asked, sure := false, false
	l.foreign = nil
	for key := range numbers {
		topic := c.nameOf(key.topic.Value())
		holds := func(limit lane.RateLimit) bool { return limit.Holds(topic, key.number) }
		was, known := l.claims[key]
		known = known && (was.lostAt.IsZero() || now.Sub(was.lostAt) < lostGrace)
		if !known && !asked && !slices.ContainsFunc(l.limits, holds) {
			l.limits, sure = c.service.cfg.Rates.NewestLimits(c.service.ctx, c.client.Sender(clientID))
			asked = true
		}
		mayHold := func(limit lane.RateLimit) bool {
			return slices.Contains(limit.Revoking, topic) || !sure && limit.Held[topic] != nil
		}
		switch {
		case slices.ContainsFunc(l.limits, holds):
			l.claims[key] = claim{}
		case known && (was.foreign || !was.lostAt.IsZero()):
		case known || slices.ContainsFunc(l.limits, mayHold):
			l.claims[key] = claim{lostAt: now}
		default:
			l.claims[key] = claim{foreign: true}
		}
		if l.foreign == nil && l.claims[key].foreign {
			l.foreign = new(key)
		}
	}
	if l.foreign != nil {
		l.group = ""
	} else if l.limits != nil {
		l.group, l.generation = c.bestFitting(numbers)
	}
	if l.group != "" && c.service.cfg.Rates.Bucket(l.group) == nil {
		l.group = ""
	}
	return l.group
}

// bestFitting returns the limited group that has given the client most of some numbers, and of equal ones that with the lowest rate. It
// returns "" if all such groups have disowned the connection.
func (c *Conn) bestFitting(numbers iter.Seq[turnKey]) (group string, generation int32) {
	l := &c.limited
	disowned := func(limit lane.RateLimit) bool {
		in, ok := l.strangerTo[limit.Group]
		return ok && in == limit.Generation
	}
	if len(l.limits) == 1 && !disowned(l.limits[0]) {
		return l.limits[0].Group, l.limits[0].Generation
	}
	var best lane.RateLimit
	most := -1
	if slices.ContainsFunc(l.limits, disowned) { // a group that holds none of the numbers does not take its place
		most = 0
	}
	for _, limit := range l.limits {
		held := 0
		for key := range numbers {
			if limit.Holds(c.nameOf(key.topic.Value()), key.number) {
				held++
			}
		}
		if !disowned(limit) && (held > most || held == most && limit.Rate < best.Rate) {
			best, most = limit, held
		}
	}
	return best.Group, best.Generation
}
