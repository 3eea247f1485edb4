package lanes

import (
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Time in which Kafka does not serve a partition counts against no member. The leader's own lookups show that time.

// servedSince is [outage.Service.ServedSince] for a partition. All time counts if the daemon does not look it up, or may not.
func (ws *Watcher) servedSince(key layout.Key, from time.Duration) time.Duration {
	if w := ws.watchAt(key); w != nil && !ws.denied[topicKey{key.Topic, key.ID}] {
		return w.service.ServedSince(from)
	}
	return ws.Now - from
}

// excuseOwner puts off the warnings about the owner of a lane: a client waits for a silent daemon until its request times out.
func (ws *Watcher) excuseOwner(pi *image.PartitionImage, r keyrange.Range) {
	if mb := ws.host.Owner(pi.SoleOwner(r).Worker); mb != nil {
		mb.busy.Excuse(ws.Now)
	}
}

// mayLackFetch reports whether a lane of a partition, or all of it, may have a backlog that its owner has not fetched.
func (ws *Watcher) mayLackFetch(pi *image.PartitionImage) bool {
	w := ws.watchAt(layout.KeyOf(pi))
	if w == nil {
		return ws.copartitions[layout.KeyOf(pi)] != nil
	}
	for r := range layout.UnparkedCut(pi) {
		mb, b := ws.host.Owner(pi.SoleOwner(r).Worker), w.backlogs.of(r)
		if (mb == nil || mb.Plain) && !b.atEnd && !b.Reading.Fetched {
			return true
		}
	}
	return false
}
