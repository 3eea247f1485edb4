package lab

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Timeout bounds every wait of a test. It only turns a hang into a failure: nothing is expected to take that long.
const Timeout = 2 * time.Minute

// Attempt collects the failures of one try of [Await]. It implements require.TestingT.
type Attempt struct{ err error }

// Errorf records a failure.
func (a *Attempt) Errorf(format string, args ...any) {
	a.err = errors.Join(a.err, fmt.Errorf(format, args...))
}

// FailNow ends the attempt.
func (a *Attempt) FailNow() { panic(a) }

// Try calls f once, and returns its failures.
func Try(f func(*Attempt)) (err error) {
	a := new(Attempt)
	defer func() {
		if r := recover(); r != nil && r != a {
			panic(r)
		}
		err = a.err
	}()
	f(a)
	return nil
}

// Await calls f until an attempt has no failure, and fails the test after [Timeout]. Unlike testify's Eventually it runs f on the
// test's goroutine: f may also fail t itself, for an outcome that no retry excuses.
func Await(t testing.TB, f func(*Attempt)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	if err := poll(ctx, func() error { return Try(f) }); err != nil {
		t.Fatal(err)
	}
}

// Until is [Await] for a condition. The optional description goes into the failure.
func Until(t testing.TB, holds func() bool, description ...string) {
	t.Helper()
	Await(t, func(a *Attempt) {
		if !holds() {
			a.Errorf("the condition does not hold %q", description)
		}
	})
}
