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
