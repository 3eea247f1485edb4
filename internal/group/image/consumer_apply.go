package image

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// IsConsumer reports whether the group, which may be nil, is a consumer group (KIP-848).
func (im *Group) IsConsumer() bool { return im != nil && im.Consumers != nil && im.Consumers.Active }

// TopicsHash hashes the ids and sizes of the named topics, skipping missing ones; 0 if all are missing.
func (st *State) TopicsHash(names []string) uint64 {
	sum, h := uint64(0), hasher{fnv.New64a()}
	for _, name := range names {
		if t := st.topics[name]; t.Exists() {
			h.Reset()
			if !plant.GrowthUnseen {
				h.number(int64(t.Partitions))
			}
			h.text(name)
			h.bytes(t.ID[:])
			sum += h.Sum64()
		}
	}
	return sum
}

// ConsumerTopics returns the topics that the members of a consumer group name or match, sorted; nil for any other group.
func (im *Group) ConsumerTopics() []string {
	if !im.IsConsumer() {
		return nil
	}
	return TopicsOfConsumers(im.Consumers.Members)
}

// AssignedTopics returns the topics whose partitions the coordinator assigns in a group, and whether it does so by key ranges. For a streams
// group with members these are all topics of its topology. ok is false if the group's members assign them, or the group does not exist.
func (st *State) AssignedTopics(name string) (topics []string, byRanges, ok bool) {
	if topics, isRange := st.RangeTopics(name); isRange {
		return topics, true, true
	}
	im := st.groups[name]
	if im.IsStreams() {
		if len(im.Members) > 0 {
			topics = im.Streams.Topology.Topics()
		}
		return topics, false, true
	}
	return im.ConsumerTopics(), false, im.IsConsumer()
}

// TopicsOfConsumers returns the topics that any of the members subscribes to, sorted.
func TopicsOfConsumers(members []ConsumerMember) []string {
	var topics []string
	for i := range members {
		if m := &members[i]; i == 0 || !m.SameSubscription(&members[i-1].Profile) {
			topics = append(append(topics, m.Names...), m.Matched...)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (st *State) applyConsumerUpdate(r *ConsumerUpdate) Outcome {
	if im := st.groups[r.Group]; r.Sequence != im.NextSequence() || r.Begin == im.IsConsumer() {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	im := st.imageOf(r.Group)
	st.markDirty(im)
	before := len(im.Members)
	if r.Begin {
		im.beginConsumers()
	}
	im.Consumers.Members = removeMembers(im, im.Consumers.Members, r.Removed, func(m *ConsumerMember) string { return m.Member.MemberID })
	im.putConsumers(r.Members)
	st.members += len(im.Members) - before
	im.Sequence = r.Sequence
	im.Generation = r.Epoch
	im.Consumers.ConsumerEpochs = r.ConsumerEpochs
	im.Protocol, im.StateTime = keepString(im.Protocol, r.Protocol), r.Time
	if r.End && len(im.Members) > 0 {
		im.endConsumers(r.Rebalance)
	}
	return Outcome{}
}

func (im *Group) beginConsumers() {
	if im.IsRange() {
		im.Ranges.deactivate()
	}
	im.setMembers(nil)
	im.Consumers = &Consumers{Active: true}
	im.Streams = nil
	im.ProtocolType = consumerproto.Type
	im.Leader = ""
}

func (im *Group) endConsumers(rebalance bool) {
	c := im.Consumers
	for i := range c.Members {
		im.Members[i].Assignment = c.Members[i].ClassicAssignment(c.Members[i].Held())
	}
	im.Leader = im.Members[0].MemberID
	c.Active = false
	c.Members = nil
	if !rebalance {
		im.Consumers = nil
	}
}

// ClassicAssignment returns partitions as SyncGroup carries them, in the version of the member's subscription.
func (m *ConsumerMember) ClassicAssignment(list Grants) []byte {
	if !m.Classic() {
		return consumerproto.EncodeAssignment(list.Sets())
	}
	return consumerproto.EncodeAssignmentFor(m.Member.Protocols[0].Metadata, list.Sets())
}

// removeMembers removes members from a group, and returns the list that is parallel to its members without them.
func removeMembers[M any](im *Group, parallel []M, ids []string, idOf func(*M) string) []M {
	if len(ids) == 0 {
		return parallel
	}
	gone := make(map[string]bool, len(ids))
	for _, id := range ids {
		gone[id] = true
	}
	im.setMembers(slices.DeleteFunc(im.Members, func(m MemberImage) bool { return gone[m.MemberID] }))
	return slices.DeleteFunc(parallel, func(m M) bool { return gone[idOf(&m)] })
}

// putConsumers adds or replaces members, and sets the phase by their number.
func (im *Group) putConsumers(members []ConsumerMember) {
	c := im.Consumers
	for i := range members {
		at := im.MemberIndex(members[i].Member.MemberID)
		if at >= 0 {
			c.Members[at] = members[i].clone(&c.Members[at])
			im.Members[at] = c.Members[at].Member
			continue
		}
		like := new(ConsumerMember)
		if len(c.Members) > 0 {
			like = &c.Members[0] // most members have the same subscription
		}
		m := members[i].clone(like)
		c.Members = append(c.Members, m)
		im.addMember(m.Member)
	}
	im.Phase = PhaseStable
	if len(im.Members) == 0 {
		im.Phase = PhaseEmpty
	}
}

// clone copies a member out of a record, and shares memory with like where they are equal.
func (m *ConsumerMember) clone(like *ConsumerMember) ConsumerMember {
	to := *m
	to.Member = cloneWithoutAssignment(&m.Member, &like.Member)
	to.Names, to.Matched = cloneStrings(like.Names, m.Names), cloneStrings(like.Matched, m.Matched)
	to.Regex = keepString(like.Regex, m.Regex)
	to.Assignor = keepString(like.Assignor, m.Assignor)
	to.Rack = keepString(like.Rack, m.Rack)
	to.Target = m.Target.clone(like.Target)
	to.Assigned = m.Assigned.clone(like.Assigned)
	to.Revoking = m.Revoking.clone(nil)
	return to
}

func (list Grants) clone(like Grants) Grants {
	if sameList(list, like) {
		return like
	}
	to, name := slices.Clone(list), ""
	for i := range to {
		name = keepString(name, to[i].Topic)
		to[i].Topic = name
	}
	return to
}

func (st *State) restoreConsumers(im *Group, from *Consumers) {
	im.Consumers = new(Consumers)
	if from.Active {
		st.members -= len(im.Members)
		im.beginConsumers()
		im.putConsumers(from.Members)
		st.members += len(im.Members)
	}
	im.Consumers.ConsumerEpochs = from.ConsumerEpochs
}

func (im *Group) checkConsumers() error {
	if im.IsRange() || !slices.EqualFunc(im.Members, im.Consumers.Members, func(a MemberImage, b ConsumerMember) bool {
		return a.MemberID == b.Member.MemberID
	}) {
		return fmt.Errorf("invariant I17 (consumer members): %d members, %d consumers, range group: %t",
			len(im.Members), len(im.Consumers.Members), im.IsRange())
	}
	return nil
}
