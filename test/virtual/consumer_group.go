package virtual

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// An imitated consumer's part in the classic protocol.

func (c *consumer) sendHeartbeats() {
	for wait := retryBackoff; c.sleep(wait); {
		var req *kmsg.HeartbeatRequest
		c.locked(func() {
			if c.phase != joining && c.generation != unknown && !time.Now().Before(c.beatAt) {
				req = &kmsg.HeartbeatRequest{Version: 4, Group: c.trial.Name, MemberID: c.id, Generation: c.generation}
				c.beatAt = time.Now().Add(heartbeatInterval)
			}
		})
		if req != nil {
			resp, _ := ask[*kmsg.HeartbeatResponse](c.coordinator, req)
			c.heed(resp.ErrorCode, req.Generation)
		}
		c.locked(func() { wait = time.Until(c.beatAt) })
		if wait <= 0 {
			wait = retryBackoff
		}
	}
}

// heed follows the error in a response to a request of a generation.
func (c *consumer) heed(code int16, generation int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if code == 0 || generation != c.generation || c.phase != stable {
		return
	}
	if code != kerr.RebalanceInProgress.Code {
		c.fail(fmt.Errorf("it has lost its partitions: %w", kerr.ErrorForCode(code)))
	}
	c.log.Debug("must rejoin")
	c.phase = mustJoin
	c.polls.raise()
}

// rebalance takes an assignment that has arrived, and begins a join that is due. A cooperative member goes on polling during the join.
func (c *consumer) rebalance() {
	is := func(p phase) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.phase == p
	}
	if is(synced) {
		c.takeAssignment()
	}
	if !is(mustJoin) {
		return
	}
	if !c.Cooperative || c.CommitAfter == 0 {
		c.commit(1)
	}
	c.locked(func() {
		if !c.Cooperative {
			c.keepOnly(nil)
		}
		c.phase = joining
	})
	c.trial.running.Go(func() {
		for !c.join() && c.life.Err() == nil {
			c.log.Debug("joins again")
		}
	})
}

// keepOnly gives up all other partitions, with their queued records. The caller holds mu.
func (c *consumer) keepOnly(numbers []int32) {
	maps.DeleteFunc(c.owned, func(number int32, _ *partition) bool { return !slices.Contains(numbers, number) })
	c.queue = slices.DeleteFunc(c.queue, func(r *kgo.Record) bool { return c.owned[r.Partition] == nil })
}

// join sends JoinGroup and SyncGroup, and reports whether it has an assignment.
func (c *consumer) join() bool {
	protocol := "range"
	if c.Cooperative {
		protocol = "cooperative-sticky"
	}
	req := &kmsg.JoinGroupRequest{Version: 5, Group: c.trial.Name, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 300_000, ProtocolType: "consumer"}
	c.locked(func() {
		subscription := kmsg.ConsumerMemberMetadata{Version: 2, Topics: []string{c.trial.Name}, Generation: c.generation}
		if len(c.owned) > 0 {
			subscription.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: c.trial.Name, Partitions: slices.Sorted(maps.Keys(c.owned))}}
		}
		req.MemberID = c.id
		req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: subscription.AppendTo(nil)}}
	})
	c.log.Debug("joins")
	joined, alive := ask[*kmsg.JoinGroupResponse](c.coordinator, req)
	if joined.ErrorCode == 0 || joined.ErrorCode == kerr.MemberIDRequired.Code {
		c.locked(func() { c.id = joined.MemberID })
	}
	if !alive || !c.succeeded(joined.ErrorCode) {
		return false
	}
	sync := &kmsg.SyncGroupRequest{Version: 3, Group: c.trial.Name, MemberID: joined.MemberID, Generation: joined.Generation}
	if joined.LeaderID == joined.MemberID {
		sync.GroupAssignment = c.assign(joined.Members)
	}
	resp, alive := ask[*kmsg.SyncGroupResponse](c.coordinator, sync)
	if !alive || !c.succeeded(resp.ErrorCode) {
		return false
	}
	var assignment kmsg.ConsumerMemberAssignment
	if len(resp.MemberAssignment) > 0 {
		c.fail(assignment.ReadFrom(resp.MemberAssignment))
	}
	c.assignments.Add(1)
	c.locked(func() {
		c.phase, c.generation = synced, joined.Generation
		c.offered = nil
		for _, topic := range assignment.Topics {
			c.offered = append(c.offered, topic.Partitions...)
		}
		if c.Library == JavaClient { // librdkafka keeps its rhythm
			c.beatAt = time.Now().Add(heartbeatInterval)
		}
		c.log.Debug("assigned", zap.Int32s("partitions", c.offered), zap.Int32("generation", c.generation))
	})
	c.polls.raise()
	return true
}

