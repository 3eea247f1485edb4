package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// imagesPerTurn bounds how long [Loop.ReadGroups] keeps the loop from clients' requests.
const imagesPerTurn = 256

// ReadGroups calls read, on the loop, with the replicated state of the named groups that exist, or of all groups if none is named. read must
// be quick and keep no reference to the state. It may still run after an error was returned, which is [ErrNotLeading] on a follower.
func (l *Loop) ReadGroups(ctx context.Context, read func(*image.State, *image.Group), names ...string) error {
	if len(names) == 0 {
		err := l.whileLeading(ctx, func(st *image.State) {
			for _, im := range st.Groups() {
				names = append(names, im.Name)
			}
		})
		if err != nil {
			return err
		}
	}
	for some := range slices.Chunk(names, imagesPerTurn) {
		err := l.whileLeading(ctx, func(st *image.State) {
			for _, name := range some {
				if im := st.Group(name); im != nil {
					read(st, im)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadImage runs read on the loop, with the state that this node has applied, and waits for it. After Close it does nothing.
func (l *Loop) ReadImage(read func(*image.State)) {
	_ = l.call(func(time.Time) { read(l.core.m.Image()) })
}

// whileLeading runs read on the loop, if this node leads. If ctx ends first, read may still run.
func (l *Loop) whileLeading(ctx context.Context, read func(*image.State)) error {
	done := make(chan error, 1)
	queued := l.do(func(time.Time) {
		if !l.core.leading {
			done <- ErrNotLeading
			return
		}
		read(l.core.m.Image())
		done <- nil
	})
	if !queued {
		return ErrClosed
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
