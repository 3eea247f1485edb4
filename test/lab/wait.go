package lab

import (
	"context"
	"fmt"
	"time"
)

// Pause returns after d, or when ctx is done. It is for the duration of a fault, not for awaiting an event.
func Pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// poll calls try until it succeeds. When ctx is done it returns the last error. The pauses grow from 5 to 100 ms, so that a long wait
// leaves the processor to the daemons.
func poll(ctx context.Context, try func() error) error {
	for pause := 5 * time.Millisecond; ; pause = min(pause*3/2, 100*time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if Pause(ctx, pause); ctx.Err() != nil {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
