package guardmember

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/keyrange"
)

// As the leader of a classic group, the guard member gives itself all partitions of its topics, visitors all of theirs, and readers none.
//
// A cooperative member keeps its partitions while it joins (KIP-429). So one that is to change its owner is left out of this assignment.
// Its owner then revokes it, and begins another rebalance.

const rangeAssignor = "range"

// partition is one of a topic.
type partition struct {
	topic  string
	number int32
}

// round is one rebalance of a classic group.
type round struct {
	protocol string
	own      []topic              // of the guard member
	held     func(topic) []int32  // by it already
	visited  []topic              // by name
	visitors []Member             // with their subscriptions
	readers  []Member             // likewise
	last     map[partition]string // the member to which the last assignment gave each partition of the visitors
}

// assign returns the partitions of the guard member, and those of the visitors by member id.
func (r *round) assign() (own []consumerproto.PartitionSet, visitors map[string][]consumerproto.PartitionSet) {
	owners := r.owners()
	keeps := func(p partition, next string) bool {
		return owners[p] != "" && owners[p] != next && consumerproto.IsCooperative(r.protocol)
	}
	for _, t := range r.own {
		held := r.held(t)
		for n := range t.partitions {
			if _, has := slices.BinarySearch(held, n); has || !keeps(partition{t.name, n}, "") { // a claim to one that it has is outdated
				own = appendPartition(own, partition{t.name, n})
			}
		}
	}
	visitors = make(map[string][]consumerproto.PartitionSet)
	if len(r.visitors) == 0 {
		return own, visitors
	}
	assign := assignment.Uniform
	if r.protocol == rangeAssignor {
		assign = assignment.Range
	}
	in := r.input(owners)
	for i, pieces := range assign(in).Partitions {
		p := partition{in.Topics[in.Partitions[i].Topic], in.Partitions[i].Partition}
		if w := pieces[0].Worker; w != 0 && !keeps(p, r.visitors[w-1].ID) {
			id := r.visitors[w-1].ID
			visitors[id] = appendPartition(visitors[id], p)
		}
	}
	return own, visitors
}

// owners returns the member that lists each partition as its own. Of several it is the one with the latest generation.
func (r *round) owners() map[partition]string {
	owners, generations := make(map[partition]string), make(map[partition]int32)
	for _, m := range slices.Concat(r.visitors, r.readers) {
		generation := consumerproto.ReadGeneration(m.subscription)
		for _, set := range consumerproto.ReadOwned(m.subscription) {
			for _, n := range set.Partitions {
				if p := (partition{set.Topic, n}); owners[p] == "" || generation > generations[p] {
					owners[p], generations[p] = m.ID, generation
				}
			}
		}
	}
	return owners
}

// input numbers the visitors from 1. A partition counts as held by its owner, or by its last one, since eager members list none.
func (r *round) input(owners map[partition]string) *assignment.Input {
	in := &assignment.Input{MaxOwners: 1}
	workers := make(map[string]keyrange.Worker)
	for i, m := range r.visitors {
		w := assignment.Worker{Worker: keyrange.Worker(i + 1), Name: "member " + m.ID, Weight: 1, Whole: true}
		if m.Instance != nil {
			w.Name = "instance " + *m.Instance // sorts first, as in Kafka's range assignor
		}
		for at, t := range r.visited {
			if slices.Contains(m.Topics, t.name) {
				w.Topics = append(w.Topics, at)
			}
		}
		in.Workers, workers[m.ID] = append(in.Workers, w), w.Worker
	}
	for at, t := range r.visited {
		in.Topics = append(in.Topics, t.name)
		for n := range t.partitions {
			p, next := partition{t.name, n}, assignment.Partition{Topic: at, Partition: n}
			w, found := workers[owners[p]]
			if !found {
				w, found = workers[r.last[p]]
			}
			if found {
				next.Now = []assignment.Piece{{Range: keyrange.Whole(), Worker: w}}
			}
			in.Partitions = append(in.Partitions, next)
		}
	}
	return in
}

func appendPartition(sets []consumerproto.PartitionSet, p partition) []consumerproto.PartitionSet {
	if len(sets) == 0 || sets[len(sets)-1].Topic != p.topic {
		sets = append(sets, consumerproto.PartitionSet{Topic: p.topic})
	}
	last := &sets[len(sets)-1]
	last.Partitions = append(last.Partitions, p.number)
	return sets
}

// joinedMembers returns the members of a leader's JoinGroup response but one. Under an assignor that the guard member cannot stand in for,
// they show no topics.
func joinedMembers(joined *kmsg.JoinGroupResponse, except string) (members []Member) {
	for _, m := range joined.Members {
		topics := make(map[string]struct{})
		if joined.Protocol == nil || !consumerproto.IsReplaceable(*joined.Protocol) || !consumerproto.ReadTopics(m.ProtocolMetadata, topics) {
			clear(topics)
		}
		if m.MemberID != except {
			members = append(members, Member{ID: m.MemberID, Instance: m.InstanceID, Topics: slices.Sorted(maps.Keys(topics)), subscription: m.ProtocolMetadata})
		}
	}
	return members
}
