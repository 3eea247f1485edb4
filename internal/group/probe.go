package group

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

// This file drives the probes, and the retries of parked keys. A group of any kind is watched, and becomes a range group only when its probe begins.

// probeInterval is the longest time between two steps of a probe.
const probeInterval = time.Second

// stepProbe creates, steps or drops the probe of a group, and reports whether the group has to plan again.
func (m *Machine) stepProbe(name string) (changed bool) {
	r := &m.leader
	p := m.lanes.Probes[name]
	watches, retries := m.wantsProbe(name, p), m.wantsRetries(name)
	if !watches && !retries {
		if p != nil {
			r.Timers.Disarm(&p.Timer)
			delete(m.lanes.Probes, name)
		}
		return p != nil && p.Running()
	}
	g := m.groupNamed(name)
	if p == nil {
		own := g.Name
		p = &kind.Probing{Timer: kind.Deadline{Action: func() { m.advanceProbe(own) }}}
		m.lanes.Probes[own] = p
	}
	r.Timers.Arm(&p.Timer, r.Now+probeInterval)
	before := p.Version()
	if retries || p.Retrier.Busy() {
		stepRetries(g, p)
	}
	if !watches {
		p.Probe, p.Parks = probe.Probe{}, nil
	} else if !p.Retrier.Disturbs() {
		stepProbe(g, p)
	}
	return p.Version() != before
}

// wantsProbe reports whether a group is to be watched. p is its present probe, or nil.
func (m *Machine) wantsProbe(name string, p *kind.Probing) bool {
	if m.lanes.Options(name).ParkAfter <= 0 || !m.LanesOn(name) { // not by LaneMode, which is off while an empty group may return to Kafka
		return false
	}
	im := m.image.Group(name)
	return im != nil && !im.IsPaused() && (len(im.Members) > 0 || m.leader.Wall-im.StateTime < probe.MemberPatience.Milliseconds() || p != nil && p.Running())
}

func (m *Machine) advanceProbe(name string) {
	if m.stepProbe(name) {
		m.lanesChanged(name)
	}
}

// listProbeLookups asks the questions of all probes. Those about one log share a lookup.
func (m *Machine) listProbeLookups() {
	for _, name := range slices.Sorted(maps.Keys(m.lanes.Probes)) {
		lookups, byLog := m.leader.Effects.Lanes.Backlogs, make(map[probe.Log]int)
		for _, q := range m.lanes.Probes[name].Questions() {
			if _, begun := byLog[q.Log]; !begun {
				byLog[q.Log] = len(lookups)
				lookups = append(lookups, m.probeLookup(name, &q))
			}
			if b := &lookups[byLog[q.Log]]; q.Most > 0 {
				b.List = q.Most
				b.Ranges = append(b.Ranges, event.RangeBacklog{Range: q.Range, From: q.From})
			}
		}
		for _, q := range m.lanes.Probes[name].Retrier.Questions() {
			b := m.probeLookup(name, &q)
			b.ForRetry, b.List = true, q.Most
			b.Ranges = []event.RangeBacklog{{Range: q.Range, From: q.From}}
			lookups = append(lookups, b)
		}
		m.leader.Effects.Lanes.Backlogs = lookups
	}
}

// probeLookup returns the lookup for the log of a question.
func (m *Machine) probeLookup(name string, q *probe.Question) event.Backlog {
	of := event.GroupPartition{Group: name, Topic: q.Topic, ID: q.ID, Partition: q.Partition}
	return event.Backlog{GroupPartition: of, AskedAt: m.leader.Now, ForProbe: true, WithAborted: q.Aborted}
}

// takeProbeLookups takes the results for the probe from those of one group, and returns the others.
func (m *Machine) takeProbeLookups(results []event.Backlog) []event.Backlog {
	forProbe := func(b event.Backlog) bool { return b.ForProbe }
	if !slices.ContainsFunc(results, forProbe) {
		return results
	}
	name := results[0].Group
	for i := range results {
		if b, p := &results[i], m.lanes.Probes[name]; b.ForProbe && b.Code == 0 && p != nil {
			answerProbe(p, b, m.leader.Now)
		}
	}
	m.advanceProbe(name)
	return slices.DeleteFunc(slices.Clone(results), forProbe)
}

func answerProbe(p *kind.Probing, b *event.Backlog, now time.Duration) {
	a := probe.Answer{
		Start: b.Start, End: b.Limit, Took: now - b.AskedAt,
		Topic: b.Topic, ID: b.ID, Partition: b.Partition,
	}
	take := func() { p.Take(&a, now) }
	if b.ForRetry {
		take = func() { p.Retrier.Take(&a) }
	} else {
		take()
	}
	for i, records := range b.Records {
		r := &b.Ranges[i]
		a.Question = probe.Question{Log: a.Log, Range: r.Range, From: r.From, Most: b.List, Aborted: b.WithAborted}
		a.Next, a.Records = r.Next.Offset, records
		take()
	}
}

// probeInterest returns how much the probe of a group depends on its inspections.
func (m *Machine) probeInterest(name string) observe.Interest {
	switch p := m.lanes.Probes[name]; {
	case p == nil:
	case p.Running(), p.Retrier.Busy():
		return observe.Probing
	case p.Resting():
		return observe.Backlog
	}
	return observe.Unsplit
}

// noteReset ends the probe of an empty group whose offsets an operator sets.
func (m *Machine) noteReset(name string) {
	if p, im := m.lanes.Probes[name], m.image.Group(name); p != nil && im != nil && len(im.Members) == 0 {
		p.Cancel("the group's offsets are being set")
	}
}

func (m *Machine) describeProbe(d *event.LaneDescription) {
	d.Notes = append(d.Notes, m.retryNotes(d.Group)...)
	p := m.lanes.Probes[d.Group]
	if p == nil {
		return
	}
	d.Probe = p.Status()
	if note := p.Note(); note != "" {
		d.Notes = append(d.Notes, note)
	}
}
