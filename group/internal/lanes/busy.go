package lanes

import (
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
)

// One fetch of a whole partition can be minutes of work, and many clients neither fetch nor process their other partitions meanwhile. That
// is no reason to warn of them. Remedies do not wait, since a member with a backlog may also be unable to see its lanes.

// backlogAge is how long a record must have waited to count as a backlog, rather than as the rest of a poll.
const backlogAge = 5 * time.Second

// busy tells when a member last worked through the backlog of a whole partition.
type busy struct {
	at   time.Duration            // 0: never
	ends map[layout.Key]endSample // log end offsets that its commits have yet to reach
}

// noteBusy takes the commit of a whole partition before it is proposed.
func (g *common) noteBusy(mb *Member, key layout.Key, p *image.RangePartition) {
	pi, b, offset := g.partitionOf(key), &mb.busy, p.Position.Offset
	if pi == nil || offset <= pi.Frontier.LowWatermark().Offset || !g.host.HoldsWhole(mb, key) {
		return
	}
	switch sample := b.ends[key]; {
	case offset < sample.end:
		if g.Now >= sample.at+backlogAge {
			b.at = g.Now
		}
	case offset >= p.End:
		delete(b.ends, key)
	default:
		if b.ends == nil {
			b.ends = make(map[layout.Key]endSample)
		}
		b.ends[key] = endSample{g.Now, p.End}
	}
}

// unexcused returns the part of a wait for a member that has passed since it was last busy, or all of a wait that has reached
// [guard.LongPatience]. mb may be nil.
func (g *common) unexcused(mb *Member, wait time.Duration) time.Duration {
	if mb == nil || mb.busy.at == 0 || wait >= guard.LongPatience {
		return wait
	}
	return min(wait, g.Now-mb.busy.at)
}
