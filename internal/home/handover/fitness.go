package handover

import (
	"fmt"
	"slices"
	"time"
)

// A takeover that cannot end well does not begin. This file has the reasons.

// Inspection is the result of [Inspect].
type Inspection struct {
	At      time.Time // before the offsets were read
	Commits []Commit  // Kafka's offsets, without pins
	Limits  Limits
}

// Partition names one of a topic.
type Partition struct {
	Topic  string
	Number int32
}

// Commit is an offset of Kafka's group.
type Commit struct {
	Partition
	Offset   int64
	Metadata int       // its length, as offset.metadata.max.bytes counts it
	Passed   time.Time // the latest time at which a commit through a gateway may have set it; zero: none has
}

// Limits are the daemon's group settings that would refuse a member. The zero value refuses none.
type Limits struct {
	MinSession, MaxSession   time.Duration
	MaxSize, ConsumerMaxSize int
	MaxMetadata              int
}

// fitness is the knowledge of Kafka's group that outlasts an attempt.
type fitness struct {
	last     Inspection
	bypassed []bypass
	stable   Group // the last description that has shown the members' topics
	urged    bool  // the last View.Urged

	refusal string   // why an attempt has failed that would fail again
	blamed  []Member // the refusal holds while they all are members
}

// bypass is a commit that no gateway has seen.
type bypass struct {
	Partition
	at      time.Time
	members []Member // it counts while one of them is left
}

// noteInspection finds the commits that have bypassed the gateways since the last one. A later commit through a gateway disproves that.
// It reports whether both inspections have had the same members at the same gateways.
func (m *Machine) noteInspection(r *Result) (compared bool) {
	f, now := &m.fitness, r.Inspection
	// Otherwise a member that has left may have committed, or a gateway that has restarted.
	compared = !m.settled.IsZero() && !f.last.At.Before(m.settled) && !slices.ContainsFunc(m.kafka.Members, func(member Member) bool {
		return r.Sightings[member.ID].Since.After(f.last.At)
	})
	// Nothing is known about the commits of a member that no gateway has noted.
	watched := compared && !slices.ContainsFunc(m.kafka.Members, func(member Member) bool { return r.Sightings[member.ID].Since.IsZero() })
	before := make(map[Partition]int64)
	for _, c := range f.last.Commits {
		before[c.Partition] = c.Offset
	}
	known := make(map[Partition]bypass)
	for _, b := range f.bypassed {
		known[b.Partition] = b
	}
	f.bypassed = nil
	for _, c := range now.Commits {
		offset, had := before[c.Partition]
		if watched && (!had || offset != c.Offset) && c.Passed.Before(f.last.At) {
			f.bypassed = append(f.bypassed, bypass{c.Partition, now.At, m.kafka.Members})
		} else if b, ok := known[c.Partition]; ok && c.Passed.Before(b.at) && slices.ContainsFunc(b.members, m.isMember) {
			f.bypassed = append(f.bypassed, b)
		}
	}
	f.last = now
	return compared
}

func (m *Machine) isMember(member Member) bool { return slices.Contains(m.kafka.Members, member) }

// obstacle returns why the group would fail on the daemon, or "". The result must have sightings.
func (m *Machine) obstacle(r *Result) string {
	f := &m.fitness
	if len(f.bypassed) > 0 {
		return fmt.Sprintf("a client commits its offsets of %s-%d at Kafka directly; give a transactional producer the address of its consumer",
			f.bypassed[0].Topic, f.bypassed[0].Number)
	}
	l := f.last.Limits
	if l == (Limits{}) {
		return ""
	}
	size, flag := l.MaxSize, "--group.max.size"
	if m.kafka.Spec.Consumer {
		size, flag = l.ConsumerMaxSize, "--group.consumer.max.size"
	}
	if len(m.kafka.Members) > size {
		return fmt.Sprintf("its %d members exceed the daemon's %s", len(m.kafka.Members), flag)
	}
	for _, member := range m.kafka.Members {
		switch session := r.Sightings[member.ID].Session; {
		case session > l.MaxSession:
			return fmt.Sprintf("a member's session timeout of %d ms exceeds the daemon's --group.max.session.timeout.ms", session.Milliseconds())
		case session > 0 && session < l.MinSession:
			return fmt.Sprintf("a member's session timeout of %d ms is below the daemon's --group.min.session.timeout.ms", session.Milliseconds())
		}
	}
	for _, c := range f.last.Commits {
		if c.Metadata > l.MaxMetadata {
			return fmt.Sprintf("its commit of %s-%d has %d bytes of metadata, more than the daemon's --offset.metadata.max.bytes", c.Topic, c.Number, c.Metadata)
		}
	}
	return ""
}

// stillRefused reports whether the last attempt would fail again. The members that an attempt has removed return under new ids.
func (m *Machine) stillRefused() bool {
	f := &m.fitness
	if f.refusal != "" && f.blamed == nil {
		f.blamed = m.kafka.Members
	}
	if slices.ContainsFunc(f.blamed, func(member Member) bool { return !m.isMember(member) }) {
		f.refusal, f.blamed = "", nil
	}
	return f.refusal != ""
}

// giveUp abandons a takeover until one of some members has left; nil stands for all that the group next has.
func (m *Machine) giveUp(reason string, blamed []Member) Action {
	m.backOff()
	m.fitness.refusal, m.fitness.blamed = reason, blamed
	return m.abandon(reason)
}
