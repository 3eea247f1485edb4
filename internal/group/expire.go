package group

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// sweepStep is how many groups one tick checks, so that a sweep never blocks the loop.
const sweepStep = 128

// expireOffsets checks the next groups for expired offsets (KIP-211), and starts a sweep if none is running.
func (m *Machine) expireOffsets() {
	if len(m.sweeps) == 0 {
		for _, im := range m.image.Groups() {
			m.sweeps = append(m.sweeps, im.Name)
		}
		slices.Sort(m.sweeps)
	}
	n := min(sweepStep, len(m.sweeps))
	for _, name := range m.sweeps[:n] {
		if im := m.image.Group(name); im != nil {
			m.sweepGroup(im)
		}
	}
	m.sweeps = m.sweeps[n:]
	if len(m.sweeps) > 0 {
		m.leader.Timers.Arm(&m.sweep, m.leader.Now)
		return
	}
	m.sweeps = nil
	m.leader.Timers.Arm(&m.sweep, m.leader.Now+max(m.leader.Config.RetentionCheckInterval, kind.RetryDelay))
}

// expired lists the expired offsets of a group, with their number and their newest commit time. A pending commit is newer than that, so a
// deletion that follows it in the log leaves it.
func (m *Machine) expired(im *image.Group) (out []image.PartitionSet, count int, newest int64) {
	if len(im.Topics) == 0 || im.HasParks() { // the offsets are all that leads to parked records
		return nil, 0, 0
	}
	since := int64(-1) // -1: each offset counts from its own commit
	var topicsInUse image.Subscribed
	switch state := m.stateOf(im); {
	case state == kind.StateEmpty && im.ProtocolType == "": // a consumer with manual assignment, or an admin
	case state == kind.StateEmpty:
		since = im.StateTime
	case state == kind.StateStable && image.Consumes(im.ProtocolType):
		if topicsInUse = im.Subscribed(); topicsInUse.Unknown {
			return nil, 0, 0
		}
	default:
		return nil, 0, 0
	}
	retention := m.leader.Config.OffsetsRetention.Milliseconds()
	var sharedTime int64 // of the topic that is being checked
	isExpired := func(o *image.Offsets, p image.Offset) bool {
		if _, expire := o.Extra(p); expire >= 0 {
			return m.leader.Wall >= expire
		}
		base := since
		if base < 0 {
			base = max(p.CommitTime, sharedTime)
		}
		return m.leader.Wall-base >= retention
	}
	for i := 0; i < len(im.Topics); {
		name := im.Topics[i].Topic.Name
		same := im.OffsetsNamed(name)
		i += len(same)
		if topicsInUse.Has(name) {
			continue
		}
		sharedTime = lastCommitInView(same)
		if set := expiredPartitions(same, isExpired); len(set) > 0 {
			out = append(out, image.PartitionSet{Topic: name, Partitions: set})
			count += len(set)
			for _, o := range same {
				for _, partition := range set {
					if p, ok := o.Get(partition); ok {
						newest = max(newest, p.CommitTime)
					}
				}
			}
		}
	}
	return out, count, newest
}

// lastCommitInView returns the time of the last commit among the offsets of a view, and 0 for those of a topic. On Kafka the commit of a
// busy key renews that of the quiet ones, so they expire together. Only a view has advanced offsets, and a quiet partition always gets one.
func lastCommitInView(same []*image.Offsets) (last int64) {
	advanced := false
	for _, o := range same {
		o.Each(func(_ int32, p image.Offset) {
			last = max(last, p.CommitTime)
			advanced = advanced || o.Advance(p) != nil
		})
	}
	if !advanced {
		return 0
	}
	return last
}

// expiredPartitions lists the partitions of one topic name whose offsets have expired under every topic id.
func expiredPartitions(same []*image.Offsets, isExpired func(*image.Offsets, image.Offset) bool) []int32 {
	var set []int32
	for _, o := range same {
		o.Each(func(partition int32, p image.Offset) {
			if isExpired(o, p) {
				set = append(set, partition)
			}
		})
	}
	if len(same) == 1 {
		return set
	}
	slices.Sort(set)
	return slices.DeleteFunc(slices.Compact(set), func(partition int32) bool {
		return slices.ContainsFunc(same, func(o *image.Offsets) bool {
			p, ok := o.Get(partition)
			return ok && !isExpired(o, p)
		})
	})
}

// sweepGroup proposes to delete the expired offsets of a group, and the group if it is then empty. A busy group is left to the next sweep.
func (m *Machine) sweepGroup(im *image.Group) {
	g := m.enter(im.Name)
	if g == nil && len(im.Members) > 0 {
		g = m.load(im.Name) // a record that was reported as failed has added members, whose sessions must start
	}
	if g != nil && g.Busy || im.IsPaused() || m.image.App(im.Name).Paused() || len(im.Members) == 0 && m.awaitsMembers(im) {
		return
	}
	empty := m.stateOf(im) == kind.StateEmpty
	topics, count, newest := m.expired(im)
	if count == 0 && (!empty || len(im.Topics) > 0 || im.Staged != nil) {
		return
	}
	if g == nil {
		g = m.load(im.Name)
	}
	g.proposeExpiry(&image.OffsetDelete{Group: im.Name, Topics: topics, Expired: true, Before: newest, DropEmpty: empty})
}

func (g *loadedGroup) proposeExpiry(r *image.OffsetDelete) {
	g.ProposeAlone(r, &kind.Waiter{Committed: func(o image.Outcome) {
		if o.Removed > 0 {
			g.Leader.Notice(event.Notice{Kind: event.OffsetsExpired, Group: g.Name, Count: o.Removed})
		}
		if g.Image == nil {
			g.Leader.Notice(event.Notice{Kind: event.GroupDeleted, Group: g.Name, Reason: "empty and without offsets"})
			g.RemovePendingMembers()
		}
	}})
}
