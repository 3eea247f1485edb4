package kind

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const (
	// surveyValidFor is how long the peers' report that a client does not produce stays valid: it may begin to produce at any time.
	surveyValidFor = 2 * time.Second
	// producerRecheck is when a scoped client without a member is surveyed again.
	producerRecheck = time.Minute
	// scopeLinger is how long a client stays in the scope after its last member and its last Metadata response with lanes. In Kafka a
	// count never falls, and producers fail if it does. This outlasts the ten minutes for which some clients keep their Metadata.
	scopeLinger = 15 * time.Minute
)

// LaneTables is the only writer of lane tables. Groups state their needs, and are woken when a table or a survey has changed. Each topic has
// one proposal or survey in flight at most.
type LaneTables struct {
	Wake func(group string)
	// WakeDelay is how long the group that is being woken should wait before it plans; 0 outside of Wake.
	WakeDelay time.Duration

	leader *LeaderState
	topics map[string]*TopicLanes
	stale  map[memberKey][]StaleReader // no list is empty
	timer  Deadline
}

// TopicLanes is the leader's state of the lanes of one topic id.
type TopicLanes struct {
	// AppliedByAll is the newest table that every reachable daemon has applied; nil: none is known to be. Only its numbers are granted.
	AppliedByAll *lane.Table
	// Spread says how sure that is.
	Spread event.Spread

	tables   *LaneTables
	name     string
	id       image.TopicID                // never changes: a recreated topic gets a new TopicLanes
	busy     bool                         // a proposal or a survey other than a poll is in flight; there is one at most
	retryAt  time.Duration                // the earliest time for the next one, after a proposal has failed
	proposed *lane.Table                  // the table of the proposal in flight; nil: there is none
	surveyed *lane.Table                  // the table that the survey in flight waits for
	grown    int32                        // Kafka's partition count, while it exceeds the first lane number
	results  map[lane.Client]surveyResult // of the last survey of each client; dropped with its entry in usedAt
	rises    map[lane.Client]rise
	usedAt   map[lane.Client]time.Duration
	waiting  map[string]struct{} // the groups that have stated their needs since they were last woken
	scope    scopeState

	surveyedAt time.Duration // when the last survey other than a poll began

	staleCheck  *staleCheck // nil: there was none
	silence     silence
	staleCopies []StaleCopy // of a dead-letter topic, as of the last survey

	numberings map[numberingKey]lane.Numbering // a cache, for the numbers of indexed
	indexed    tableExtent
}

type numberingKey struct {
	first int32
	order order.Rule
}

// tableExtent changes whenever the numbers of a table do.
type tableExtent struct {
	first int32
	lanes int
}

type surveyResult struct {
	produces bool
	at       time.Duration
}

// LaneNeeds is everything that one group needs of a table.
type LaneNeeds struct {
	Members []lane.Client       // those in the scope stay in it
	Scope   []lane.Client       // are to be shown all of Lanes, unless they produce
	Blanks  []lane.ScopedClient // are to be shown these counts, even if they produce
	Lanes   []lane.Lane         // each at most once
	Holds   []lane.Hold
	// SharedHolds apply even if they stop another group, unlike Holds. The group must then end them soon.
	SharedHolds []lane.Hold
	// Confirms asks again while a daemon has not confirmed the table.
	Confirms bool
	// BlanksOnly leaves the holds of the group alone: it may also read the topic.
	BlanksOnly bool
}

// lead begins a term of leadership.
func (ts *LaneTables) lead() {
	ts.topics = make(map[string]*TopicLanes)
	ts.stale = make(map[memberKey][]StaleReader)
	ts.timer = Deadline{Action: ts.maintain}
	ts.arm()
}

func (ts *LaneTables) arm() {
	if !ts.timer.Armed() && len(ts.leader.Durable.LaneTables()) > 0 {
		ts.leader.Timers.Arm(&ts.timer, ts.leader.Now+RetryDelay)
	}
}

// Of returns the state of a topic under the id that the image knows.
func (ts *LaneTables) Of(topic string) *TopicLanes {
	id := ts.leader.Durable.PresentID(topic, image.TopicID{})
	t := ts.topics[topic]
	if t == nil || t.id != id {
		t = &TopicLanes{
			tables: ts, name: topic, id: id, results: make(map[lane.Client]surveyResult),
			usedAt: make(map[lane.Client]time.Duration), waiting: make(map[string]struct{}),
		}
		ts.topics[topic] = t
	}
	return t
}

// Table returns the topic's table in the image, or nil.
func (t *TopicLanes) Table() *lane.Table { return t.tables.leader.Durable.LaneTable(t.name) }

// Numbering returns the numbers that the image has for the lanes of a group, and those that it would give.
func (t *TopicLanes) Numbering(group string) lane.Numbering {
	table := t.Table()
	if table == nil {
		table = t.successor()
	}
	if extent := (tableExtent{table.First, len(table.Lanes) + len(table.Numbered)}); extent != t.indexed {
		t.indexed = extent
		t.numberings = make(map[numberingKey]lane.Numbering)
	}
	key := numberingKey{table.FirstOf(group), t.tables.leader.Durable.Group(group).OrderInForce()}
	n, ok := t.numberings[key]
	if !ok {
		n = table.Numbering(group, key.order)
		t.numberings[key] = n
	}
	return n
}

