package ranges_test

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
)

// round is one round of the leader's loop over the cursors.
func (w *rangeWorld) round() {
	w.roundDue = false
	w.Step(event.ListBacklogs{})
	if all := w.uninspected; all != nil {
		w.uninspected = nil
		for i := range all {
			w.inspect(&all[i])
		}
		w.Step(&event.LanesLookedUp{Inspections: all})
	}
	found := w.backlogs
	w.backlogs = nil
	for i := range found {
		w.judge(&found[i])
		if w.search != nil {
			w.search(&found[i])
		}
	}
	if w.lookupTime > 0 {
		w.slowResults, w.slowUntil = found, w.Now.Add(w.lookupTime)
		return
	}
	w.Step(&event.LanesLookedUp{Backlogs: found})
}

// judge fills in the bounds and the verdicts. All former leader epochs end at epochEnd.
func (w *rangeWorld) judge(b *event.Backlog) {
	log, epoch := w.logOf(b.Topic, b.Partition), w.epochs[fmt.Sprint(b.Topic, "-", b.Partition)]
	b.Start, b.Limit = log[0], log[1]
	b.End = keyrange.Position{Offset: log[1], LeaderEpoch: epoch}
	if b.Split && b.Verified < epoch {
		b.Evidence = append(b.Evidence, event.Evidence{Offset: w.served, LeaderEpoch: b.Verified})
	}
	for e := range b.Judged {
		e.At = e.Offset
		if e.Offset > log[1] || e.LeaderEpoch >= 0 && e.LeaderEpoch < epoch {
			e.At = min(e.Offset, w.epochEnd)
		}
		e.Truncated = e.At < e.Offset
	}
}
