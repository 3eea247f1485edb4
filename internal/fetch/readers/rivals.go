package readers

import (
	"slices"
	"time"
)

// A rival is another reader of a grant's number under the member's client id and host. A reader may have any number of connections, one
// after the other. So the member has certainly fetched only if more connections were fetching at one time than it had rivals.

// candidate is a connection whose first fetch may be the member's.
type candidate struct {
	run   Run
	reply *Reply
	first int64
}

// from and to bound a time in which the connection was certainly fetching.
func (c *candidate) from() time.Time { return c.reply.Received.Add(-c.run.Resumed.Age) }
func (c *candidate) to() time.Time   { return c.reply.Sent.Add(-c.run.Last.Age) }

// rivals has the present holders in the daemon's other groups, and the times until which further rivals may fetch.
type rivals struct {
	holders                int
	former, asked, onKafka []time.Time
}

func (r *rivals) addUsers(users []User, reply *Reply) {
	for _, u := range users {
		if at := reply.Received.Add(-u.Age); u.OnKafka {
			r.onKafka = append(r.onKafka, at.Add(rivalMemory))
		} else {
			r.asked = append(r.asked, at.Add(releaseGrace))
		}
	}
}

// since counts the rivals that may have fetched at a time or later.
func (r *rivals) since(t time.Time) int {
	count := func(ends []time.Time) (n int) {
		for _, end := range ends {
			if end.After(t) {
				n++
			}
		}
		return n
	}
	// The tracker and the gateways see the same groups, but the tracker misses a holding between two updates.
	return max(r.holders+count(r.former), count(r.asked)) + count(r.onKafka)
}

// holdersElsewhere counts the members of other groups that hold the number of a grant, which may have ended.
func (t *Tracker) holdersElsewhere(g *Grant) int {
	key := g.key()
	n := t.holders[key]
	if own := t.groups[g.Group]; own != nil {
		for _, m := range own.members {
			if mt := m.topics[g.Topic]; mt != nil && m.client == g.Client {
				for a := range mt.holdings {
					if a.Number == g.Number {
						n--
					}
				}
			}
		}
	}
	return n
}

// unexpectedFirst returns the member's first fetch offset, given that no candidate is expected. ok is false if all may be other readers'.
func (t *Tracker) unexpectedFirst(a *attribution) (first int64, ok bool) {
	if a.open == 0 && t.cfg.Now().Sub(a.At) > rivalMemory-releaseGrace {
		return 0, false
	}
	a.rivals.holders = t.holdersElsewhere(&a.Grant)
	a.rivals.former = t.former.elsewhere(&a.Grant)
	a.candidates = slices.DeleteFunc(a.candidates, func(c candidate) bool { return c.run.Misdated || t.former.mayGoOn(&a.Grant, &c) })
	if !slices.ContainsFunc(a.candidates, a.outnumbersRivals) {
		return 0, false
	}
	lowest, highest := a.candidates[0].first, a.candidates[0].first
	for _, c := range a.candidates {
		lowest, highest = min(lowest, c.first), max(highest, c.first)
	}
	// Beside a rival, only the offsets that all candidates skip or repeat count against the member.
	switch {
	case a.rivals.since(a.At) == 0, lowest > a.High:
		return lowest, true
	case highest < a.Low:
		return highest, true
	}
	return 0, false
}

// outnumbersRivals reports whether the member was among the readers at the last fetch of a candidate.
func (a *attribution) outnumbersRivals(c candidate) bool {
	at := c.to()
	others := a.rivals.since(at)
	if c.run.Client != a.Client || others > 0 && !c.from().Before(at) {
		return false
	}
	fetching := 0
	for _, o := range a.candidates {
		if o.run.Client == a.Client && o.from().Before(at) && !o.to().Before(at) {
			fetching++
		}
	}
	return others == 0 || fetching > others
}