// succeeded judges the error of a JoinGroup or SyncGroup. After a failure the member joins again.
func (c *consumer) succeeded(code int16) bool {
	switch err := kerr.ErrorForCode(code); {
	case err == nil, code == kerr.MemberIDRequired.Code, code == kerr.RebalanceInProgress.Code:
	case kerr.IsRetriable(err):
		c.sleep(retryBackoff)
	default:
		c.fail(fmt.Errorf("it cannot join: %w", err))
	}
	return code == 0
}

// assign is the leader's work. Each member keeps its partitions up to an even share. One that changes its owner is first given to nobody.
func (c *consumer) assign(members []kmsg.JoinGroupResponseMember) []kmsg.SyncGroupRequestGroupAssignment {
	if c.Library == LibrdkafkaClient {
		c.refresh()
	}
	var count int
	c.locked(func() { count = int(c.known) })
	slices.SortFunc(members, func(a, b kmsg.JoinGroupResponseMember) int { return strings.Compare(a.MemberID, b.MemberID) })
	owned, taken := make([][]int32, len(members)), map[int32]bool{}
	for i, mb := range members {
		var subscription kmsg.ConsumerMemberMetadata
		c.fail(subscription.ReadFrom(mb.ProtocolMetadata))
		for _, topic := range subscription.OwnedPartitions {
			owned[i] = topic.Partitions
			for _, number := range topic.Partitions {
				taken[number] = true
			}
		}
	}
	out, free := make([]kmsg.SyncGroupRequestGroupAssignment, len(members)), int32(0)
	for i, mb := range members {
		share := (count + len(members) - 1 - i) / len(members)
		numbers := owned[i][:min(share, len(owned[i]))]
		for ; len(numbers) < share && int(free) < count; free++ {
			if !taken[free] {
				numbers = append(numbers, free)
			}
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: c.trial.Name, Partitions: numbers}}}
		out[i] = kmsg.SyncGroupRequestGroupAssignment{MemberID: mb.MemberID, MemberAssignment: assignment.AppendTo(nil)}
	}
	return out
}

// takeAssignment gives up what the assignment omits, which needs another join, and begins what it adds.
func (c *consumer) takeAssignment() {
	var added []int32
	var revokes bool
	c.locked(func() {
		added = slices.DeleteFunc(slices.Clone(c.offered), func(number int32) bool { return c.owned[number] != nil })
		revokes = len(c.offered)-len(added) < len(c.owned)
		c.phase = stable
	})
	if revokes {
		c.commit(1)
	}
	parts := map[int32]*partition{}
	c.locked(func() {
		if revokes {
			c.keepOnly(c.offered)
			c.phase = mustJoin
		}
		for _, number := range added {
			parts[number] = &partition{fetchAt: unknown, handled: unknown}
		}
		maps.Copy(c.owned, parts)
	})
	if len(added) > 0 {
		c.position(added, parts)
	}
}

// position makes new partitions fetchable: at their committed offsets or the log start, and once Metadata has them. Only Java asks
// for it again.
func (c *consumer) position(numbers []int32, parts map[int32]*partition) {
	offsets := map[int32]int64{}
	for len(offsets) < len(numbers) && c.life.Err() == nil {
		resp, _ := ask[*kmsg.OffsetFetchResponse](c.coordinator, &kmsg.OffsetFetchRequest{
			Version: 7, Group: c.trial.Name, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: c.trial.Name, Partitions: numbers}},
		})
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if resp.ErrorCode == 0 && p.ErrorCode == 0 {
					offsets[p.Partition] = p.Offset
				}
			}
		}
		if len(offsets) < len(numbers) {
			c.sleep(retryBackoff)
		}
	}
	knows := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Max(numbers) < c.known
	}
	for wait := time.Duration(0); c.Library == JavaClient && !knows() && c.sleep(wait); wait = retryBackoff {
		c.refresh()
	}
	if !knows() {
		c.log.Debug("waits in silence for partitions that its Metadata lacks")
		return
	}
	for number, offset := range offsets {
		if offset == unknown {
			offsets[number] = c.logStart(number)
		}
	}
	c.locked(func() {
		for number, offset := range offsets {
			parts[number].fetchAt = offset
		}
	})
	c.fetches.raise()
}

func (c *consumer) logStart(number int32) int64 {
	const earliest = -2
	for {
		resp, alive := ask[*kmsg.ListOffsetsResponse](c.fetch, &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: unknown, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: c.trial.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: number, CurrentLeaderEpoch: unknown, Timestamp: earliest}},
		}}})
		if !alive {
			return unknown
		}
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode == 0 {
			return p.Offset
		}
		c.sleep(retryBackoff)
	}
}

func (c *consumer) leaveGroup() {
	req := &kmsg.LeaveGroupRequest{Version: 1, Group: c.trial.Name}
	c.locked(func() {
		req.MemberID = c.id
		c.generation = unknown
	})
	ask[*kmsg.LeaveGroupResponse](c.coordinator, req)
}
