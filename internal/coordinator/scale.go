package coordinator

import (
	"sync/atomic"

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
