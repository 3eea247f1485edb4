package fence_test

import "github.com/coordinatord/coordinatord/internal/streams/scale"

// consumer is a Java consumer with task 0, the number whose meaning changes. It processes at least once: no commit guards its results.
type consumer struct {
	factor int32 // of its task; 0: it has none
	member bool  // the group counts it as the task's owner

	newest    int32 // the highest leader epoch that it remembers
	current   int32 // the leader epoch of its metadata
	position  int32 // the leader epoch of its position; -1: none
	validated bool  // under current

	from   *daemon // whose response is on its way; nil: none
	served int32   // the factor of the records in that response
}

func (w *world) disconnect(d *daemon) {
	for i := range w.consumers {
		if c := &w.consumers[i]; c.from == d {
			c.from = nil
		}
	}
}

// heartbeat takes or gives a task. As for a static member that returns, nobody looks at the changelogs.
func (w *world) heartbeat(c *consumer, d *daemon) {
	switch {
	case d.cutOff || d.removed:
	case w.app().Paused() || c.factor > 0 && !c.member:
		c.factor = 0
		c.member = false
	case c.factor == 0 && !w.knowledge(d).Lost("app"):
		c.factor = 1
		if w.app() != nil {
			c.factor = w.app().Factor
		}
		c.member = true
		c.validated = false
		c.position = -1 // no offset is committed
		if w.removals || w.IntN(2) == 0 {
			c.position = scale.Mark(w.Int32N(w.leaderEpoch+2)-1, c.factor)
		}
		if c.from != nil && c.from.removed { // the request has timed out while the operator removed the node
			c.from = nil
		}
	}
}

func (w *world) metadata(c *consumer, d *daemon) {
	epoch := scale.Mark(w.leaderEpoch, w.knowledge(d).Client(consumerID).App.Marking(input).Factor)
	if epoch >= c.newest {
		c.validated = c.validated && epoch == c.current
		c.newest = epoch
		c.current = epoch
	}
}

// fetch sends OffsetForLeaderEpoch or Fetch. The broker or the cache refuses any epoch but the present one.
func (w *world) fetch(c *consumer, d *daemon) {
	scope := w.knowledge(d).Client(consumerID)
	epoch := c.current
	if scope.App.Scaled() {
		epoch, _ = scale.Unmark(epoch)
	}
	switch {
	case c.factor == 0 || c.from != nil || epoch != w.leaderEpoch:
	case c.position >= 0 && !c.validated:
		c.validated = scope.MayValidate(input, c.current, c.position)
	case !scope.Confined() || scope.MayFetch(input, c.current):
		c.from = d
		c.served = scope.App.Marking(input).Factor
	default:
		w.seen["refused"]++
	}
}

// receive processes a response. A former member may get fewer keys than it had, since their new owners read them.
func (w *world) receive(c *consumer) {
	if c.from != nil && c.factor > 0 {
		w.require(c.served >= c.factor, "a task of the factor %d gets the keys of the factor %d", c.factor, c.served)
		w.require(!c.member || c.served == c.factor, "a task of the factor %d misses keys", c.factor)
		w.require(!c.member || c.factor == w.stateFactor, "a task of the factor %d runs on state of the factor %d", c.factor, w.stateFactor)
		c.position = scale.Mark(w.leaderEpoch, c.served)
		w.seen["processed"]++
	}
	c.from = nil
}

// purge deletes up to the task's own offset, which the other tasks of its partition have not reached.
func (w *world) purge(c *consumer, d *daemon) {
	if !c.member {
		return
	}
	known := w.knowledge(d)
	readers, ok := known.Purge(known.Client([]string{adminID, "tool"}[w.IntN(2)]), input)
	awaited := int32(1)
	if len(readers) > 0 {
		awaited = readers[0].Factor
	}
	w.require(!ok || awaited >= c.factor, "a purge waits for %d of %d tasks", awaited, c.factor)
}
