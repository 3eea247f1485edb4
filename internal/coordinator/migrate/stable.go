package migrate

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Stable returns UNSTABLE_OFFSET_COMMIT if an open transaction holds an offset of the group in one of the topics. It names every
// partition, because a fetch of all offsets omits a partition whose first offset is still in its transaction.
func (c Client) Stable(ctx context.Context, group string, topics ...string) error {
	return c.eachOffset(ctx, group, topics, func(_ Partition, _ int64, code int16) error {
		if code == kerr.UnstableOffsetCommit.Code {
			return kerr.UnstableOffsetCommit
		}
		return nil
	})
}

// Committed returns the set of the topics' partitions in which a group has an offset, or may have one in an open transaction.
func (c Client) Committed(ctx context.Context, group string, topics []string) (map[Partition]bool, error) {
	committed := make(map[Partition]bool)
	return committed, c.eachOffset(ctx, group, topics, func(p Partition, offset int64, code int16) error {
		if offset >= 0 || code != 0 {
			committed[p] = true
		}
		return nil
	})
}

// eachOffset visits the stable offset of each partition, until visit fails.
func (c Client) eachOffset(ctx context.Context, group string, topics []string, visit func(p Partition, offset int64, code int16) error) error {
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
			for _, p := range t.Partitions {
				if err := visit(Partition{cmp.Or(t.Topic, names[t.TopicID]), p.Partition}, p.Offset, p.ErrorCode); err != nil {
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
