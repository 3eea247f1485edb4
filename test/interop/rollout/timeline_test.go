package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// podEvents returns the events, and one more for each run of records that a pod has handled without a jump or a long pause.
func (h *history) podEvents() []testbed.Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	type run struct {
		event           int
		first, last, at int64
	}
	events := h.Events()
	runs := map[[2]string]*run{}
	for _, c := range h.calls {
		id := [2]string{c.Member, c.Worker}
		r := runs[id]
		whole := c.Worker == fmt.Sprint(c.Partition)
		if r == nil || c.Offset <= r.last || whole && c.Offset > r.last+1 || c.Begun-r.at > (3*time.Second).Microseconds() {
			r = &run{event: len(events), first: c.Offset}
			runs[id] = r
			events = append(events, testbed.Event{At: c.Begun, Source: c.Member})
		}
		r.last = c.Offset
		r.at = c.Begun
		events[r.event].Text = fmt.Sprintf("handles partition %d as %s: %d to %d, until %s", c.Partition, c.Worker, r.first, r.last, testbed.Clock(r.at))
	}
	return events
}

// report prints the row's line of the table, and writes the timeline of the steps, the pods and the daemons.
func (d *deployment) report() {
	t := d.T
	v := d.verdict()
	t.Logf("%s | %d records, %d not handled, %d out of order | repeats: %s | %s",
		d.group, v.Records, len(v.Lost), len(v.Violations), v.Causes(), strings.Join(d.figures, ", "))
	events := d.podEvents()
	for _, r := range v.Unexplained {
		events = append(events, testbed.Event{At: r.Again.Begun, Source: "REPEAT", Text: r.String()})
	}
	d.WriteTimeline(*traceDir, d.group, events)
}
