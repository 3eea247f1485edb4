package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// setLanes stores the lane mode of a group, and its options.
func (m *Machine) setLanes(s *event.SetLanes) {
	req, name := s.Req, strings.Clone(s.Group)
	record, refusal := m.laneSwitchRecord(name, s)
	if record == nil {
		m.leader.Reply(req, refusal)
		return
	}
	if m.switching == nil {
		m.switching = make(map[string]*image.LaneSwitch)
	}
	m.switching[name] = record
	endsParks, wasLimited := m.endsParks(name, record.Mode), m.MaxRate(name) > 0
	m.leader.Delayed++
	respond := func(code image.Code) {
		if m.switching[name] == record {
			delete(m.switching, name)
		}
		m.leader.Delayed--
		m.leader.Reply(req, event.SetLanesResult{Code: code})
	}
	m.leader.Propose(record, &kind.Waiter{Failed: respond, Abandoned: respond, Committed: func(image.Outcome) {
		delete(m.lanes.Repeated, name)
		m.leader.Notice(event.Notice{Kind: event.LanesSwitched, Group: name, Value: record.Mode.String(), Reason: record.Mode.String()})
		respond(image.None)
		if endsParks {
			m.endParks(name, "lanes are switched off", everyPark)
		}
		if !wasLimited && m.MaxRate(name) > 0 {
			m.beginLimit(name)
		}
		m.lanesChanged(name)
	}})
}

// laneSwitchRecord returns the record that a request asks for, or nil and the refusal.
func (m *Machine) laneSwitchRecord(name string, s *event.SetLanes) (*image.LaneSwitch, event.SetLanesResult) {
	update := lane.Update{Mode: s.Mode, Keep: s.Keep}
	if s.Options != nil {
		update.Options = *s.Options
	}
	current := m.image.LaneSwitch(name)
	if proposed := m.switching[name]; proposed != nil {
		current = proposed.Switch()
	}
	current = m.withInheritedOrder(name, current)
	next := update.Apply(current)
	onlyV1 := !m.lanes.StoresV2(name)
	tooEarly := onlyV1 && !next.FitV1()
	if onlyV1 {
		next = next.AsV1()
		next.NoMerge = false
	}
	// A first split may be applied before this record, which must not pass for a forced one then.
	maySplit := !current.ForcedOff() && m.image.Group(name).SplitPartitions() == nil
	next.Level = next.Mode == lane.Off && !s.EndParks && (maySplit || m.lanes.MayLevel(name))
	group, cfg := m.newGroup(name), &m.leader.Config
	refusal := event.SetLanesResult{Code: image.InvalidConfig}
	switch why, invalid := unfitForLanes(&group), next.Validate(); {
	case name == "":
		refusal = event.SetLanesResult{Code: image.InvalidGroupID, Message: "the group id is empty"}
	case next.Mode > lane.Off:
		refusal.Message = "the lane mode is not known"
	case invalid != nil:
		refusal.Message = invalid.Error()
	case !cfg.Lanes.Enabled || cfg.Assign == nil:
		refusal.Message = "this coordinator has no lanes"
	case tooEarly:
		refusal.Message = lane.OptionTooEarly
	case next.SkipTo != "" && len(next.RetryAfter) == 0:
		refusal.Message = lane.SkipNeedsRetries
	case next.Mode.Enabled() && why != "":
		refusal.Message = why
	case next.MaxRate > 0 && m.lanesOnIn(name, next.Mode) && group.Image.HasWorkers():
		refusal.Message = workersAndRate
	case m.whyNotOrdered(name, current, next) != "":
		refusal.Message = m.whyNotOrdered(name, current, next)
	case m.endsParks(name, next.Mode) && !s.EndParks:
		refusal.Message = parksText(group.Image.Parked())
	default:
		return image.NewLaneSwitch(name, next), event.SetLanesResult{}
	}
	return nil, refusal
}

// endsParks reports whether a mode takes away the lanes that parked keys depend on. A group of workers needs none.
func (m *Machine) endsParks(name string, mode lane.Mode) bool {
	im := m.image.Group(name)
	return im.HasParks() && m.LanesOn(name) && !m.lanesOnIn(name, mode) &&
		(len(im.Ranges.Members) == 0 || slices.ContainsFunc(im.Ranges.Members, func(mb image.RangeMember) bool { return mb.Plain }))
}

// parksText says how much would repeat without lanes.
func parksText(slots []image.ParkedSlot) string {
	var total, most int64
	for i, s := range slots {
		if i > 0 && (s.Topic != slots[i-1].Topic || s.Partition != slots[i-1].Partition) {
			total += most
			most = 0
		}
		most = max(most, s.Ahead-s.Committed)
	}
	return fmt.Sprintf("the group has parked keys (%d): without lanes their records are delivered, and up to %d records of other keys repeat; "+
		"retry or skip them first, or use --force", len(slots), total+most)
}

func (m *Machine) checkLanes(c event.CheckLanes) {
	d := m.describeLanes(c.Group)
	if d == nil {
		d = &event.LaneDescription{Group: c.Group, Mode: lane.Off, BySetting: true}
		m.describeUse(d)
	}
	group := m.newGroup(c.Group)
	if group.Image != nil {
		d.Members = len(group.Image.Members)
	}
	if why := unfitForLanes(&group); why != "" {
		d.Add(lane.Finding{Kind: lane.Withheld, Cause: lane.CauseAssignor, Text: why})
	}
	m.addStoredFindings(d)
	m.leader.Reply(c.Req, event.CheckLanesResult{Exists: group.Image != nil, Lanes: *d})
}
