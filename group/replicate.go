package group

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// replicate answers when each record has landed or failed.
func (m *Machine) replicate(ev *event.Replicate) {
	req, codes, open := ev.Req, make([]image.Code, len(ev.Records)), len(ev.Records)
	m.reign.Parked++
	for i, r := range ev.Records {
		answer := func(code image.Code) {
			codes[i] = code
			if open--; open == 0 {
				m.reign.Parked--
				m.reign.Reply(req, &event.CommitResult{Partitions: codes})
			}
		}
		m.reign.Propose(r, &kind.Waiter{Failed: answer, Abandoned: answer, Landed: func(o image.Outcome) { answer(o.Code) }})
	}
}
