package kind

import (
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// rise is the last rise of a client's partition count.
type rise struct {
	from    int32         // the count that the client is sure to have
	at      time.Duration // since when every daemon shows the higher one
	refresh lane.Refresh
}

// noteRises takes the libraries of a survey's clients, and dates the counts of the table that it has waited for.
func (t *TopicLanes) noteRises(s *event.Survey) {
	now := t.tables.leader.Now
	if t.rises == nil {
		t.rises = make(map[lane.Client]rise)
	}
	for i := 0; t.surveyed != nil && t.surveyed != t.AppliedByAll && i < len(t.surveyed.Scope); i++ {
		v := t.surveyed.Scope[i]
		before := t.AppliedByAll.CountOf(v.Client)
		r, surveyed := t.rises[v.Client]
		switch {
		case v.Count <= before:
			continue
		case t.AppliedByAll == nil && !surveyed: // a former leader has raised it, before the time 0
		case now < r.refresh.ReadyAt(r.at, r.at):
			r.at = now
		default:
			r.from, r.at = before, now
		}
		t.rises[v.Client] = r
	}
	maps.DeleteFunc(t.rises, func(c lane.Client, _ rise) bool { _, used := t.usedAt[c]; return !used && t.Table().CountOf(c) == 0 })
	for i, c := range s.Clients {
		r := t.rises[c]
		r.refresh = lane.RefreshOnDemand
		if i < len(s.Refreshes) {
			r.refresh = s.Refreshes[i]
		}
		t.rises[c] = r
	}
}

// Usable returns the partition count that a member has, or gets if it refreshes its Metadata. If that is below its client's count in
// [TopicLanes.AppliedByAll], it stays so until the returned time.
func (t *TopicLanes) Usable(c lane.Client, joinedAt time.Duration) (count int32, until time.Duration) {
	count = t.AppliedByAll.CountOf(c)
	r, ok := t.rises[c]
	if !ok {
		r, ok = t.rises[lane.Client{ID: c.ID}]
	}
	if reach, _ := t.AppliedByAll.ReachOf(c); reach != 0 && r.refresh == lane.RefreshThrottled && r.at < joinedAt {
		r.from, r.at = 0, joinedAt // its first request looked like a producer's, and was shown no lanes
	}
	if until = r.refresh.ReadyAt(r.at, joinedAt); ok && t.tables.leader.Now < until {
		return min(count, r.from), until
	}
	return count, 0
}

// AsksAfterJoin reports whether all members of a client are known to read Metadata between the response to their JoinGroup and the first
// fetch of a new number.
func (t *TopicLanes) AsksAfterJoin(c lane.Client) bool {
	signs, _ := t.Activity(c)
	r, surveyed := t.rises[c]
	return signs.Has(lane.AsksAfterJoin) && !signs.Has(lane.AsksBeforeJoin) && surveyed && r.refresh != lane.RefreshOnExpiry
}
