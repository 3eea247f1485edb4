package coordinator

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// modelClock moves only when told.
type modelClock struct {
	mu     sync.Mutex
	now    time.Time
	timers []*modelTimer
}

type modelTimer struct {
	at    time.Time
	fired chan time.Time
}

func newModelClock() *modelClock {
	return &modelClock{now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
}

func (c *modelClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *modelClock) NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &modelTimer{at: c.now.Add(d), fired: make(chan time.Time, 1)}
	c.timers = append(c.timers, t)
	c.fire()
	return t.fired, func() bool { return c.drop(t) }
}

// requireTimer checks that a timer is set to fire after exactly d.
func (c *modelClock) requireTimer(t testing.TB, d time.Duration) {
	t.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	require.True(t, slices.ContainsFunc(c.timers, func(timer *modelTimer) bool { return timer.at.Equal(c.now.Add(d)) }), "no timer of %s is set", d)
}

func (c *modelClock) drop(t *modelTimer) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, other := range c.timers {
		if other == t {
			c.timers = append(c.timers[:i], c.timers[i+1:]...)
			return true
		}
	}
	return false
}

func (c *modelClock) fire() {
	rest := c.timers[:0]
	for _, t := range c.timers {
		if t.at.After(c.now) {
			rest = append(rest, t)
			continue
		}
		t.fired <- c.now
	}
	c.timers = rest
}

// advance moves the clock while all goroutines are idle, so that no timer is computed from the old time and set at the new one. It
// returns when the expired timers have had their effects.
func (c *modelClock) advance(d time.Duration) {
	synctest.Wait()
	c.mu.Lock()
	c.now = c.now.Add(d)
	c.fire()
	c.mu.Unlock()
	synctest.Wait()
}
