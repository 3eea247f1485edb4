package group

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/classic"
	"github.com/coordinatord/coordinatord/internal/group/consumer"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/internal/group/streams"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
)

// This file loads and unloads groups, and converts them between kinds. No other file of the package names the kinds.

// loadedGroup is the leader's volatile state of a group.
type loadedGroup struct {
	kind.Group
	id        kindID    // identifies the loaded kind
	successor kind.Kind // prepares a conversion to a range group; nil if there is none
	place     int       // index in Machine.order

	lanesTimer   kind.Deadline // when a conversion for lanes is considered again
	lanesRetryAt time.Duration // the earliest time for that, after an attempt
	lanesRefused string        // why the group cannot be converted
	toolUntil    time.Duration // see hasTool

	suspendedUntil time.Duration // its return to Kafka waits for a park until then
}

// kindID names a kind of group.
type kindID uint8

const (
	classicKind kindID = iota
	rangeKind
	consumerKind
	streamsKind
)

// kindOf returns the kind of an image, which may be nil.
func kindOf(im *image.Group) kindID {
	switch {
	case im.IsRange():
		return rangeKind
	case im.IsConsumer():
		return consumerKind
	case im.IsStreams():
		return streamsKind
	}
	return classicKind
}

// newKind returns the kind that matches the group's image.
func newKind(g *kind.Group) kind.Kind {
	switch kindOf(g.Image) {
	case rangeKind:
		return ranges.New(g)
	case consumerKind:
		return consumer.New(g)
	case streamsKind:
		return streams.New(g)
	case classicKind:
	}
	return classic.New(g)
}

// outdated reports whether the image has another kind than the loaded one.
func (g *loadedGroup) outdated() bool { return g.id != kindOf(g.Image) }

// enter returns a loaded group for an event, converted to the kind of its image; nil if the group is unloaded or missing. The image may
// change its kind at any time: a record that was reported as failed can still be committed.
func (m *Machine) enter(name string) *loadedGroup {
	g := m.entered
	if g == nil || g.Name != name {
		g = m.loaded[name]
		m.entered = g
	}
	if g != nil && g.outdated() {
		return m.switchKind(g)
	}
	return g
}

// switchKind replaces the loaded kind with that of the image. It returns the group, or nil if the group was then unloaded.
func (m *Machine) switchKind(g *loadedGroup) *loadedGroup {
	conversion := g.Kind.Deactivate()
	g.id = kindOf(g.Image)
	if g.id == rangeKind && g.successor != nil {
		g.Kind, g.successor = g.successor, nil
	} else {
		g.Kind = newKind(&g.Group)
	}
	g.Kind.Activate(&conversion)
	later := len(g.Queue)
	for _, ev := range conversion.Requests {
		m.redispatch(ev)
	}
	g.Queue = slices.Concat(g.Queue[later:], g.Queue[:later]) // earlier requests stay ahead
	m.unloadIfIdle(g)
	return m.loaded[g.Name]
}

// convertFor handles a join that needs a range group. The successor proposes the record that converts the group, and takes over in
// switchKind when the image has changed.
func (g *loadedGroup) convertFor(j *event.Join) {
	if g.successor == nil {
		g.successor = ranges.New(&g.Group)
	}
	g.successor.Join(j)
}

// unfitForLanes returns why the present members of a group cannot hold lanes; "" if they can.
func unfitForLanes(g *kind.Group) string {
	if g.Image.IsStreams() {
		return "it is a streams group, whose tasks own whole partitions; give the application a view (coordinatord views create)"
	}
	return ranges.Unfit(g)
}

// viewAmong returns the first view among topics, or "".
func viewAmong(cfg *kind.Config, topics []string) string { return ranges.ViewAmong(cfg, topics) }

// bringsAssignor reports whether a consumer that is no worker offers no assignor that the coordinator may replace.
func bringsAssignor(j *event.Join) bool { return !ranges.IsPlainJoin(j) }

// addStoredFindings adds the findings that a group has whatever its kind.
func (m *Machine) addStoredFindings(d *event.LaneDescription) {
	for _, f := range ranges.StoredFindings(m.groupNamed(d.Group)) {
		if d.Options.Force {
			f = f.Forced()
		}
		d.Add(f)
	}
}

func (g *loadedGroup) rememberHabits() { ranges.RememberHabits(&g.Group) }

