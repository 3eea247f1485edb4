package kind

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// A recreated topic gives its lanes the numbers that those of the deleted one had, and a fetch by name does not say which of the two it
// means. A member that still fetches an old lane would get the new log at its old position, ahead of the owner of those keys. So the new
// topic gets no lanes, in any group, until such members have given theirs up.

// StaleReader is a member that may still fetch lanes of a deleted topic.
type StaleReader struct {
	Group, Member string
	Topic         string
	ID            image.TopicID // of the deleted topic
	Until         time.Duration // from then on it holds back no lanes
}

// AddStaleReader remembers a reader for this term of leadership.
func (ts *LaneTables) AddStaleReader(r StaleReader) {
	key := memberKey{r.Group, r.Member}
	if !slices.ContainsFunc(ts.stale[key], func(known StaleReader) bool { return known.ID == r.ID }) {
		ts.stale[key] = append(ts.stale[key], r)
	}
}

// DropStaleReader forgets a member as a reader of the topics that it has given up.
func (ts *LaneTables) DropStaleReader(group, member string, gaveUp func(StaleReader) bool) {
	key := memberKey{group, member}
	if rest := slices.DeleteFunc(ts.stale[key], gaveUp); len(rest) > 0 {
		ts.stale[key] = rest
	} else {
		delete(ts.stale, key)
	}
}

// IsStaleReader reports whether a member may still use numbers of a deleted topic of this name.
func (ts *LaneTables) IsStaleReader(group, member, topic string) bool {
	return slices.ContainsFunc(ts.stale[memberKey{group, member}], func(r StaleReader) bool { return r.Topic == topic })
}

// HasStaleReaders reports whether any member may still fetch lanes of a deleted topic.
func (ts *LaneTables) HasStaleReaders(id image.TopicID) bool {
	ts.expireStaleReaders()
	for _, readers := range ts.stale { // the order is not seen
		if slices.ContainsFunc(readers, func(r StaleReader) bool { return r.ID == id }) {
			return true
		}
	}
	return false
}

type memberKey struct{ group, member string }

func (ts *LaneTables) expireStaleReaders() {
	for key := range ts.stale { // the order is not seen
		im := ts.leader.Durable.Group(key.group)
		left := im == nil || im.MemberIndex(key.member) < 0
		ts.DropStaleReader(key.group, key.member, func(r StaleReader) bool { return left || r.Until <= ts.leader.Now })
	}
}

// staleCheck is the last result of [TopicLanes.WhyNoLanes]. An empty reason is final.
type staleCheck struct {
	why string
	at  time.Duration
}

// WhyNoLanes returns why a recreated topic may not have lanes yet; "" if it may. No group is woken when that changes.
func (t *TopicLanes) WhyNoLanes() string {
	now := t.tables.leader.Now
	if t.staleCheck == nil || t.staleCheck.why != "" && t.staleCheck.at < now {
		t.staleCheck = &staleCheck{at: now}
		if reader := t.staleReader(); reader != "" {
			t.staleCheck.why = "topic " + t.name + " was recreated, and stays whole until " + reader + " has given up its lanes of the deleted one"
		}
	}
	return t.staleCheck.why
}

// staleReader names the first member that the topic waits for; "" if there is none. Its cost grows with the number of groups.
func (t *TopicLanes) staleReader() string {
	if table := t.Table(); table != nil && !table.BlanksOnly() {
		return ""
	}
	t.tables.expireStaleReaders()
	var names []string
	for _, readers := range t.tables.stale { // the order is not seen
		for _, r := range readers {
			if r.Topic == t.name && r.ID != t.id {
				names = append(names, "member "+strconv.Quote(r.Member)+" of group "+strconv.Quote(r.Group))
			}
		}
	}
	switch {
	case len(names) > 0:
		return slices.Min(names)
	case t.tables.leader.Durable.LanesHeld(t.name): // in a group that has not noticed the deletion yet
		return "each member"
	}
	return ""
}