func (t *TopicLanes) partitions() int32 {
	if topic := t.tables.leader.Durable.Topic(t.name); topic.Exists() && topic.ID == t.id {
		return topic.Partitions
	}
	return 0
}

// Produces reports whether the last survey found a client to be a producer of the topic. Its partition count must not change, or the
// records in its queues could overtake one another.
func (t *TopicLanes) Produces(c lane.Client) bool { return t.results[c].produces }

// Provide takes the next step towards a table that meets a group's needs. The group calls it again when it is woken.
func (t *TopicLanes) Provide(group string, needs *LaneNeeds) {
	r, table := t.tables.leader, t.Table()
	t.waiting[group] = struct{}{}
	for _, c := range needs.Members {
		t.usedAt[c] = r.Now
	}
	for _, v := range needs.Blanks {
		t.usedAt[v.Client] = r.Now
	}
	switch {
	case !t.free() || table == nil && len(needs.Scope)+len(needs.Blanks) == 0:
		return
	case len(needs.Lanes) > 0 && t.WhyNoLanes() != "":
		return
	case t.MustRelease(group):
		t.move(group)
		return
	}
	next, numbering := t.successor(), t.Numbering(group)
	highest, changed := numbering.Enter(next, needs.Lanes)
	count := numbering.Count(highest, next.Partitions)
	for _, v := range needs.Blanks {
		if blanks := min(v.Count, lane.MaxNumbers); next.CountOf(v.Client) < blanks {
			next.Show(v.Client, blanks)
			changed = true
		}
	}
	var unsurveyed []lane.Client
	for _, c := range needs.Scope {
		switch result, ok := t.results[c]; {
		case result.produces:
			if r.Now-result.at >= pollPause {
				unsurveyed = append(unsurveyed, c)
			}
		case count == 0 || next.CountOf(c) > highest:
		case !ok || r.Now-result.at > surveyValidFor:
			unsurveyed = append(unsurveyed, c)
		default:
			t.show(next, c, count)
			changed = true
		}
	}
	if holds := t.confine(needs); !needs.BlanksOnly && !lane.SameHolds(next.HoldsOf(group), holds) {
		next.Holds = append(slices.DeleteFunc(next.Holds, func(h lane.Hold) bool { return h.Group == group }), holds...)
		changed = true
	}
	switch {
	case len(unsurveyed) > 0:
		t.survey(unsurveyed)
	case changed || slices.ContainsFunc(needs.Members, t.lacksReach): // maintain sees to the other scoped clients
		t.propose(t.updateReach(next), nil)
	case t.staleCopiesDue(), t.AppliedByAll != table, needs.Confirms && t.Spread == event.SpreadUnconfirmed && r.Now >= t.surveyedAt+RetryDelay:
		t.survey(nil)
	}
}

// confine keeps needs.Holds from stopping another group. A fetch does not tell two groups apart that read one lane under one client id. Such a
// partition is not held at all, since lanes that run on together are level more often than some that wait beside others that do not.
func (t *TopicLanes) confine(needs *LaneNeeds) []lane.Hold {
	holds := slices.Concat(needs.Holds, needs.SharedHolds)
	for i := range needs.Holds {
		if h := &holds[i]; t.tables.leader.Durable.StopsOthers(t.name, t.id, h) {
			h.Clients = nil
		}
	}
	return holds
}

// KeepsHold reports whether the table has a matching hold of a group, and is not about to lose it.
func (t *TopicLanes) KeepsHold(group string, match func(lane.Hold) bool) bool {
	return slices.ContainsFunc(t.Table().HoldsOf(group), match) && (t.proposed == nil || slices.ContainsFunc(t.proposed.HoldsOf(group), match))
}

// MayHaveChallenge reports whether the table has a challenge of a group, or is about to get one.
func (t *TopicLanes) MayHaveChallenge(group string) bool {
	return t.Table().HasChallenge(group) || t.proposed.HasChallenge(group)
}

func (t *TopicLanes) free() bool {
	return !t.busy && t.tables.leader.Now >= t.retryAt && t.partitions() > 0
}

func (t *TopicLanes) successor() *lane.Table {
	table, partitions := t.Table(), t.partitions()
	if table == nil {
		return &lane.Table{Topic: t.name, ID: t.id, Sequence: 1, Partitions: partitions, First: lane.FirstFor(partitions)}
	}
	next := table.Successor()
	next.Resize(table.Real(partitions))
	return next
}

func (t *TopicLanes) propose(next *lane.Table, stored func()) {
	r := t.tables.leader
	t.busy, t.proposed = true, next
	failed := func(image.Code) {
		t.busy, t.proposed = false, nil
		t.retryAt = r.Now + RetryDelay
	}
	r.Propose(&image.LaneDiff{Diff: t.Table().DiffTo(next)}, &Waiter{Failed: failed, Committed: func(o image.Outcome) {
		if o.Stale {
			failed(o.Code)
			return
		}
		t.busy, t.proposed = false, nil
		t.tables.arm()
		if stored != nil {
			stored()
		}
		t.wake()
	}})
}

