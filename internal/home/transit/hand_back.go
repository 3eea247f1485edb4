package transit

import (
	"hash/maphash"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// A takeover is mostly abandoned for a slow member, and a rebalance on Kafka would wait for that member too. So the gateway answers the
// joins that it has caused with Kafka's last response, and Kafka answers the SyncGroup of a stable group with the old assignment.

// round is a member's last rebalance on Kafka. It is never changed, only replaced.
type round struct {
	response     []byte // to its join, in joinVersion
	subscription uint64 // see subscriptionSum
	assigned     uint64 // see assignedSum
}

// joinVersion has all fields of a JoinGroup response.
const joinVersion = 9

var seed = maphash.MakeSeed()

// subscriptionSum sums up the assignors and topics of a join.
func subscriptionSum(req *kmsg.JoinGroupRequest) (sum uint64) {
	for _, p := range req.Protocols {
		topics := make(map[string]struct{})
		consumerproto.ReadTopics(p.Metadata, topics)
		for topic := range topics {
			sum += maphash.Comparable(seed, [2]string{p.Name, topic})
		}
	}
	return sum
}

// partitionHashes returns a hash of each partition, sorted.
func partitionHashes(sets []consumerproto.PartitionSet) (hashes []uint64) {
	for _, set := range sets {
		topic := maphash.String(seed, set.Topic)
		for _, p := range set.Partitions {
			hashes = append(hashes, maphash.Comparable(seed, [2]uint64{topic, uint64(p)}))
		}
	}
	slices.Sort(hashes)
	return hashes
}

func hashesOf(assignment []byte) []uint64 {
	sets, _ := consumerproto.ReadAssignment(assignment)
	return partitionHashes(sets)
}

// assignedSum sums up the partitions that a leader assigns, regardless of their members.
func assignedSum(req *kmsg.SyncGroupRequest) (sum uint64) {
	for _, a := range req.GroupAssignment {
		for _, hash := range hashesOf(a.MemberAssignment) {
			sum += hash
		}
	}
	return sum
}

// openRound is a round between a connection's JoinGroup and its SyncGroup.
type openRound struct {
	round
	member string
	owned  []uint64 // see partitionHashes
}

// newRound returns nil for a leader that does not assign, whose SyncGroup would not show that a topic has grown.
func newRound(req *kmsg.JoinGroupRequest, resp kmsg.JoinGroupResponse) *openRound {
	if isOpaque(req) || resp.SkipAssignment {
		return nil
	}
	resp.Version = joinVersion
	r := &openRound{response: resp.AppendTo(nil), subscription: subscriptionSum(req), member: resp.MemberID}
	for _, p := range req.Protocols {
		if resp.Protocol != nil && p.Name == *resp.Protocol && !consumerproto.IsEager(p.Name) {
			r.owned = partitionHashes(consumerproto.ReadOwned(p.Metadata))
		}
	}
	return r
}

// endRound keeps the connection's round, unless the member loses a partition: Kafka must then see its next join.
func (c *Conn) endRound(req *kmsg.SyncGroupRequest, resp *kmsg.SyncGroupResponse) {
	r := c.round
	c.round = nil
	if r == nil || r.member != req.MemberID || resp.ErrorCode != 0 {
		return
	}
	kept := hashesOf(resp.MemberAssignment)
	for _, hash := range r.owned {
		if _, found := slices.BinarySearch(kept, hash); !found {
			return
		}
	}
	r.assigned = assignedSum(req)
	c.Members.update(memberKey{req.Group, req.MemberID}, func(n *note) { n.round = new(r.round) })
}

// handBack answers a join that only an abandoned hand-over has caused. It returns nil if the join is for the home.
func (c *Conn) handBack(homes Homes, route Route, req *kmsg.JoinGroupRequest) (kmsg.Response, error) {
	if route.toDaemon() {
		return c.handBackOnDaemon(homes, route, req)
	}
	key := memberKey{req.Group, req.MemberID}
	n := c.Members.get(key)
	if !route.Kafka || !n.prompted || n.round == nil || n.round.subscription != subscriptionSum(req) || n.outgrown(homes) {
		return nil, nil
	}
	resp := &kmsg.JoinGroupResponse{Version: joinVersion}
	if err := resp.ReadFrom(n.round.response); err != nil {
		return nil, err
	}
	probe := &kmsg.HeartbeatRequest{Version: 3, Group: req.Group, MemberID: req.MemberID, Generation: resp.Generation}
	if probed, err := send[*kmsg.HeartbeatResponse](homes, route, probe); err != nil || probed.ErrorCode != 0 {
		return nil, err
	}
	c.Members.update(key, func(n *note) {
		n.rejoin()
		n.handedBack = true
	})
	resp.Version = req.Version
	c.led = resp
	return resp, nil
}

// passSync leaves a SyncGroup to the home.
func (c *Conn) passSync(homes Homes, route Route, req *kmsg.SyncGroupRequest) (kmsg.Response, error) {
	resp, err := send[*kmsg.SyncGroupResponse](homes, route, req)
	if err != nil {
		return nil, err
	}
	c.endRound(req, resp)
	key := memberKey{req.Group, req.MemberID}
	switch n, now := c.Members.get(key), homes.Route(); {
	case resp.ErrorCode != 0:
		return resp, nil
	case n.handedBack && n.round != nil && n.round.assigned != assignedSum(req): // its topics have changed, and Kafka has ignored that
		c.Members.update(key, func(n *note) { n.round = nil })
	case now.Kafka && now.Revoke && n.exists() && !n.opaque: // it would have to revoke at once, or crash and stay for another session
		c.Members.update(key, func(n *note) { n.prompted = true })
	default:
		return resp, nil
	}
	return &kmsg.SyncGroupResponse{Version: req.Version, ErrorCode: kerr.RebalanceInProgress.Code}, nil
}
