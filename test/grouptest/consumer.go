package grouptest

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Consumer is a consumer-protocol client of the group g. It uses the epoch of the last answer that [Consumer.Hear] has shown.
type Consumer struct {
	World    *World
	Replies  map[event.ReqID]event.Result // which World.OnReply fills
	ID       string
	Instance *string
	Epoch    int32
}

// Field sets a part of a heartbeat.
type Field func(*event.ConsumerHeartbeat)

// Topics subscribes by name.
func Topics(names ...string) Field {
	return func(h *event.ConsumerHeartbeat) { h.Topics = append([]string{}, names...) }
}

// Owns reports partitions of the topic t, whose id ends in 1.
func Owns(partitions ...int32) Field {
	return func(h *event.ConsumerHeartbeat) {
		h.Owned = []event.TopicPartitions{}
		if len(partitions) > 0 {
			h.Owned = append(h.Owned, event.TopicPartitions{ID: image.TopicID{15: 1}, Partitions: partitions})
		}
	}
}

// Full makes a full request: the topic t, a rebalance timeout of 30 s, and these partitions.
func Full(partitions ...int32) Field {
	return func(h *event.ConsumerHeartbeat) {
		h.Topics, h.RebalanceTimeout = []string{"t"}, 30_000
		Owns(partitions...)(h)
	}
}

// Epoch replaces the client's epoch.
func Epoch(epoch int32) Field { return func(h *event.ConsumerHeartbeat) { h.Epoch = epoch } }

// Send sends a heartbeat whose other fields are null.
func (c *Consumer) Send(fields ...Field) event.ReqID {
	c.World.T.Helper()
	h := &event.ConsumerHeartbeat{
		Req: c.World.Request(c.ID), Version: 1, Group: "g", MemberID: c.ID, InstanceID: c.Instance, Epoch: c.Epoch, RebalanceTimeout: -1,
	}
	for _, set := range fields {
		set(h)
	}
	c.World.Step(h)
	return h.Req
}

// Hear shows a response: "delayed", an error code, or the epoch and any assignment, as in "e=2", "e=2 none" and "e=2 t[0 1]".
func (c *Consumer) Hear(req event.ReqID) string {
	r, ok := c.Replies[req].(*event.ConsumerHeartbeatResult)
	switch {
	case !ok:
		return "delayed"
	case r.Code != image.None:
		return r.Code.String()
	}
	c.Epoch = r.Epoch
	shown := fmt.Append(nil, "e=", r.Epoch)
	if r.Assignment != nil && len(r.Assignment) == 0 {
		return string(shown) + " none"
	}
	for _, t := range r.Assignment {
		shown = fmt.Append(shown, " "+t.Topic, t.Partitions)
	}
	return string(shown)
}

// Beat sends a heartbeat and demands a response.
func (c *Consumer) Beat(want string, fields ...Field) {
	c.World.T.Helper()
	if got := c.Hear(c.Send(fields...)); got != want {
		c.World.T.Fatalf("%s is answered %q, not %q", c.ID, got, want)
	}
}

// Join sends a full heartbeat with epoch 0 and demands a response.
func (c *Consumer) Join(want string, fields ...Field) {
	c.World.T.Helper()
	c.Beat(want, append([]Field{Epoch(event.EpochJoin), Full()}, fields...)...)
}

// Commit commits partitions of t, lands all proposals that are held, and returns the code of the first partition.
func (c *Consumer) Commit(epoch int32, partitions ...int32) image.Code {
	c.World.T.Helper()
	t := image.OffsetTopic{Name: "t", ID: image.TopicID{15: 1}}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, image.OffsetPartition{Partition: p})
	}
	req := c.World.Request("commit")
	c.World.Step(&event.Commit{Req: req, Version: 9, Group: "g", MemberID: c.ID, Generation: epoch, Retention: -1, Topics: []image.OffsetTopic{t}})
	c.World.Release()
	r := c.Replies[req].(*event.CommitResult)
	if r.Partitions != nil {
		return r.Partitions[0]
	}
	return r.Code
}

// Next takes out the oldest proposal that is held.
func (w *World) Next() event.Proposal {
	p := w.Pending[0]
	w.Pending = w.Pending[1:]
	return p
}

// FailNext reports the oldest proposal as failed, and returns its record.
func (w *World) FailNext() image.Record {
	w.T.Helper()
	p := w.Next()
	w.Step(event.ProposalFailed{Token: p.Token, Err: image.CoordinatorNotAvailable})
	return p.Record
}

// Release lands the held proposals and those that follow from them, holds no more, and returns their number.
func (w *World) Release() int {
	w.T.Helper()
	n := 0
	for ; len(w.Pending) > 0; n++ {
		w.Land(w.Next())
	}
	w.Hold = false
	return n
}
