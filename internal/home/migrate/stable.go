package migrate

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/position"
)

// Stable returns UNSTABLE_OFFSET_COMMIT if an open transaction holds an offset of the group in one of the topics. It names every
// partition, because a fetch of all offsets omits a partition whose first offset is still in its transaction.
func (c Client) Stable(ctx context.Context, group string, topics ...string) error {
	return offsetWalk(c.eachOffset).stable(ctx, group, topics)
}

// offsetWalk visits the stable offset of each partition, until visit fails.
type offsetWalk func(ctx context.Context, group string, topics []string, visit func(p Partition, o Offset, code int16) error) error

func (each offsetWalk) stable(ctx context.Context, group string, topics []string) error {
	return each(ctx, group, topics, func(_ Partition, _ Offset, code int16) error {
		if code == kerr.UnstableOffsetCommit.Code {
			return kerr.UnstableOffsetCommit
		}
		return nil
	})
}

// Positions returns a group's offsets in some topics: its commits, and the pins that [position.Metadata] marks. A partition that may have
// a commit in an open transaction, or cannot be read, is among the commits with the offset -1.
func (c Client) Positions(ctx context.Context, group string, topics []string) (commits, pins Offsets, err error) {
	return offsetWalk(c.eachOffset).positions(ctx, group, topics)
}

func (each offsetWalk) positions(ctx context.Context, group string, topics []string) (commits, pins Offsets, err error) {
	commits, pins = make(Offsets), make(Offsets)
	return commits, pins, each(ctx, group, topics, func(p Partition, o Offset, code int16) error {
		if position.Marked(o.At, &o.Metadata) {
			pins[p] = o
		} else if o.At >= 0 || code != 0 {
			commits[p] = o
		}
		return nil
	})
}

// eachOffset is an [offsetWalk].
func (c Client) eachOffset(ctx context.Context, group string, topics []string, visit func(p Partition, o Offset, code int16) error) error {
	if len(topics) == 0 {
		return nil
	}
	details, err := kadm.NewClient(c.Client).ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return err
	}
	reqGroup := kmsg.NewOffsetFetchRequestGroup()
	reqGroup.Group = group
	names := make(map[[16]byte]string)
	for _, t := range details {
		names[t.ID] = t.Topic
		if t.Err == nil {
			reqGroup.Topics = append(reqGroup.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, TopicID: t.ID, Partitions: t.Partitions.Numbers()})
		}
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable, req.Groups = true, []kmsg.OffsetFetchRequestGroup{reqGroup}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		for _, t := range g.Topics {
			topic := cmp.Or(t.Topic, names[t.TopicID])
			for _, p := range t.Partitions {
				o := Offset{At: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: orEmpty(p.Metadata), TopicID: [16]byte(details[topic].ID)}
				if err := visit(Partition{topic, p.Partition}, o, p.ErrorCode); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// readStable is Read for one group, after Stable for the group's topics. In this order a transaction that ends in between is not missed.
func (c Client) readStable(ctx context.Context, group string) *Group {
	g := c.Read(ctx, group)[group]
	if g.Err != nil || g.HasMembers || len(g.Offsets) == 0 {
		return g
	}
	g.Err = c.Stable(ctx, group, g.Offsets.Topics()...)
	if g.Err != nil {
		return g
	}
	return c.Read(ctx, group)[group]
}
