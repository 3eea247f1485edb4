package streams_test

import (
	"testing"
	"time"
)

// A request from a broken connection may arrive after its successor. The client then misses a response without seeing an error.
func TestAnAssignmentThatIsNeverAcknowledgedIsRepeatedOnce(t *testing.T) {
	w := newWorld(t)
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {}")
	a.beat("e=2 {a0}")
	a.beat("e=3", runs("a0"))
	b.send()
	w.Advance(14 * time.Second)
	b.beat("e=3")
	w.Advance(time.Second)
	a.beat("e=3")
	b.beat("e=3 {a1}")
	w.Advance(15 * time.Second)
	b.beat("e=3")
}

// A client reports its tasks only if they differ from its last report. Between two heartbeats it may start a task and revoke it again.
func TestASilentRevocationIsAskedFor(t *testing.T) {
	const asked = "14 The coordinator needs the member's tasks and task offsets."
	for name, election := range map[string]bool{"one leader": false, "a new leader": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a, b := w.pair(nil, nil)
			b.leave()
			a.beat("e=4 {a0 a1}")
			c := w.thread("c").join("e=5 {}")
			a.beat("e=4 {a0}")
			if election {
				w.Failover(true)
				a.beat("e=4 {a0}")
			}
			w.Advance(14 * time.Second)
			a.beat("e=4")
			w.Advance(time.Second)
			a.beat(asked)
			a.beat("e=5", runs("a0"))
			c.beat("e=5 {a1}")
			w.Advance(15 * time.Second)
			a.beat("e=5")
		})
	}
}
