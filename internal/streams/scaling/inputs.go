package scaling

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// revised returns the record with the inputs that the application needs next. The error tells an operator what helps.
func (d *Driver) revised(ctx context.Context, status *scale.Status) (*scale.App, error) {
	inputs := slices.Concat(status.App.Inputs, status.Unlisted)
	for _, now := range status.Changed {
		i := slices.IndexFunc(inputs, func(in scale.Input) bool { return in.Topic == now.Topic })
		follow := d.afterGrowth
		if now.ID != inputs[i].ID {
			follow = d.afterRecreation
		}
		replacement, err := follow(ctx, status, inputs[i], now)
		if err != nil {
			return nil, err
		}
		inputs = slices.Replace(inputs, i, i+1, replacement...)
	}
	next, err := status.App.WithInputs(inputs, time.Now().UnixMilli())
	if err != nil {
		return nil, fmt.Errorf("its inputs cannot have the factor (%w): stop it, and run %s", err, status.App.UndoCommand())
	}
	return next, nil
}

// afterRecreation returns the entry of an input whose topic has a new id, or none.
func (d *Driver) afterRecreation(ctx context.Context, status *scale.Status, in, now scale.Input) ([]scale.Input, error) {
	if gone, err := d.Cluster.TopicGone(ctx, in.ID); err != nil || !gone {
		return nil, fmt.Errorf("it goes on once two brokers confirm that the former %s is deleted", in.Topic)
	}
	now.Base, now.Kept, now.Ordered = in.Base, in.Kept, in.Ordered
	switch app := status.App; {
	case in.ReplacedWhole(now.ID, now.Partitions) && app.Parted: // nothing else has its size at the next reset
		now.Base, now.Kept = app.Factor, min(in.Kept, 1)
		return []scale.Input{now}, nil
	case in.ReplacedWhole(now.ID, now.Partitions):
		return nil, nil
	case in.Repartition:
		return []scale.Input{now}, nil
	}
	return []scale.Input{now}, d.needStateless(ctx, status, in, "drop the state with "+resetCommand(status))
}

// afterGrowth returns the entry of an input that has grown, or is being levelled.
func (d *Driver) afterGrowth(ctx context.Context, status *scale.Status, in, now scale.Input) ([]scale.Input, error) {
	read, err := d.statusAt(ctx, status.App, in.Topic)
	if err != nil {
		return nil, err
	}
	next := in.Follow(now.Partitions, status.App.Factor, read.Offsets, d.startsOf(ctx, status.App, in.Topic))
	if next.Partitions == in.Partitions {
		return []scale.Input{next}, nil
	}
	return []scale.Input{next}, d.needStateless(ctx, status, in, "keep the state with "+status.App.UndoCommand()+", or drop it with "+resetCommand(status))
}

// startsOf returns the last argument of [scale.Input.Follow], which asks the daemons at its first call.
func (d *Driver) startsOf(ctx context.Context, app *scale.App, input string) func(int32) int64 {
	ask := sync.OnceValues(func() (scale.Starts, error) {
		return d.Cluster.Starts(ctx, scale.Query{Name: app.Name, OffsetsOf: input})
	})
	return func(task int32) int64 {
		starts, err := ask()
		if offset, ok := starts[task]; ok {
			return offset
		}
		if starts == nil && err == nil && !app.Paused() {
			return math.MaxInt64 // this only causes a pause, after which all daemons see the task begin again
		}
		return -1
	}
}

// needStateless fails if the application has an internal topic, whose size and content belong to its inputs as they were. Kept
// topics do not follow an input that is not kept.
func (d *Driver) needStateless(ctx context.Context, status *scale.Status, in scale.Input, remedy string) error {
	topics, err := d.Cluster.InternalTopics(ctx, status)
	if kept := func(topic string) bool { return status.App.Keeps(topic) || slices.Contains(status.Kept, topic) }; !kept(in.Topic) {
		topics = slices.DeleteFunc(slices.Clone(topics), kept)
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell whether it has state: %w", err)
	case len(topics) > 0 && status.Internal == nil && len(status.App.InternalTopics()) == 0:
		return fmt.Errorf("by its name, %s is its state: stop it, and %s (a reset also deletes the topics of other applications whose ids begin with %s-)",
			slices.Min(topics), remedy, status.App.Name)
	case len(topics) > 0:
		return fmt.Errorf("it has state in %s: stop it, and %s", slices.Min(topics), remedy)
	}
	return nil
}

func sources(status *scale.Status) []string {
	return slices.DeleteFunc(slices.Clone(status.Inputs), func(topic string) bool { return scale.IsRepartitionTopic(status.App.Name, topic) })
}

func resetCommand(status *scale.Status) string {
	return fmt.Sprintf("kafka-streams-application-reset.sh --application-id %s --input-topics %s", status.App.Name, strings.Join(sources(status), ","))
}
