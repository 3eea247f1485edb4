package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/view"
)

// ErrUnknownName says that there is no topic or view of a name.
var ErrUnknownName = errors.New("there is no view or topic of this name")

// ErrRecreated says that the offsets of a view belong to a deleted topic.
var ErrRecreated = errors.New("was deleted and recreated")

// View returns how a view divides its topic, or a real topic as [view.Whole] gives it, and the log start of each partition that the topic
// has now. It fails for a view whose topic was recreated, since its offsets belong to the deleted topic.
func (c Client) View(ctx context.Context, name string) (v *view.View, starts []int64, err error) {
	admin := kadm.NewClient(c.Client)
	settings, err := topicSettings(ctx, admin, name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, nil, ErrUnknownName
	} else if err != nil {
		return nil, nil, err
	}
	topic := cmp.Or(settings[view.ConfigOf], name)
	if starts, err = logStarts(ctx, admin, topic); err != nil {
		return nil, nil, err
	}
	if topic == name {
		return view.Whole(name, int32(len(starts))), starts, nil
	}
	if err = sameTopic(ctx, admin, topic, settings[view.ConfigTopicID]); err == nil {
		v, err = view.ParseLayout(settings[view.ConfigLayout])
	}
	if err != nil {
		return nil, nil, err
	}
	if int(v.RealPartitions()) > len(starts) {
		return nil, nil, fmt.Errorf("a broker does not know all partitions of %s yet: try again", topic)
	}
	v.Name, v.Topic = name, topic
	return v, starts, nil
}

func topicSettings(ctx context.Context, admin *kadm.Client, name string) (map[string]string, error) {
	configs, err := admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, err
	}
	described, err := configs.On(name, nil)
	if err = cmp.Or(err, described.Err); err != nil {
		return nil, err
	}
	settings := make(map[string]string, len(described.Configs))
	for _, s := range described.Configs {
		settings[s.Key] = s.MaybeValue()
	}
	return settings, nil
}

func logStarts(ctx context.Context, admin *kadm.Client, topic string) ([]int64, error) {
	listed, err := admin.ListStartOffsets(ctx, topic)
	if err = cmp.Or(err, listed.Error()); err != nil {
		return nil, fmt.Errorf("cannot read the log starts of %s: %w", topic, err)
	}
	if len(listed[topic]) == 0 {
		return nil, fmt.Errorf("%s has no partitions now: try again", topic)
	}
	starts := make([]int64, len(listed[topic]))
	for p := range starts {
		starts[p] = listed[topic][int32(p)].Offset
	}
	return starts, nil
}

func sameTopic(ctx context.Context, admin *kadm.Client, topic, id string) error {
	topics, err := admin.ListTopics(ctx, topic)
	if err = cmp.Or(err, topics.Error()); err != nil {
		return err
	}
	if view.IDText(topics[topic].ID) != id {
		return fmt.Errorf("the view's topic %s %w", topic, ErrRecreated)
	}
	return nil
}
