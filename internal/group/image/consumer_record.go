package image

import (
	"cmp"
	"slices"
	"strings"
)

// Grant is an assigned partition: an entry of a member's current or target assignment in a consumer group.
type Grant struct {
	Topic     string
	ID        TopicID // zero: a classic leader assigned the partition before the daemon knew the topic
	Partition int32
	Epoch     int32 // the member epoch in which it was assigned (KIP-1251); 0 in a target
}

// Grants are sorted by topic name and partition, and have each pair once. A list is replaced, never changed.
type Grants []Grant

// CompareGrants is the order of [Grants].
func CompareGrants(a, b Grant) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Find returns the grant of a partition, or nil.
func (list Grants) Find(topic string, partition int32) *Grant {
	if i, ok := slices.BinarySearchFunc(list, Grant{Topic: topic, Partition: partition}, CompareGrants); ok {
		return &list[i]
	}
	return nil
}

// Sets returns the partitions by topic name.
func (list Grants) Sets() []PartitionSet {
	var sets []PartitionSet
	for i, p := range list {
		if i == 0 || list[i-1].Topic != p.Topic {
			sets = append(sets, PartitionSet{Topic: p.Topic})
		}
		last := &sets[len(sets)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return sets
}

// Profile holds the subscription and settings from a member's heartbeats. Lists are sorted; empty strings stand for none.
type Profile struct {
	Names    []string // the subscribed topic names
	Regex    string
	Matched  []string // the topics that Regex matches
	Assignor string
	Rack     string
	Away     bool // a static member that has left with epoch -2
}

// Topics returns the subscribed topics, sorted. The list must not be changed.
func (p *Profile) Topics() []string {
	if len(p.Matched) == 0 {
		return p.Names
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Names, p.Matched))))
}

// Subscribes reports whether a topic is among [Profile.Topics].
func (p *Profile) Subscribes(topic string) bool {
	_, named := slices.BinarySearch(p.Names, topic)
	_, matched := slices.BinarySearch(p.Matched, topic)
	return named || matched
}

// SameSubscription compares names, regex and matches.
func (p *Profile) SameSubscription(o *Profile) bool {
	return p.Regex == o.Regex && sameList(p.Names, o.Names) && sameList(p.Matched, o.Matched)
}

// Equal compares all fields.
func (p *Profile) Equal(o *Profile) bool {
	return p.SameSubscription(o) && p.Assignor == o.Assignor && p.Rack == o.Rack && p.Away == o.Away
}

// sameList takes constant time for a list that was not replaced, as in nearly every heartbeat.
func sameList[S ~[]T, T comparable](a, b S) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// AnyEpoch as [ConsumerMember.Previous] stands for all older epochs: a range group does not store the one before.
const AnyEpoch = -1

// ConsumerMember is a member of a consumer group (KIP-848).
type ConsumerMember struct {
	Member MemberImage // without an assignment; only classic members have protocols
	Profile
	Epoch    int32
	Previous int32  // the previous epoch, which a client still uses if a response was lost
	Target   Grants // the target assignment
	Assigned Grants // the current assignment
	Revoking Grants // no longer assigned, and not yet revoked
}

// Classic reports whether the member uses JoinGroup and SyncGroup.
func (m *ConsumerMember) Classic() bool { return len(m.Member.Protocols) > 0 }

// Held returns the partitions that no other member may have.
func (m *ConsumerMember) Held() Grants {
	if len(m.Revoking) == 0 {
		return m.Assigned
	}
	return slices.SortedFunc(slices.Values(slices.Concat(m.Assigned, m.Revoking)), CompareGrants)
}

// Reconciled reports whether the member has its target of this epoch and nothing else.
func (m *ConsumerMember) Reconciled(targetEpoch int32) bool {
	return !m.Away && m.Epoch == targetEpoch && len(m.Revoking) == 0 && len(m.Assigned) == len(m.Target)
}

// Equal compares two states of one member.
func (m *ConsumerMember) Equal(o *ConsumerMember) bool {
	return m.Epoch == o.Epoch && m.Previous == o.Previous && m.Profile.Equal(&o.Profile) &&
		sameList(m.Target, o.Target) && sameList(m.Assigned, o.Assigned) && sameList(m.Revoking, o.Revoking) && m.Member.sameAs(&o.Member)
}

// sameAs compares two states of one member, without their assignments.
func (a *MemberImage) sameAs(b *MemberImage) bool {
	return a.Client == b.Client && a.SessionTimeout == b.SessionTimeout && a.RebalanceTimeout == b.RebalanceTimeout &&
		(a.InstanceID == nil) == (b.InstanceID == nil) && (a.InstanceID == nil || *a.InstanceID == *b.InstanceID) &&
		EqualProtocols(a.Protocols, b.Protocols)
}

// ConsumerEpochs is the state of a consumer group beside its members.
type ConsumerEpochs struct {
	Epoch       int32  // the group epoch
	TargetEpoch int32  // the group epoch for which the targets were computed
	TopicsHash  uint64 // the hash of the subscribed topics at Epoch
}

// Consumers is the replicated state that a consumer group adds to a classic one. After a conversion to classic it stays, inactive and
// without members, until the group has rebalanced.
type Consumers struct {
	ConsumerEpochs
	Active  bool             // false: the group is a classic group again
	Members []ConsumerMember // parallel to Group.Members
}

// ConsumerUpdate changes a consumer group, or converts a group to one. It takes effect as a whole.
type ConsumerUpdate struct {
	Group    string
	Sequence uint64 // one more than the image's; otherwise the record is stale
	Time     int64  // Unix milliseconds
	ConsumerEpochs
	Begin     bool   // the group, which need not exist, becomes a consumer group of Members
	End       bool   // afterwards the group becomes a classic one, Stable in the generation Epoch
	Rebalance bool   // with End: the classic group must rebalance
	Protocol  string // the assignor; with End, the classic protocol

	Removed []string         // member ids, removed before Members are stored
	Members []ConsumerMember // new members, or replacements for those with the same id
}

func (*ConsumerUpdate) record() {}
