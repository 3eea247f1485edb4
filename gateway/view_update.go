package gateway

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// updatesView tells whether a topic of a CreateTopics request is a view that is to be bound to its topic again.
func updatesView(t *kmsg.CreateTopicsRequestTopic) bool {
	return slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == view.ConfigUpdate })
}

// updateView binds a view to its topic as that is now. Groups that lack an offset go on where the logs begin, so their starts are asked for.
func (u *upstream) updateView(ctx context.Context, v *view.View) error {
	if err := u.srv.dir.known.AskTopics(ctx, []string{v.Topic}, nil); err != nil {
		return err
	}
	asks := make([]kafka.OffsetAsk, v.Partitions)
	for i := range asks {
		asks[i] = kafka.OffsetAsk{Topic: v.Topic, ID: v.TopicID, Partition: int32(i), At: kafka.AtEarliest}
	}
	starts := make([]int64, v.Partitions)
	for i, a := range u.srv.dir.known.ListOffsets(ctx, asks) {
		if a.Err != nil {
			return fmt.Errorf("it is not known now where partition %d of %s begins: %w", i, v.Topic, a.Err)
		}
		starts[i] = a.Offset
	}
	return u.srv.cfg.Views.Update(ctx, *v, starts)
}
