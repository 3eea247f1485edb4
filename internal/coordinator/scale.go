package coordinator

import (
	"context"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// published hands an immutable part of the image to other goroutines. The loop writes it.
type published[T any] struct {
	current atomic.Pointer[edition[T]]
}

type edition[T any] struct {
	value    T
	replaced chan struct{}
}

func (p *published[T]) publish(value T) {
	if old := p.current.Swap(&edition[T]{value, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

func (p *published[T]) load() (value T, replaced <-chan struct{}) {
	e := p.current.Load()
	return e.value, e.replaced
}

// Apps returns the scaled applications that this node has applied, and a channel that is closed when they are replaced. Any goroutine may
// call it; it does not block.
func (l *Loop) Apps() (apps scale.Apps, replaced <-chan struct{}) { return l.core.apps.load() }

// HasApp reports whether a group is among the [Loop.Apps]. Such a group is not mirrored, and takes only resets from Kafka's group.
func (l *Loop) HasApp(group string) bool {
	apps, _ := l.Apps()
	return apps.Named(group) != nil
}

// ScaleStatus describes an application, which need not have a record, and verifies leadership.
func (l *Loop) ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error) {
	status := new(scale.Status)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.Fetch{Req: id} }, func(event.Result) image.Code {
		if !l.core.leading {
			return image.NotCoordinator
		}
		st := l.core.m.Image()
		status.App = st.App(q.Name)
		status.Group = l.core.m.ScaleStatus(q.Name)
		status.Offsets = taskOffsets(st.Group(q.Name), status.App.Input(q.OffsetsOf))
		return image.None
	})
	switch {
	case err != nil:
		return scale.Status{}, err
	case code != image.None:
		return scale.Status{}, ErrNotLeading
	}
	return *status, nil
}

func taskOffsets(im *image.Group, in *scale.Input) (all []scale.Offset) {
	if in == nil {
		return nil
	}
	if offsets := im.PlainOffsets(in.Topic, in.ID); offsets != nil {
		offsets.Each(func(partition int32, o image.Offset) {
			metadata, _ := offsets.Extra(o)
			all = append(all, scale.Offset{Partition: partition, Offset: o.Offset, LeaderEpoch: o.Epoch, Metadata: metadata})
		})
	}
	return all
}

// CheckScale returns why the groups forbid an application's next record.
func (l *Loop) CheckScale(ctx context.Context, next *scale.App) error {
	refusal := new(error)
	if err := l.whileLeading(ctx, func(*image.State) { *refusal = l.core.m.CheckScale(next) }); err != nil {
		return err
	}
	return *refusal
}
