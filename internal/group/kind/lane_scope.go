package kind

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// The daemons are polled for the activity of a topic's scoped clients once in pollPause, and once in urgentPollPause while a member idles.
	pollPause       = 3 * time.Second
	urgentPollPause = 900 * time.Millisecond
	// reachLinger is how long a reach stays wider after a group has last needed that.
	reachLinger = 3 * time.Second
	// needLasts is how long a need stands that a group repeats at each reconciliation.
	needLasts = 30 * time.Second
)

// scopeState is the leader's knowledge of the clients in the scope of a topic.
type scopeState struct {
	clients  map[lane.Client]*clientState
	polling  bool
	polledAt time.Duration
	polled   bool

	named       map[string]time.Duration // the dead-letter topics that groups name, with the time at which one last did
	deadLetters []string                 // those that exist, and those with Spring Kafka's names; sorted
	lookedFor   []string                 // the named ones, as of the poll that has found deadLetters
}

type clientState struct {
	signs    lane.Signs
	hiddenAt time.Duration // if signs has Hidden

	missedUntil, rejoiningUntil time.Duration
}

func (t *TopicLanes) client(c lane.Client) *clientState {
	if t.scope.clients == nil {
		t.scope.clients = make(map[lane.Client]*clientState)
	}
	if t.scope.clients[c] == nil {
		t.scope.clients[c] = new(clientState)
	}
	return t.scope.clients[c]
}

// Activity returns the signs of a client as of the last survey, and the time of [lane.Hidden].
func (t *TopicLanes) Activity(c lane.Client) (signs lane.Signs, hiddenAt time.Duration) {
	if s := t.scope.clients[c]; s != nil {
		return s.signs, s.hiddenAt
	}
	return 0, 0
}

// narrows reports whether new scoped clients are [lane.Narrow].
func (t *TopicLanes) narrows() bool { return !t.tables.leader.Config.Lanes.AllRequests }

// show adds a surveyed client to the scope of a successor, or raises its count.
func (t *TopicLanes) show(next *lane.Table, c lane.Client, count int32) {
	if next.CountOf(c) == 0 && t.narrows() {
		next.ScopeEntry(c).Reach = t.dueReach(c, lane.Narrow)
	}
	next.Show(c, count)
}

// dueReach returns the reach that a scoped client should have. One that is not narrow stays so, or the count of its producers would fall.
func (t *TopicLanes) dueReach(c lane.Client, present lane.Reach) lane.Reach {
	r, s := t.tables.leader, t.client(c)
	if present == 0 || s.signs.Has(lane.NeedsCount) || r.Config.Lanes.AllRequests {
		return 0
	}
	reach := present & (lane.Narrow | lane.HasProducer)
	if s.signs.Has(lane.Produced) {
		reach |= lane.HasProducer
	}
	if r.Now < s.missedUntil {
		reach |= lane.Missed
	}
	if r.Now < s.rejoiningUntil && s.signs.Has(lane.AsksBeforeJoin) {
		reach |= lane.Rejoining
	}
	return reach
}

// reachOutdated reports whether a scoped client lacks its due reach.
func (t *TopicLanes) reachOutdated() bool {
	table := t.Table()
	return table != nil && slices.ContainsFunc(table.Scope, func(v lane.ScopedClient) bool { return v.Reach != t.dueReach(v.Client, v.Reach) })
}

// lacksReach is reachOutdated for one client.
func (t *TopicLanes) lacksReach(c lane.Client) bool {
	reach, shown := t.Table().ReachOf(c)
	return shown && reach != t.dueReach(c, reach) && t.reachOutdated() // its reach may be that of a scoped client for any host
}

// updateReach gives the scoped clients of a successor their due reach, and returns it.
func (t *TopicLanes) updateReach(next *lane.Table) *lane.Table {
	for i, v := range next.Scope {
		next.Scope[i].Reach = t.dueReach(v.Client, v.Reach)
	}
	return next
}

// NoteMember states a member's needs of its client's reach, before [TopicLanes.Provide]. missed says that it seems to lack its lanes in
// Metadata. The result is whether every daemon has the reach that such a member needs.
func (t *TopicLanes) NoteMember(c lane.Client, rejoining, missed bool) (widened bool) {
	now, s := t.tables.leader.Now, t.client(c)
	reach, _ := t.Table().ReachOf(c)
	spread := reach
	if t.AppliedByAll != t.Table() {
		spread, _ = t.AppliedByAll.ReachOf(c)
	}
	if rejoining || missed {
		s.rejoiningUntil = now + reachLinger
	}
	switch {
	case s.signs.Has(lane.AsksBeforeJoin):
		return spread == 0 || spread.Has(lane.Rejoining) && reach.Has(lane.Rejoining)
	case s.signs.Has(lane.AsksAgain):
		if missed {
			s.missedUntil = now + reachLinger
		}
	case missed || reach.Has(lane.Missed): // it would lose its lanes again at any refresh
		s.missedUntil = now + needLasts
	}
	return spread == 0 || spread.Has(lane.Missed)
}

// Poll asks the daemons for the activity of the scoped clients and for dead-letter topics, if that is due. named has those that the group names.
// The groups are woken if there is news.
func (t *TopicLanes) Poll(named []string, urgent bool) {
	r := t.tables.leader
	s := &t.scope
	table := t.Table()
	if s.named == nil {
		s.named = make(map[string]time.Duration)
	}
	for _, name := range named {
		if _, known := s.named[name]; !known {
			s.polled = false
		}
		s.named[name] = r.Now
	}
	pause := pollPause
	if urgent {
		pause = urgentPollPause
	}
	if s.polling || s.polled && r.Now-s.polledAt < pause {
		return
	}
	s.polling = true
	s.polled, s.polledAt = true, r.Now
	maps.DeleteFunc(s.named, func(_ string, at time.Duration) bool { return r.Now-at > needLasts })
	survey := event.Survey{Topic: t.name, ID: t.id, Poll: true, DeadLetterNames: slices.Sorted(maps.Keys(s.named))}
	for i := 0; table != nil && i < len(table.Scope); i++ {
		survey.Clients = append(survey.Clients, table.Scope[i].Client)
	}
	r.Effects.Lanes.Surveys = append(r.Effects.Lanes.Surveys, survey)
}

// takeActivity stores that part of a survey's result, and reports whether the groups have to plan again.
func (t *TopicLanes) takeActivity(s *event.Survey) (news bool) {
	for i, a := range s.Activity {
		c := t.client(s.Clients[i])
		news = news || a.Signs&^c.signs&lane.ProducedToLane != 0
		c.signs, c.hiddenAt = a.Signs, t.tables.leader.Now-a.HiddenAgo
	}
	return news
}

func (t *TopicLanes) takePoll(s *event.Survey) {
	t.scope.polling = false
	news := t.takeActivity(s)
	if !s.DeadLettersUnknown {
		var names []string
		for _, topic := range s.DeadLetters {
			names = append(names, topic.Name)
			t.tables.leader.Dispatch(topic)
		}
		news = news || !slices.Equal(names, t.scope.deadLetters) || !slices.Equal(s.DeadLetterNames, t.scope.lookedFor)
		t.scope.deadLetters, t.scope.lookedFor = names, s.DeadLetterNames
	}
	if news {
		t.wake()
	}
}
