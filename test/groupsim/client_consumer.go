package groupsim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// consumerClient speaks ConsumerGroupHeartbeat. It goes on heartbeating while it revokes, takes new partitions after that, and then
// acknowledges. An assignment that it has already is not acknowledged.
type consumerClient struct {
	*client
	assigned []holding // as last heard
	revoking bool
	ackDue   bool
}

func (c *consumerClient) heartbeat() {
	h := &event.ConsumerHeartbeat{Version: 1, Group: groupName, MemberID: c.id, InstanceID: c.instance, Epoch: c.epoch, RebalanceTimeout: -1}
	full := c.epoch == event.EpochJoin || c.failures > 0 || c.protocol == franz && (c.ackDue || c.settingsChanged)
	if full {
		h.RebalanceTimeout = int32(rebalanceTimeout.Milliseconds())
	}
	if full || c.settingsChanged {
		h.Topics, h.Regex, h.Assignor = c.names, new(c.regex), c.assignor
	}
	if full || c.ackDue {
		c.reported = slices.Clone(c.held)
		h.Owned = []event.TopicPartitions{}
		for _, p := range c.held {
			h.Owned = append(h.Owned, event.TopicPartitions{Topic: p.topic, ID: p.id, Partitions: []int32{p.partition}})
		}
	}
	if c.regex != "" {
		h.Match = &event.RegexMatch{Regex: c.regex, Topics: c.w.matches(c.regex)}
	}
	c.ackDue, c.settingsChanged = false, false
	h.Req = await(c.client, &event.ConsumerHeartbeatResult{Code: image.NotCoordinator}, c.hear)
	c.send(h)
}

func (c *consumerClient) hear(r *event.ConsumerHeartbeatResult) {
	if r.Code != image.None {
		c.refused(r.Code)
		return
	}
	if r.Epoch < max(c.epoch, 1) {
		c.w.violate("the epoch of %s falls from %d to %d", c.name, c.epoch, r.Epoch)
	}
	c.epoch, c.mayCollide, c.failures = r.Epoch, false, 0
	c.sleep(r.Interval)
	if r.Assignment != nil {
		c.assigned = nil
		for _, t := range r.Assignment {
			for _, p := range t.Partitions {
				c.assigned = append(c.assigned, holding{topic: t.Topic, id: t.ID, partition: p, slots: keyrange.Whole()})
			}
		}
	}
	c.reconcile()
}

func (c *consumerClient) refused(code image.Code) {
	c.backOff()
	if retriable(code) {
		c.failures++
		return
	}
	c.w.checkRefusal(c.client, code)
	if code != image.UnknownMemberID && code != image.FencedMemberEpoch {
		c.stop()
		return
	}
	c.epoch, c.assigned = event.EpochJoin, nil
	c.consume(nil)
	if c.protocol == franz && code == image.UnknownMemberID {
		c.id += "'"
	}
}

func (c *consumerClient) reconcile() {
	switch lost := without(c.held, c.assigned); {
	case c.revoking:
	case len(lost) > 0:
		c.revoking = true
		c.revoke(func() {
			c.consume(without(c.held, lost))
			c.revoking, c.ackDue = false, true
			c.reconcile()
		})
	case !slices.Equal(c.held, c.assigned):
		c.consume(c.assigned)
		c.ackDue = true
	}
	if c.ackDue && !c.waiting {
		c.sleep(0)
	}
}
