package migrate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Stable returns UNSTABLE_OFFSET_COMMIT if an open transaction holds an offset of the group in one of the topics. It names every
// partition, because a fetch of all offsets omits a partition whose first offset is still in its transaction.
func (c Client) Stable(ctx context.Context, group string, topics ...string) error {
	if len(topics) == 0 {
		return nil
	}
	details, err := kadm.NewClient(c.Client).ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return err
	}
	reqGroup := kmsg.NewOffsetFetchRequestGroup()
	reqGroup.Group = group
	for _, t := range details {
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
			for i := range t.Partitions {
				if t.Partitions[i].ErrorCode == kerr.UnstableOffsetCommit.Code {
					return kerr.UnstableOffsetCommit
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
	if g.Err = c.Stable(ctx, group, g.Offsets.Topics()...); g.Err != nil {
		return g
	}
	return c.Read(ctx, group)[group]
}