// convertForLanes proposes the conversion of a group that has lanes switched on, if it needs them, or returns why that is impossible. again
// says that the outcome is open: a topic is not known yet, or the proposal may fail.
func (g *loadedGroup) convertForLanes() (why string, again bool) {
	if why = unfitForLanes(&g.Group); why != "" {
		return why, false
	}
	if g.hasTool() {
		return "", true
	}
	wants, complete := ranges.WantsLanes(&g.Group)
	if !wants {
		return "", !complete
	}
	successor := ranges.New(&g.Group)
	g.successor, g.lanesRetryAt = successor, g.Leader.Now+kind.RetryDelay
	return successor.ConvertForLanes(), true
}

// listLogEnds looks for a backlog in a group that is no range group, and could share one through lanes.
func (g *loadedGroup) listLogEnds() {
	if g.Leader.Config.Lanes.Enabled && g.Image != nil && len(g.Image.Members) > 1 && g.lanesRefused == "" && g.LaneState.Mode(g.Name).Enabled() {
		ranges.ListLogEnds(&g.Group)
	}
}

// showDeadLetters prepares the dead-letter topics of a group that has lanes switched on, and needs none yet.
func (g *loadedGroup) showDeadLetters() {
	if g.Leader.Config.Lanes.Enabled && g.Image != nil && len(g.Image.Members) > 0 && g.LaneState.Mode(g.Name).Enabled() {
		ranges.ShowDeadLetters(&g.Group)
	}
}

// backlogWantsLanes takes the results, and reports whether they show a backlog that the members do not share.
func (g *loadedGroup) backlogWantsLanes(results []event.Backlog) bool {
	return g.Image != nil && ranges.NoteLoads(&g.Group, results) && g.Leader.Now < g.Loads.UnevenUntil
}

// describeUse adds how many consumers a group can use.
func (m *Machine) describeUse(d *event.LaneDescription) {
	ranges.DescribeUse(m.groupNamed(d.Group), d)
}

// groupNamed returns the state of a loaded group, or else one without a kind.
func (m *Machine) groupNamed(name string) *kind.Group {
	if g := m.loaded[name]; g != nil {
		return &g.Group
	}
	return new(m.newGroup(name))
}

func stepProbe(g *kind.Group, p *kind.Probing) { ranges.StepProbe(g, p) }

func stepRetries(g *kind.Group, p *kind.Probing) { ranges.StepRetries(g, p) }

func (m *Machine) wantsRetries(name string) bool {
	return ranges.WantsRetries(m.image.Group(name), m.lanes.Options(name).Retries)
}

func (m *Machine) retryNotes(name string) []string { return ranges.RetryNotes(m.groupNamed(name)) }

// Readers returns who reads each lane and whole partition of a group, for the judgement of its stalls.
func (m *Machine) Readers(name string) progress.Readers {
	if g := m.loaded[name]; g != nil {
		return ranges.Readers(&g.Group)
	}
	return nil
}

// endParks retries the parked slots of a group that a function selects, since it cannot keep them from its members.
func (m *Machine) endParks(name, why string, ends func(image.ParkedSlot) bool) {
	ranges.EndParks(m.groupNamed(name), why, ends)
}

// resumeLanesFor handles the first heartbeat to an empty group that has left a partition split.
func (g *loadedGroup) resumeLanesFor(h *event.ConsumerHeartbeat) bool {
	if h.Epoch != event.EpochJoin || g.successor != nil || g.Image.IsStreams() || !ranges.ResumesLanes(&g.Group, topicsOf(h)) {
		return false
	}
	successor := ranges.New(&g.Group)
	g.successor = successor
	successor.AwaitConversion(h)
	return true
}

// needsLanes reports whether a join has to convert the group for lanes before it is answered.
func (g *loadedGroup) needsLanes(j *event.Join) bool {
	return j.Subscription != nil && (ranges.ResumesLanes(&g.Group, j.Subscription.Topics) || ranges.SplitsAtJoin(&g.Group, j)) && ranges.IsPlainJoin(j)
}

// convertForNewcomers replaces a classic rebalance that has just begun, if its new members have come to outnumber the partitions.
func (g *loadedGroup) convertForNewcomers() {
	c, ok := g.Kind.(*classic.Group)
	if !ok || g.successor != nil || !g.LaneState.Mode(g.Name).Enabled() {
		return
	}
	if joins := c.Newcomers(); ranges.SplitsForJoins(&g.Group, joins) {
		c.CallOffRebalance()
		for _, j := range joins {
			g.convertFor(j)
		}
	}
}

// laneTopicGrown tells the classic groups that a topic with lanes has more partitions. The other kinds compare the image's topics themselves.
func (m *Machine) laneTopicGrown(t *image.Topic) {
	for _, g := range slices.Clone(m.order) {
		if c, ok := g.Kind.(*classic.Group); ok && !g.outdated() {
			c.LaneTopicGrown(t)
		}
	}
}

