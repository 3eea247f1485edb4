package kind

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// StaleCopy is a producer's copy of the metadata of a dead-letter topic, which lacks the numbers from Count on.
type StaleCopy struct {
	lane.Client
	Count int32
	Until time.Duration
}

// takeStaleCopies stores that part of the result of a survey that has waited for a table.
func (t *TopicLanes) takeStaleCopies(s *event.Survey) {
	t.staleCopies = t.staleCopies[:0]
	for _, p := range s.StaleProducers {
		t.staleCopies = append(t.staleCopies, StaleCopy{p.Client, p.Count, t.tables.leader.Now + p.For})
	}
}

// staleCopiesDue reports whether the daemons are to be asked for the stale copies again. One ends early if its producer is restarted.
func (t *TopicLanes) staleCopiesDue() bool {
	return len(t.staleCopies) > 0 && t.tables.leader.Now >= t.surveyedAt+pollPause
}

// ShowsProducers reports whether all daemons show a number of a dead-letter topic to the producers on a host.
func (t *TopicLanes) ShowsProducers(host string, number int32) bool {
	return t.AppliedByAll.CountOf(lane.AnyProducersAt(host)) > number
}

// LastStaleCopy returns the copy that lacks a number for longest, among those of the producers on a host; "" stands for any. Its Until is
// 0 if there is none.
func (t *TopicLanes) LastStaleCopy(host string, number int32) (last StaleCopy) {
	for _, c := range t.staleCopies {
		if (host == "" || c.Host == host) && c.Count <= number && c.Until > max(last.Until, t.tables.leader.Now) {
			last = c
		}
	}
	return last
}

// DeadLetterTopics returns the sorted names of the existing dead-letter topics of all groups, as of the last poll that has found out. known
// says that this poll has looked for all of some names.
func (t *TopicLanes) DeadLetterTopics(named []string) (existing []string, known bool) {
	return t.scope.deadLetters, !slices.ContainsFunc(named, func(name string) bool { return !slices.Contains(t.scope.lookedFor, name) })
}