func (t *TopicLanes) survey(clients []lane.Client) {
	t.busy, t.surveyed = true, t.Table()
	t.surveyedAt = t.tables.leader.Now
	s := event.Survey{Topic: t.name, ID: t.id, Clients: clients, Narrow: t.narrows(), TakesDeadLetters: t.surveyed.TakesDeadLetters()}
	if t.surveyed != nil {
		s.Sequence = t.surveyed.Sequence
	}
	fx := &t.tables.leader.Effects
	fx.Lanes.Surveys = append(fx.Lanes.Surveys, s)
}

// Surveyed takes the result of a survey.
func (ts *LaneTables) Surveyed(s *event.Survey) {
	t := ts.topics[s.Topic]
	if t != nil && t.id == s.ID && s.Poll {
		t.takePoll(s)
		return
	}
	if t == nil || t.id != s.ID || !t.busy || t.surveyed != nil && t.surveyed.Sequence != s.Sequence {
		return // it belongs to an earlier term, or to a deleted topic
	}
	t.noteRises(s)
	t.takeStaleCopies(s)
	t.noteSilence(s)
	t.takeActivity(s)
	t.busy, t.AppliedByAll = false, t.surveyed
	t.Spread = s.Spread
	for _, c := range s.Clients {
		t.results[c] = surveyResult{produces: slices.Contains(s.Producers, c), at: ts.leader.Now}
	}
	for _, c := range s.ShownLately {
		t.usedAt[c] = ts.leader.Now
	}
	t.wake()
}

// The groups of a topic plan a few at a time. Other requests are served in between, and the later groups see several changes at once.
const (
	wokenTogether = 4
	wakePause     = 10 * time.Millisecond
)

func (t *TopicLanes) wake() {
	groups := slices.Sorted(maps.Keys(t.waiting))
	clear(t.waiting)
	for i, name := range groups {
		t.tables.WakeDelay = time.Duration(i/wokenTogether) * wakePause
		t.tables.Wake(name)
	}
	t.tables.WakeDelay = 0
}

// maintain makes the changes that no group asks for.
func (ts *LaneTables) maintain() {
	r := ts.leader
	for _, table := range r.Durable.LaneTables() {
		switch t := ts.Of(table.Topic); {
		case !t.free():
		case slices.ContainsFunc(table.Holds, ts.abandoned):
			next := t.successor()
			next.Holds = slices.DeleteFunc(next.Holds, ts.abandoned)
			t.propose(next, nil)
		case t.Retiring():
			t.renumber()
		case t.partitions() != table.Partitions || t.reachOutdated():
			t.propose(t.updateReach(t.successor()), nil)
		default:
			t.hideUnused(table)
		}
	}
	maps.DeleteFunc(ts.topics, func(name string, _ *TopicLanes) bool { return !r.Durable.Topic(name).Exists() })
	ts.expireStaleReaders()
	ts.arm()
}

// abandoned reports whether no group will end a hold.
func (ts *LaneTables) abandoned(h lane.Hold) bool {
	im := ts.leader.Durable.Group(h.Group)
	return im == nil || len(im.Members) == 0 || h.Until <= ts.leader.Wall
}

// hideUnused takes the clients out of the scope that are gone: for a while they have had no member, read no Metadata and not produced.
func (t *TopicLanes) hideUnused(table *lane.Table) {
	now := t.tables.leader.Now
	var unsurveyed, unused []lane.Client
	for _, v := range table.Scope {
		at, used := t.usedAt[v.Client]
		switch result, ok := t.results[v.Client]; {
		case !used:
			t.usedAt[v.Client] = now
		case now-at < scopeLinger || result.produces:
			if now-max(at, result.at) >= producerRecheck { // a daemon forgets its clients sooner than the scope does
				unsurveyed = append(unsurveyed, v.Client)
			}
		case !ok || now-result.at > surveyValidFor:
			unsurveyed = append(unsurveyed, v.Client)
		default:
			unused = append(unused, v.Client)
		}
	}
	maps.DeleteFunc(t.usedAt, func(c lane.Client, at time.Duration) bool { return now-at >= scopeLinger && table.CountOf(c) == 0 })
	maps.DeleteFunc(t.scope.clients, func(c lane.Client, _ *clientState) bool { _, used := t.usedAt[c]; return !used })
	maps.DeleteFunc(t.results, func(c lane.Client, _ surveyResult) bool { _, used := t.usedAt[c]; return !used })
	switch {
	case len(unused) > 0:
		next := t.successor()
		next.Scope = slices.DeleteFunc(next.Scope, func(v lane.ScopedClient) bool { return slices.Contains(unused, v.Client) })
		t.propose(next, nil)
	case len(unsurveyed) > 0:
		t.survey(unsurveyed)
	}
}

// Client returns the identity under which a member's client is shown lanes.
func (c *LaneConfig) Client(member image.Client) lane.Client {
	if c.AnyHost {
		return lane.Client{ID: member.ID}
	}
	return lane.Client(member)
}
