package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// laneKind is a kind of group whose members can hold lanes.
type laneKind interface {
	LanesChanged()
	ListBacklogs()
	Interest() observe.Interest
	Inspected(accessChanged bool)
	BacklogsFound(results []event.Backlog)
	DescribeLanes(d *event.LaneDescription)
	LanesLevelled(pi *image.PartitionImage) bool
	Challenge(client image.Client, memberID *string, topics []event.FetchedTopic)
	LaneResumed(topic string, id image.TopicID, l lane.Lane)
}

// lanesChanged lets a group act on a new mode, table or survey.
func (m *Machine) lanesChanged(name string) {
	m.stepProbe(name)
	g := m.enter(name)
	if g == nil {
		return
	}
	if r, ok := g.Kind.(laneKind); ok {
		r.LanesChanged()
		return
	}
	m.considerLanes(g)
	m.unloadIfIdle(g)
}

// considerLanes converts a stable classic group or a consumer group that has lanes switched on, if it needs them.
func (m *Machine) considerLanes(g *loadedGroup) {
	if _, converted := g.Kind.(laneKind); !m.leader.Config.Lanes.Enabled || converted || g.Busy || g.successor != nil || g.Image == nil || len(g.Image.Members) == 0 ||
		g.State == kind.StatePreparing || g.State == kind.StateCompleting || m.leader.Now < g.lanesRetryAt {
		return
	}
	if !m.lanes.Mode(g.Name).Enabled() {
		if m.LanesOn(g.Name) {
			m.reconsiderLanes(g) // a hand-over keeps them off for now
		} else {
			m.endParks(g.Name, "the group has no lanes", isRevoking)
		}
		return
	}
	why, again := g.convertForLanes()
	if why != "" && !again {
		m.endParks(g.Name, "the group cannot have lanes", isRevoking)
	}
	if again {
		m.reconsiderLanes(g)
	}
	if why != "" && why != g.lanesRefused {
		m.leader.Notice(event.Notice{Kind: event.LanesWithheld, Group: g.Name, Generation: g.Generation, Reason: why})
	}
	g.lanesRefused = why
}

func isRevoking(s image.ParkedSlot) bool { return s.Revoking }

func everyPark(image.ParkedSlot) bool { return true }

func (m *Machine) reconsiderLanes(g *loadedGroup) {
	if g.lanesTimer.Action == nil {
		g.lanesTimer = g.NewDeadline(func() { m.considerLanes(g) })
	}
	m.leader.Timers.Arm(&g.lanesTimer, m.leader.Now+kind.RetryDelay)
}

// LanesOn reports whether a group has lanes switched on, by its own mode or by the setting. It may be called on a follower.
func (m *Machine) LanesOn(group string) bool { return m.lanesOnIn(group, m.image.LaneMode(group)) }

// servesLanes reports whether the members of a group may be given lanes.
func (m *Machine) servesLanes(group string) bool { return m.LanesOn(group) || m.lanes.Levels(group) }

func (m *Machine) lanesOnIn(group string, mode lane.Mode) bool {
	c := &m.leader.Config.Lanes
	return mode.Enabled() || mode == lane.Default && c.Groups != nil && c.Groups(group)
}

// lanesLookedUp passes the results of lookups to their groups and tables.
func (m *Machine) lanesLookedUp(results *event.LanesLookedUp) {
	for i := range results.Surveys {
		m.lanes.Tables.Surveyed(&results.Surveys[i])
	}
	for i := range results.Inspections {
		m.takeInspection(&results.Inspections[i])
	}
	for i := range results.Backlogs {
		if b := &results.Backlogs[i]; b.ForOrder {
			m.lanes.TakeOrderLookup(b)
		}
	}
	results.Backlogs = slices.DeleteFunc(results.Backlogs, func(b event.Backlog) bool { return b.ForOrder || b.Order != m.image.Group(b.Group).OrderInForce() })
	slices.SortStableFunc(results.Backlogs, func(a, b event.Backlog) int { return strings.Compare(a.Group, b.Group) })
	for rest := results.Backlogs; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Group == rest[0].Group {
			n++
		}
		if others := m.takeProbeLookups(rest[:n]); len(others) > 0 {
			m.takeBacklogs(others)
		}
		rest = rest[n:]
	}
}

// takeBacklogs takes results of one group.
func (m *Machine) takeBacklogs(results []event.Backlog) {
	for i := range results {
		m.leveller.take(&results[i])
	}
	if r := m.laneKindOf(results[0].Group); r != nil {
		r.BacklogsFound(results)
	} else if g := m.loaded[results[0].Group]; g != nil && g.backlogWantsLanes(results) {
		m.considerLanes(g)
	}
}

func (m *Machine) listBacklogs() {
	m.lanes.ResumeOrders()
	m.listProbeLookups()
	for _, g := range m.order {
		if r, ok := g.Kind.(laneKind); ok {
			r.ListBacklogs()
			m.leveller.watch(g.Image)
		} else {
			m.lanes.AdoptOrder(g.Name)
			g.listLogEnds()
			g.showDeadLetters()
		}
		m.listInspection(g)
	}
	m.leveller.list()
	for i := range m.leader.Effects.Lanes.Backlogs {
		b := &m.leader.Effects.Lanes.Backlogs[i]
		b.Order = m.image.Group(b.Group).OrderInForce()
	}
	m.lanes.ListOrderLookups()
}

