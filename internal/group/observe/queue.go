package observe

import (
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// This file finds the records that a member has passed over. One that works through a single queue, as librdkafka does, may reach a
// fetched record only minutes later, and that is no stall. But say that it had fetched lane 100 up to offset 50 at one look, and lane 101
// up to offset 70 at a later one. Once it commits offset 71 of lane 101, the records below 50 wait for something other than the queue.

// fetchedBy is a holding's fetch offset at one look. The zero value is none.
type fetchedBy struct {
	at     time.Duration
	offset int64
}

// followQueue takes a look at a holding that has been fetched.
func (h *holding) followQueue(now time.Duration) {
	if h.Rewound || h.Last < h.queued.offset { // librdkafka drops its queue at each rebalance, and fetches the records again
		h.Overtaken, h.queued = 0, fetchedBy{}
	}
	if h.queued.at > 0 && h.queued.at < h.member.reached {
		h.Overtaken, h.queued = h.queued.offset, fetchedBy{}
	}
	if h.queued.at == 0 {
		h.queued = fetchedBy{now, h.Last}
	}
}

// NoteCommit takes an offset that the owner of a lane or a whole partition commits.
func (g *Group) NoteCommit(topic string, partition int32, slots keyrange.Range, offset int64) {
	if h := g.holdings[part{topic, partition, slots}]; h != nil && offset > h.queued.offset {
		h.member.reached, h.queued = max(h.member.reached, h.queued.at), fetchedBy{}
	}
}
