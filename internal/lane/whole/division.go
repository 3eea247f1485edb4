package whole

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// division is the assignment of a group leader that has balanced lanes and blanks along with the real partitions. Members are indexes.
type division struct {
	protocol string
	topics   []*dividedTopic // by name
	members  int
}

type dividedTopic struct {
	name        string
	subscribers []int
	numbers     map[int][]int32 // that the leader gave to each member
	owners      map[int32]int   // of the real partitions
	holders     map[int32]int   // the members that listed a partition as owned when they joined
	inflated    bool            // the leader has assigned more than the real partitions
	shared      bool            // it gave a real partition to several members
}

// newDivision reads an assignment. limits has the real partition count of each topic that the leader may have seen with lanes.
func newDivision(protocol string, members []Member, assigned [][]consumerproto.PartitionSet, limits map[string]int32) *division {
	topics := make(map[string]*dividedTopic)
	for i, sets := range assigned {
		for _, set := range sets {
			t := topics[set.Topic]
			if t == nil {
				t = &dividedTopic{name: set.Topic, numbers: map[int][]int32{}, owners: map[int32]int{}, holders: map[int32]int{}}
				topics[set.Topic] = t
			}
			limit, limited := limits[set.Topic]
			for _, p := range set.Partitions {
				t.numbers[i] = append(t.numbers[i], p)
				if limited && p >= limit {
					t.inflated = true
					continue
				}
				_, taken := t.owners[p]
				t.shared = t.shared || taken
				t.owners[p] = i
			}
		}
	}
	for i := range members {
		subscription, names := members[i].Subscription, map[string]struct{}{}
		consumerproto.ReadTopics(subscription, names)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if t := topics[name]; t != nil {
				t.subscribers = append(t.subscribers, i)
			}
		}
		for _, set := range consumerproto.ReadOwned(subscription) {
			for _, p := range set.Partitions {
				if t := topics[set.Topic]; t != nil {
					t.holders[p] = i
				}
			}
		}
	}
	d := &division{protocol: protocol, members: len(members)}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		d.topics = append(d.topics, topics[name])
	}
	return d
}

// balance divides the real partitions about as the assignor would have, and returns the partitions of each member. It returns nil if an
// assignor of the application's own leaves no safe way to.
func (d *division) balance(hasUserData bool) [][]consumerproto.PartitionSet {
	some := func(f func(*dividedTopic) bool) bool { return slices.ContainsFunc(d.topics, f) }
	switch {
	case some(func(t *dividedTopic) bool { return t.shared }):
		return nil
	case d.protocol == "range":
		d.divideByRange()
	case consumerproto.Spreads(d.protocol):
		d.level()
	case hasUserData: // which may name the partitions
		return nil
	case !some(func(t *dividedTopic) bool { return t.inflated && (len(t.holders) > 0 || !t.inRanges()) }):
		d.divideByRange()
	default:
		d.level()
	}
	assigned := make([][]consumerproto.PartitionSet, d.members)
	for _, t := range d.topics {
		for _, p := range slices.Sorted(maps.Keys(t.owners)) {
			sets := &assigned[t.owners[p]]
			if len(*sets) == 0 || (*sets)[len(*sets)-1].Topic != t.name {
				*sets = append(*sets, consumerproto.PartitionSet{Topic: t.name})
			}
			last := &(*sets)[len(*sets)-1]
			last.Partitions = append(last.Partitions, p)
		}
	}
	return assigned
}

// recipients returns the members that were given a number, by their lowest.
func (t *dividedTopic) recipients() []int {
	members := slices.Sorted(maps.Keys(t.numbers))
	slices.SortStableFunc(members, func(a, b int) int { return cmp.Compare(slices.Min(t.numbers[a]), slices.Min(t.numbers[b])) })
	return members
}