func (m *Machine) laneKindOf(name string) laneKind {
	if g := m.enter(name); g != nil {
		r, _ := g.Kind.(laneKind)
		return r
	}
	return nil
}

func (m *Machine) listLanes(l event.ListLanes) {
	names := m.image.SwitchedGroups()
	for _, im := range m.image.Groups() {
		names = append(names, im.Name)
	}
	slices.Sort(names)
	var r event.ListLanesResult
	for _, name := range slices.Compact(names) {
		if d := m.describeLanes(name); d != nil {
			r.Groups = append(r.Groups, *d)
		}
	}
	m.leader.Reply(l.Req, r)
}

// describeLanes returns nil for a group that has neither a mode, nor lanes by the setting, nor a split partition.
func (m *Machine) describeLanes(name string) *event.LaneDescription {
	d := event.LaneDescription{Group: name, Mode: m.lanes.Mode(name), BySetting: m.image.LaneMode(name) == lane.Default, Repeated: m.lanes.Repeated[name]}
	d.Options, d.Order = m.lanes.Options(name), m.lanes.Order(name)
	d.NoMergeByDefault = m.lanes.NoMergeByDefault(name)
	if im := m.image.Group(name); im != nil {
		d.Members = len(im.Members)
		d.Levelling = m.lanes.Levels(name)
		countLanes(&d, im)
	}
	configured := m.lanes.ConfiguredMode(name)
	if d.BySetting && !configured.Enabled() && m.image.Group(name).SplitPartitions() == nil && d.Options.IsZero() {
		return nil
	}
	if g := m.loaded[name]; g != nil {
		if r, ok := g.Kind.(laneKind); ok {
			r.DescribeLanes(&d)
		} else if g.lanesRefused != "" && d.Mode.Enabled() {
			d.Add(lane.Finding{Kind: lane.Withheld, Cause: lane.CauseAssignor, Text: g.lanesRefused})
		}
	}
	if d.Mode.Enabled() {
		m.addStoredFindings(&d)
	}
	if r := m.lanes.Releases[name]; r != nil && r.Blocked {
		d.Add(blockedFinding(m.image.Group(name)))
	}
	m.admission.describeRefusal(m.groupNamed(name), &d)
	m.describeUse(&d)
	m.describeRate(&d)
	m.describeProbe(&d)
	if note := m.orderNote(name); note != "" {
		d.Notes = append(d.Notes, note)
	}
	d.Mode = configured
	if configured.Enabled() && m.lanes.Releases[name] != nil {
		d.Notes = append(d.Notes, "no partition is split further during the group's hand-over between the daemon and Kafka; on Kafka it has no lanes")
		if m.MaxRate(name) > 0 {
			d.Notes = append(d.Notes, rateEndsOnKafka)
		}
	}
	return &d
}

// countLanes adds the split partitions. It only notes those of a topic that the members have dropped, since no wait would merge them.
func countLanes(d *event.LaneDescription, im *image.Group) {
	split := im.SplitPartitions()
	if split == nil {
		return
	}
	subscribed := im.Subscribed()
	for _, pi := range split {
		if len(im.Members) == 0 || subscribed.Unknown || subscribed.Has(pi.Topic) {
			d.Split++
			d.Lanes += len(pi.Lanes.Starts)
			d.Spread += pi.Spread()
		} else if note := "topic " + pi.Topic + " keeps its lanes until a member subscribes to it again"; !slices.Contains(d.Notes, note) {
			d.Notes = append(d.Notes, note)
		}
	}
}

// fetchLanes fills in the commits of lane numbers, without a leader epoch.
func (m *Machine) fetchLanes(im *image.Group, topics []event.FetchedTopic, requireStable bool) {
	for _, t := range topics {
		table := m.image.LaneTable(t.Topic)
		if table == nil || im == nil || table.ID != t.ID || m.image.App(im.Name).Scaled() {
			continue
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			l, ok := table.Lane(p.Partition)
			if !ok {
				continue
			}
			if table.OrderOf(p.Partition) != im.Order { // its slots are not those of the group's progress
				l.Range = keyrange.Whole()
			} else if r := m.laneKindOf(im.Name); r != nil {
				r.LaneResumed(table.Topic, table.ID, l)
			}
			c := laneCommit(im, table, l)
			*p = event.FetchedPartition{Partition: p.Partition, Offset: c.Offset, Metadata: c.Metadata, LeaderEpoch: keyrange.NoLeaderEpoch}
			if requireStable && im.Undecided(t.Topic, l.Partition, l.Range) {
				p.Offset, p.Code = -1, image.UnstableOffsetCommit
				p.Metadata = ""
			}
		}
	}
}

func laneCommit(im *image.Group, table *lane.Table, l lane.Lane) image.LaneCommit {
	low, ok := im.Committed(table.Topic, table.ID, l.Partition)
	if !ok {
		return image.LaneCommit{Offset: -1}
	}
	if im.Ranges != nil {
		if pi := im.Ranges.Partition(table.Topic, table.ID, l.Partition); pi != nil {
			return pi.LaneCommit(l.Range)
		}
	}
	return image.LaneCommit{Offset: low.Offset}
}
