package groupsim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// classicClient speaks JoinGroup, SyncGroup and Heartbeat. An eager one gives up all before it joins. A cooperative one and a range
// member give up what an assignment takes, and say so by joining again.
type classicClient struct {
	*client
	stable  bool
	synced  bool // at least once
	applied keyrange.Lease
}

func (c *classicClient) request() {
	switch {
	case c.stable && !c.settingsChanged && !c.metadataChanged:
		req := await(c.client, event.HeartbeatResult{Code: image.NotCoordinator}, func(r event.HeartbeatResult) { c.goOn(r.Code) })
		c.send(event.Heartbeat{Req: req, Group: groupName, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch})
	case c.protocol == eager && len(c.held) > 0:
		c.rejoinWith(nil)
	default:
		c.join()
	}
}

func (c *classicClient) goOn(code image.Code) {
	switch {
	case code == image.None:
		c.sleep(time.Second)
		return
	case retriable(code):
	case code == image.RebalanceInProgress, code == image.MemberIDRequired:
		c.stable = false
	default:
		c.w.checkRefusal(c.client, code)
		c.consume(nil)
		if c.stable = false; code != image.IllegalGeneration {
			c.id, c.applied, c.synced = "", 0, false
		}
	}
	c.backOff()
}

func (c *classicClient) rejoinWith(kept []holding) {
	c.revoke(func() {
		c.consume(kept)
		c.join()
	})
}

func (c *classicClient) join() {
	c.stable, c.settingsChanged, c.metadataChanged, c.downgraded = false, false, false, false
	j := event.Join{
		Version: 9, Group: groupName, MemberID: c.id, InstanceID: c.instance, Client: image.Client{ID: c.name},
		SessionTimeout: sessionTimeout, RebalanceTimeout: rebalanceTimeout, ProtocolType: consumerproto.Type,
		FreshID: fmt.Sprint(c.w.lastReq), Subscription: &event.Subscription{Topics: c.names, Cooperative: c.protocol == cooperative},
	}
	if c.protocol == keyRange {
		j.Protocols = []image.Protocol{{Name: image.RangeProtocol, Metadata: c.metadata(nil)}}
		j.Range = &event.RangeSubscription{Applied: c.applied, Workers: []keyrange.DeclaredWorker{{ID: c.name, Weight: 100}}}
		for _, h := range c.held {
			j.Range.Held = append(j.Range.Held, event.HeldRange{Topic: h.topic, Partition: h.partition, Range: h.slots, Lease: h.lease})
		}
	} else {
		j.Subscription.Owned = setsOf(c.held)
		metadata := c.metadata(j.Subscription.Owned)
		if c.protocol == eager { // Java's default list
			j.Protocols = []image.Protocol{{Name: "range", Metadata: metadata}}
		}
		j.Protocols = append(j.Protocols, image.Protocol{Name: "cooperative-sticky", Metadata: metadata})
	}
	j.Req = await(c.client, event.JoinResult{Code: image.NotCoordinator}, c.joined)
	c.send(j)
}

// metadata is a subscription of version 2. Its owned partitions are laid out as in an assignment, between version and user data.
func (c *classicClient) metadata(owned []image.PartitionSet) []byte {
	b, partitions := consumerproto.EncodeSubscription(c.names), consumerproto.EncodeAssignment(owned)
	binary.BigEndian.PutUint16(b, 2)
	return binary.BigEndian.AppendUint32(append(b, partitions[2:len(partitions)-4]...), uint32(c.epoch))
}

func (c *classicClient) joined(r event.JoinResult) {
	if r.Code == image.None || r.Code == image.MemberIDRequired {
		c.id = r.MemberID
	}
	if r.Code != image.None {
		c.goOn(r.Code)
		return
	}
	c.epoch = r.Generation
	s := event.Sync{
		Version: 5, Group: groupName, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch,
		ProtocolType: r.ProtocolType, ProtocolName: r.ProtocolName,
	}
	if r.Leader == c.id && !r.SkipAssignment {
		s.Assignments = c.w.assign(r.Members)
	}
	// As in Kafka, a classic group does not rebalance for a static member that comes back with other topics. The application asks.
	if !c.synced && c.instance != nil && r.Leader != "" {
		c.settingsChanged = true
	}
	s.Req = await(c.client, event.SyncResult{Code: image.NotCoordinator}, c.assigned)
	c.send(s)
}

func (c *classicClient) assigned(r event.SyncResult) {
	if r.Code != image.None {
		c.goOn(r.Code)
		return
	}
	sets, ok := consumerproto.ReadAssignment(r.Assignment)
	if !ok {
		c.w.violate("%s cannot read its assignment", c.name)
	}
	kept := holdingsOf(sets)
	var lost []holding
	if r.Shared != nil {
		kept, lost = rangesOf(r.Shared)
		c.applied = r.Shared.Epoch
	}
	if c.protocol != keyRange {
		lost = without(c.held, kept)
	}
	c.stable, c.synced = true, true
	c.consume(slices.Concat(kept, lost))
	if len(lost) > 0 {
		c.rejoinWith(kept)
		return
	}
	c.goOn(image.None)
}

// assign is the leader's assignor: each partition to the subscriber that has least, but not while another member owns it (KIP-429).
func (w *world) assign(members []event.JoinMember) []image.Assignment {
	topics, owners := make([]map[string]struct{}, len(members)), make(map[holding][]int)
	for i, m := range members {
		topics[i] = make(map[string]struct{})
		consumerproto.ReadTopics(m.Metadata, topics[i])
		for _, h := range holdingsOf(consumerproto.ReadOwned(m.Metadata)) {
			owners[h] = append(owners[h], i)
		}
	}
	loads, given := make([]int, len(members)), make([][]holding, len(members))
	for _, h := range w.partitions() {
		best := -1
		for i := range members {
			if _, ok := topics[i][h.topic]; ok && (best < 0 || loads[i] < loads[best]) {
				best = i
			}
		}
		if best < 0 {
			continue
		}
		if loads[best]++; len(owners[h]) == 0 || slices.Equal(owners[h], []int{best}) {
			given[best] = append(given[best], h)
		}
	}
	out := make([]image.Assignment, len(members))
	for i, m := range members {
		out[i] = image.Assignment{MemberID: m.MemberID, Bytes: consumerproto.EncodeAssignment(setsOf(given[i]))}
	}
	return out
}

func setsOf(list []holding) []image.PartitionSet {
	var grants image.Grants
	for _, h := range list {
		grants = append(grants, image.Grant{Topic: h.topic, Partition: h.partition})
	}
	return grants.Sets()
}

func holdingsOf(sets []image.PartitionSet) []holding {
	var list []holding
	for _, set := range sets {
		for _, p := range set.Partitions {
			list = append(list, holding{topic: set.Topic, partition: p, slots: keyrange.Whole()})
		}
	}
	return list
}

func rangesOf(a *image.RangeAssignment) (kept, draining []holding) {
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				h := holding{topic: t.Topic, partition: p.Partition, slots: r.Range}
				if a.Range {
					h.lease = r.Lease
				}
				if r.Draining {
					draining = append(draining, h)
				} else {
					kept = append(kept, h)
				}
			}
		}
	}
	return kept, draining
}