// upgradeFor handles a heartbeat that needs a consumer group.
func (g *loadedGroup) upgradeFor(h *event.ConsumerHeartbeat) { consumer.Upgrade(&g.Group, h) }

// checkStreamsHeartbeat validates a request without regard to its group, and returns its refusal or nil.
func checkStreamsHeartbeat(h *event.StreamsHeartbeat) *kind.Refusal { return streams.CheckRequest(h) }

// streamsHeartbeat passes a heartbeat to a streams group, or converts the group for it.
func (g *loadedGroup) streamsHeartbeat(h *event.StreamsHeartbeat) {
	s, ok := g.Kind.(*streams.Group)
	switch {
	case g.successor != nil && g.State == kind.StateEmpty && h.Epoch == event.EpochJoin: // a range member was first
		g.Leader.Fail(h, image.CoordinatorLoadInProgress)
	case ok:
		s.StreamsHeartbeat(h)
	default:
		streams.Convert(&g.Group, h)
	}
}

// eachKind calls f for the loaded kind and for its successor.
func (g *loadedGroup) eachKind(f func(kind.Kind)) {
	f(g.Kind)
	if g.successor != nil {
		f(g.successor)
	}
}

// reader returns the kind that completes descriptions and fetched offsets of a group; nil if the image is enough. Unlike enter it has no
// side effects.
func (m *Machine) reader(im *image.Group) kind.Kind {
	if g := m.loaded[im.Name]; g != nil && !g.outdated() {
		return g.Kind
	}
	if len(im.Members) == 0 && !im.HasMemberEpochs() {
		return nil
	}
	unloaded := m.newGroup(im.Name)
	return newKind(&unloaded)
}

// create loads a group that has no image yet, as a classic group.
func (m *Machine) create(name string) *loadedGroup {
	g := m.addLoaded(name)
	first := classic.New(&g.Group)
	g.Kind = first
	first.Create()
	return g
}

// load builds the volatile state of a group from its image.
func (m *Machine) load(name string) *loadedGroup {
	g := m.addLoaded(name)
	g.Kind, g.id = newKind(&g.Group), kindOf(g.Image)
	g.Kind.Activate(nil)
	g.Kind.Proceed()
	return g
}

func (m *Machine) addLoaded(name string) *loadedGroup {
	g := &loadedGroup{Group: m.newGroup(name), place: len(m.order)}
	g.Observed.Inherit(g.Image)
	m.loaded[g.Name] = g
	m.order = append(m.order, g)
	return g
}

// idle reports whether the volatile state adds nothing to the image.
func (g *loadedGroup) idle() bool {
	return !g.Busy && g.successor == nil && len(g.PendingMembers) == 0 && len(g.Queue) == 0 && g.Kind.Idle()
}

// unloadIfIdle drops a successor without waiting requests, and the volatile state of an idle group.
func (m *Machine) unloadIfIdle(g *loadedGroup) {
	if g.successor != nil && g.successor.Idle() {
		g.successor.Deactivate()
		g.successor = nil
	}
	if g.Kind == nil || !g.idle() {
		return
	}
	g.Kind.Deactivate()
	m.leader.Timers.Disarm(&g.lanesTimer)
	g.Kind, m.entered = nil, nil
	delete(m.loaded, g.Name)
	last := len(m.order) - 1
	m.order[last].place = g.place
	m.order[g.place] = m.order[last]
	m.order[last] = nil
	m.order = m.order[:last]
}

// markKind sets the type of a listed group, which need not be loaded.
func markKind(listed *event.ListedGroup, im *image.Group) {
	listed.Type, listed.IsRange = "classic", im.IsRange()
	if im.IsConsumer() {
		listed.Type = "consumer"
	} else if im.IsStreams() {
		listed.Type = image.StreamsProtocolType
	}
}

func (m *Machine) changePark(c *event.ChangePark) {
	if c.Op != image.OpPark || !m.postponesPark(c) {
		ranges.ChangePark(m.groupNamed(c.Group), c)
	}
}

func (m *Machine) newGroup(name string) kind.Group { return kind.NewGroup(&m.leader, &m.lanes, name) }

// beginLimit makes sure that the fetches of all members can be recognized.
func (m *Machine) beginLimit(name string) {
	if g := m.enter(name); g != nil {
		if c, ok := g.Kind.(*classic.Group); ok {
			c.RenewClients()
		}
	}
}
