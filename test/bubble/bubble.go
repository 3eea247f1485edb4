// Package bubble runs tests of servers and their clients in the virtual time of testing/synctest, over an in-memory [Network].
// Virtual time advances only when every goroutine is blocked, so a slow or stopped machine fires no timeout.
package bubble

import (
	"testing"
	"testing/synctest"
	"time"
)

// Timeout is how much virtual time a test waits for an event before it fails.
const Timeout = 2 * time.Minute

// Run is synctest.Test, except that time goes on after f's cleanups, so that goroutines in a backoff can end.
func Run(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(Timeout) })
		f(t)
	})
}

// Await polls cond in virtual time until it holds, and fails the test after [Timeout]. cond runs on the caller's goroutine, so it
// may use require.
func Await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// Advance lets d of virtual time pass, and returns when all other goroutines are blocked.
func Advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
