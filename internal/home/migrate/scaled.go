package migrate

import (
	"context"
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// A scaled application is not mirrored, so Kafka's offsets do not fit its state. But the reset tool deletes that state at either address,
// and the application must then begin at the tool's offsets.

// followReset gives a scaled application without state the offsets of a reset at Kafka. If Kafka cannot be read, it goes on.
func (l *look) followReset(ctx context.Context, g coordinator.Standing) error {
	apps, _ := l.loop.Apps()
	app := apps.Named(g.Name)
	mayStart := l.use.Starts() && (!g.HasMembers || l.use == coordinator.ToJoin && l.mayHaveStopped(g))
	if app == nil || app.Phase != scale.Open || !mayStart || !hasBaseline(g.Link) || l.hasState(ctx, app) {
		return nil
	}
	marked := l.loop.Unheard(g.Name) // marking it again could undo a heartbeat during the read
	onKafka := l.read(ctx, []coordinator.Standing{g})[g.Name]
	reset := partitionsOf(g.Link).reset(onKafka)
	switch {
	case len(reset) == 0:
		return nil
	case !g.HasMembers:
		return l.takeReset(ctx, g, app, onKafka.Offsets, reset)
	case !marked:
		l.loop.MarkUnheard(g.Name)
	}
	return errRanOnKafka
}

// hasState reports whether an internal topic of a record may still exist.
func (l *look) hasState(ctx context.Context, app *scale.App) bool {
	topics := app.InternalTopics()
	return l.refresh(ctx, topics) != nil || slices.ContainsFunc(topics, func(name string) bool {
		_, exists := l.topicID(name)
		return exists
	})
}

// reset returns a tool's offsets of the topics in which it has changed one. Those of Kafka Streams have metadata.
func (all linkedPartitions) reset(onKafka *Group) Offsets {
	if onKafka.Err != nil || onKafka.HasMembers {
		return nil
	}
	byTool := maps.Clone(onKafka.Offsets)
	maps.DeleteFunc(byTool, func(_ Partition, o Offset) bool { return o.Metadata != "" })
	changed := all.unexplained(byTool).Topics()
	maps.DeleteFunc(byTool, func(p Partition, _ Offset) bool { return !slices.Contains(changed, p.Topic) })
	return byTool
}

// takeReset stores the offsets, and deletes them on Kafka, where the same reset would otherwise change nothing the next time.
func (l *look) takeReset(ctx context.Context, g coordinator.Standing, app *scale.App, onKafka, reset Offsets) error {
	own, err := l.linked(ctx, g.Name)
	if err != nil {
		return err
	}
	if own.Link != g.Link {
		return errLinkChanged
	}
	if err := l.refresh(ctx, reset.Topics()); err != nil {
		return err
	}
	if topics := l.withIDs(l.byTask(app, reset)); topics != nil {
		if err := l.store(ctx, own, topics); err != nil {
			return err
		}
	}
	group := zap.String("group", g.Name)
	l.cfg.Logger.Info("a scaled application begins at the offsets of a reset at Kafka", group, zap.Int("partitions", len(reset)))
	left := maps.Clone(onKafka)
	if !mayBeExported(app, onKafka) {
		limited, cancel := context.WithTimeout(ctx, l.cfg.Directory.Patience(kafka.RequestTimeout))
		defer cancel()
		if err := l.client().deleteOffsets(limited, g.Name, reset.Sorted()); err != nil {
			l.warnings.Warn("cannot delete the offsets of a reset on Kafka: run the next reset at the daemon's address", group, zap.Error(err))
		} else {
			for p := range reset {
				delete(left, p)
			}
		}
	}
	return l.replicateOne(ctx, rebased(own, left, false))
}

// byTask gives the offset of each real partition to all its tasks.
func (l *look) byTask(app *scale.App, offsets Offsets) Offsets {
	tasks := make(Offsets)
	for p, o := range offsets {
		numbers := []int32{p.Number}
		id, _ := l.topicID(p.Topic)
		if in := app.Divided(p.Topic); in != nil && in.ID == id {
			numbers = in.Virtual(numbers, app.Factor)
		}
		for _, number := range numbers {
			tasks[Partition{p.Topic, number}] = o
		}
	}
	return tasks
}

// mayBeExported reports whether Kafka has an offset for the last task of an input, as after streams export has committed there.
func mayBeExported(app *scale.App, onKafka Offsets) bool {
	return slices.ContainsFunc(app.Inputs, func(in scale.Input) bool {
		return in.Kept != 1 && onKafka.in(in.Topic)(in.Tasks(app.Factor)-1) >= 0
	})
}
