package kafka

import (
	"context"
	"errors"
	"time"
)

// WithPatience returns a context that times out after base plus n times [Directory.Patience]. Its timeout grows if the brokers turn out
// to be slow meanwhile, so Deadline does not report it.
func (d *Directory) WithPatience(parent context.Context, base time.Duration, n int) (context.Context, context.CancelFunc) {
	began := time.Now()
	return d.WithPatienceFrom(parent, func() time.Time { return began }, base, n)
}

// WithPatienceFrom is [Directory.WithPatience] for a time that counts from a start which may move forward.
func (d *Directory) WithPatienceFrom(parent context.Context, start func() time.Time, base time.Duration, n int) (context.Context, context.CancelFunc) {
	return withRemaining(parent, func() time.Duration { return base + time.Duration(n)*d.Patience(0) - time.Since(start()) })
}

// withRemaining returns a context that times out once no time remains. It asks again whenever the last answer has run out.
func withRemaining(parent context.Context, remaining func() time.Duration) (context.Context, context.CancelFunc) {
	timed, cancel := context.WithCancelCause(parent)
	go func() {
		for left := remaining(); left > 0; left = remaining() {
			select {
			case <-time.After(left):
			case <-timed.Done():
				return
			}
		}
		cancel(context.DeadlineExceeded)
	}()
	return patientContext{parent, timed}, func() { cancel(nil) }
}

// patientContext takes values from the parent, so that its children ask it for the error.
type patientContext struct {
	context.Context
	timed context.Context
}

func (c patientContext) Done() <-chan struct{} { return c.timed.Done() }

func (c patientContext) Err() error {
	err := c.timed.Err()
	if err != nil && errors.Is(context.Cause(c.timed), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}
