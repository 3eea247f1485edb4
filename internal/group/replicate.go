package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// replicate proposes the records, and responds when each has been committed or has failed.
func (m *Machine) replicate(ev *event.Replicate) {
	req, codes, open := ev.Req, make([]image.Code, len(ev.Records)), len(ev.Records)
	m.leader.Delayed++
	for i, r := range ev.Records {
		respond := func(code image.Code) {
			codes[i] = code
			if open--; open == 0 {
				m.leader.Delayed--
				m.leader.Reply(req, &event.CommitResult{Partitions: codes})
			}
		}
		if c, ok := r.(*image.OffsetCommit); ok && c.Precondition.Simple {
			r = m.lanes.SparingParks(c)
		}
		m.leader.Propose(r, &kind.Waiter{Failed: respond, Abandoned: respond, Committed: func(o image.Outcome) { respond(o.Code) }})
	}
}
