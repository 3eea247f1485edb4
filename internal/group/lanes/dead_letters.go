package lanes

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// An application may send a record of lane 101 to partition 101 of a dead-letter topic. Most producers fail at once if their copy of that
// topic's metadata lacks the number. So a member gets a lane only when the producers on its host can know its number:
//
//  1. From the moment at which lanes are switched on, provideDeadLetters has the dead-letter topics shown to those producers with blank
//     numbers. The count is a step ahead of the members', so that later lanes seldom wait.
//  2. When all daemons have applied that table, they close the connections of the producers that then read Metadata, and report the older
//     copies that may still be in use.
//  3. Until such a copy has expired, the target keeps the present cut and owners, and a note names the producer (awaitsProducers).
//
// A lane that must get an owner does not wait: one whose member has left, or that a park or a probe needs.

// ShowDeadLetters takes step 1 for a group that has lanes switched on, and needs none yet.
func ShowDeadLetters(g *kind.Group) {
	if !g.Leader.Config.Reached(version.V2) || Unfit(g) != "" {
		return
	}
	members := make(map[string][]lane.Client)
	for i := range g.Image.Members {
		for _, topic := range g.Image.TopicsOf(i) {
			members[topic] = append(members[topic], g.LaneState.Client(g.Image.Members[i].Client))
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(members)) {
		if g.Leader.Durable.Topic(topic).Exists() {
			g.LaneState.Tables.Of(topic).Poll(namedDeadLetters(g, topic), false)
			provideDeadLetters(g, topic, members[topic])
		}
	}
}

// namedDeadLetters returns the dead-letter topics whose names depend on the group.
func namedDeadLetters(g *kind.Group, topic string) []string {
	return append([]string{lane.CloudStreamDeadLetters(topic, g.Name)}, g.LaneState.Options(g.Name).DeadLetterTopics...)
}

// deadLettersOf returns the existing dead-letter topics of a group's topic, and whether they have been looked for.
func deadLettersOf(g *kind.Group, topic string) (names []string, known bool) {
	named := namedDeadLetters(g, topic)
	existing, known := g.LaneState.Tables.Of(topic).DeadLetterTopics(named)
	if len(existing) == 0 {
		return nil, known
	}
	return slices.DeleteFunc(append(lane.SpringDeadLetters(topic, existing), named...), func(name string) bool {
		return name == topic || !slices.Contains(existing, name)
	}), known
}

// provideDeadLetters has the producers beside some members shown the numbers of each dead-letter topic of a topic.
func provideDeadLetters(g *kind.Group, topic string, members []lane.Client) {
	names, _ := deadLettersOf(g, topic)
	if len(names) == 0 {
		return
	}
	t, count := g.LaneState.Tables.Of(topic), int32(0)
	for _, c := range members {
		count = max(count, t.Table().CountOf(c))
	}
	var blanks []lane.ScopedClient
	show := func(as func(member lane.Client) lane.Client) {
		for _, c := range members {
			blanks = append(blanks, lane.ScopedClient{Client: as(c), Count: count})
		}
	}
	if g.Leader.Config.Reached(version.V2) {
		count = lane.CountAhead(max(count, t.Numbering(g.Name).Count(0, g.Leader.Durable.Topic(topic).Partitions)))
		show(func(c lane.Client) lane.Client { return lane.AnyProducersAt(c.Host) })
		show(func(c lane.Client) lane.Client { return lane.ProducersNamed(c.ID) })
	} else { // a daemon of the last release would not translate the numbers of other producers
		show(func(c lane.Client) lane.Client { return lane.ProducersAt(c.Host) })
	}
	producers := len(blanks)
	show(func(c lane.Client) lane.Client { return c }) // for a topic that the operator has named, whatever their requests look like
	for i := 0; count > 0 && i < len(names); i++ {
		needs := &kind.LaneNeeds{Blanks: blanks[:producers], BlanksOnly: true}
		if slices.Contains(g.LaneState.Options(g.Name).DeadLetterTopics, names[i]) {
			needs.Blanks = blanks
		}
		g.LaneState.Tables.Of(names[i]).Provide(g.Name, needs)
	}
}

// showsProducers reports whether all daemons show a number of a topic to the producers beside a member, in each dead-letter topic.
func (pl *Planner) showsProducers(mb *Member, topic string, number int32) bool {
	if !pl.leader.Config.Reached(version.V2) || !pl.serves() {
		return true
	}
	names, known := deadLettersOf(pl.group, topic)
	return known && !slices.ContainsFunc(names, func(name string) bool {
		return !pl.lanes.Tables.Of(name).ShowsProducers(pl.lanes.Client(mb.Client).Host, number)
	})
}

// awaitsProducers returns the time until which a producer beside a member may lack the number of a lane that the member is to get; 0 if none
// does.
func (pl *Planner) awaitsProducers(mb *Member, l partitionRange) (until time.Duration) {
	if !pl.leader.Config.Reached(version.V2) || !pl.serves() || pl.isInCut(l) && pl.hasLanes(l.key) && pl.holdsPiece(mb, l) { // a part of its lane has another number
		return 0
	}
	topic := l.key.Topic
	names, known := deadLettersOf(pl.group, topic)
	if !known && !pl.isInCut(l) {
		return pl.leader.Now + layout.LookupInterval
	}
	number, numbered := NumberOf(pl.group, l.key, l.slots)
	if !numbered || pl.lanes.Options(pl.group.Name).Force {
		return 0
	}
	for _, name := range names {
		stale := pl.lanes.Tables.Of(name).LastStaleCopy(pl.lanes.Client(mb.Client).Host, number)
		if stale.Until == 0 {
			continue
		}
		until = max(until, stale.Until)
		pl.noteWait("lanes of topic " + topic + " wait until " + layout.Moment(pl.leader.Wall+(stale.Until-pl.leader.Now).Milliseconds()) +
			": client id " + strconv.Quote(stale.ID) + " on host " + stale.Host + " may send dead letters to topic " + name +
			", and must first refresh its metadata; if it sends none by partition number, use --force")
	}
	return until
}

// isInCut reports whether the group has split a partition into a lane.
func (pl *Planner) isInCut(l partitionRange) bool {
	return pl.hasLanes(l.key) && pl.partitionOf(l.key).LaneAt(l.slots.Lo) == l.slots
}
