package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// ProfileProtocol is the one protocol of a consumer-protocol member of a range group. Its metadata is the member's [Profile], so
// that the records of range groups keep their format. A JoinGroup that offers it is refused.
const ProfileProtocol = "(consumer protocol)"

// Protocols returns the profile as a range group stores it.
func (p *Profile) Protocols() []Protocol {
	return []Protocol{{Name: ProfileProtocol, Metadata: appendProfile(nil, p)}}
}

// ProfileOf is the inverse of [Profile.Protocols]; nil for the protocols of a classic member.
func ProfileOf(list []Protocol) *Profile {
	if len(list) != 1 || list[0].Name != ProfileProtocol {
		return nil
	}
	p := readProfile(&reader{codec.Reader{Src: list[0].Metadata}})
	return &p
}

func appendConsumerUpdate(dst []byte, r *ConsumerUpdate) []byte {
	dst = binary.AppendUvarint(codec.AppendString(dst, r.Group), r.Sequence)
	dst = appendEpochs(codec.AppendVarint(dst, r.Time), r.ConsumerEpochs)
	dst = appendFlag(appendFlag(appendFlag(dst, r.Begin), r.End), r.Rebalance)
	dst = appendStrings(codec.AppendString(dst, r.Protocol), r.Removed)
	return appendConsumerMembers(dst, r.Members)
}

func readConsumerUpdate(r *reader) *ConsumerUpdate {
	return &ConsumerUpdate{
		Group: r.Name(), Sequence: r.Uvarint(), Time: r.Varint(), ConsumerEpochs: readEpochs(r),
		Begin: r.flag(), End: r.flag(), Rebalance: r.flag(), Protocol: r.Name(), Removed: r.strings(), Members: readConsumerMembers(r),
	}
}

func appendConsumers(dst []byte, c *Consumers) []byte {
	return appendConsumerMembers(appendFlag(appendEpochs(dst, c.ConsumerEpochs), c.Active), c.Members)
}

func readConsumerImage(r *reader) *GroupImage {
	g := readStagedImage(r)
	g.Consumers = readConsumers(r)
	return g
}

func readConsumers(r *reader) *Consumers {
	return &Consumers{ConsumerEpochs: readEpochs(r), Active: r.flag(), Members: readConsumerMembers(r)}
}

func appendEpochs(dst []byte, e ConsumerEpochs) []byte {
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(e.Epoch)), int64(e.TargetEpoch))
	return binary.AppendUvarint(dst, e.TopicsHash)
}

func readEpochs(r *reader) ConsumerEpochs {
	return ConsumerEpochs{Epoch: r.Int32(), TargetEpoch: r.Int32(), TopicsHash: r.Uvarint()}
}

func appendConsumerMembers(dst []byte, members []ConsumerMember) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(members)))
	for i := range members {
		m := &members[i]
		dst = appendProfile(appendMember(dst, &m.Member), &m.Profile)
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(m.Epoch)), int64(m.Previous))
		dst = appendGrants(appendGrants(appendGrants(dst, m.Target), m.Assigned), m.Revoking)
	}
	return dst
}

func readConsumerMembers(r *reader) []ConsumerMember {
	const minMemberBytes = 19
	var members []ConsumerMember
	for left := r.Count(minMemberBytes); left > 0 && r.Err == nil; left-- {
		var m ConsumerMember
		readMember(r, &m.Member)
		m.Profile, m.Epoch, m.Previous = readProfile(r), r.Int32(), r.Int32()
		m.Target, m.Assigned, m.Revoking = readGrants(r), readGrants(r), readGrants(r)
		members = append(members, m)
	}
	return members
}

func appendProfile(dst []byte, p *Profile) []byte {
	dst = appendStrings(codec.AppendString(appendStrings(dst, p.Names), p.Regex), p.Matched)
	return appendFlag(codec.AppendString(codec.AppendString(dst, p.Assignor), p.Rack), p.Away)
}

func readProfile(r *reader) Profile {
	return Profile{Names: r.strings(), Regex: r.Name(), Matched: r.strings(), Assignor: r.Name(), Rack: r.Name(), Away: r.flag()}
}

// appendGrants writes the name and id of a topic only where they differ from the previous grant's.
func appendGrants(dst []byte, list Grants) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	var last Grant
	for _, p := range list {
		other := p.Topic != last.Topic || p.ID != last.ID
		if dst = appendFlag(dst, other); other {
			dst = append(codec.AppendString(dst, p.Topic), p.ID[:]...)
		}
		dst, last = codec.AppendVarint(codec.AppendVarint(dst, int64(p.Partition)), int64(p.Epoch)), p
	}
	return dst
}

func readGrants(r *reader) Grants {
	n := r.Count(3)
	if n == 0 {
		return nil
	}
	list := make(Grants, n)
	var p Grant
	for i := range list {
		if r.flag() {
			p.Topic, p.ID = r.Name(), r.ID()
		}
		p.Partition, p.Epoch = r.Int32(), r.Int32()
		list[i] = p
	}
	return list
}