// inRanges reports whether each member was given consecutive numbers.
func (t *dividedTopic) inRanges() bool {
	return !slices.ContainsFunc(t.recipients(), func(i int) bool {
		return int(slices.Max(t.numbers[i])-slices.Min(t.numbers[i]))+1 != len(t.numbers[i])
	})
}

// divideByRange gives each recipient of a topic consecutive partitions. Libraries round differently, so a topic follows a joined one that
// the leader has seen as it is.
func (d *division) divideByRange() {
	for _, t := range d.topics {
		if !t.inflated {
			continue
		}
		partitions, members := slices.Sorted(maps.Keys(t.owners)), t.recipients()
		if i := slices.IndexFunc(d.topics, func(other *dividedTopic) bool {
			return !other.inflated && len(other.owners) == len(partitions) && slices.Equal(other.subscribers, t.subscribers) &&
				slices.Equal(slices.Sorted(maps.Keys(other.owners)), partitions)
		}); i >= 0 {
			t.owners = d.topics[i].owners
			continue
		}
		for i, member := range members {
			share := (len(partitions) + len(members) - i - 1) / (len(members) - i)
			for _, p := range partitions[:share] {
				t.owners[p] = member
			}
			partitions = partitions[share:]
		}
	}
}

// unit is partitions of one number and one owner that move together.
type unit struct {
	topics    []*dividedTopic
	partition int32
	owner     int
	held      bool
}

// units returns single partitions for a known assignor. Any other may mean to join topics.
func (d *division) units() (units []*unit) {
	type place struct{ partition, count, owner int }
	joined := make(map[place]*unit)
	for _, t := range d.topics {
		for _, p := range slices.Sorted(maps.Keys(t.owners)) {
			at := place{int(p), len(t.owners), t.owners[p]}
			if joined[at] == nil || consumerproto.Spreads(d.protocol) {
				joined[at] = &unit{partition: p, owner: at.owner}
				units = append(units, joined[at])
			}
			u := joined[at]
			_, held := t.holders[p]
			u.topics, u.held = append(u.topics, t), u.held || held
		}
	}
	return units
}

// level moves partitions to the members that have fewer, first those that no member holds.
func (d *division) level() {
	units, loads := d.units(), make([]int, d.members)
	for _, u := range units {
		loads[u.owner] += len(u.topics)
	}
	pass := func(held bool) (moved bool) {
		for _, u := range units {
			if u.held != held {
				continue
			}
			if to := d.lightest(u, loads); loads[to]+len(u.topics) < loads[u.owner] {
				loads[u.owner] -= len(u.topics)
				loads[to] += len(u.topics)
				u.owner, moved = to, true
			}
		}
		return moved
	}
	for moved := true; moved; { // each move lowers the sum of the squares of the loads
		moved = pass(false) || consumerproto.Spreads(d.protocol) && pass(true) // another assignor may or may not be cooperative
	}
	for _, u := range units {
		for _, t := range u.topics {
			holder, held := t.holders[u.partition]
			switch {
			case u.owner == t.owners[u.partition]:
			case held && holder != u.owner && consumerproto.IsCooperative(d.protocol):
				delete(t.owners, u.partition) // its holder revokes it, and rejoins (KIP-429)
			default:
				t.owners[u.partition] = u.owner
			}
		}
	}
}

// lightest returns the member with the least load that may take a unit. An unknown assignor must have given it a number of each topic.
func (d *division) lightest(u *unit, loads []int) int {
	best := u.owner
	for _, i := range u.topics[0].subscribers {
		if loads[i] < loads[best] && (consumerproto.Spreads(d.protocol) || u.offeredTo(i)) {
			best = i
		}
	}
	return best
}

func (u *unit) offeredTo(member int) bool {
	return slices.ContainsFunc(u.topics, func(t *dividedTopic) bool { return t.inflated }) &&
		!slices.ContainsFunc(u.topics, func(t *dividedTopic) bool { return len(t.numbers[member]) == 0 })
}
