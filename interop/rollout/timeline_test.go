package rollout

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// An event is a line of a row's timeline.
type event struct {
	at           int64
	source, text string
}

const stepSource = "STEP"

func clock(at int64) string { return time.UnixMicro(at).Format("15:04:05.000") }

func (h *history) note(source, format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, event{now(), source, fmt.Sprintf(format, args...)})
}

func (h *history) step(format string, args ...any) { h.note(stepSource, format, args...) }

// podEvents returns the events, and one more for each run of records that a pod has handled without a jump or a long pause.
func (h *history) podEvents() []event {
	h.mu.Lock()
	defer h.mu.Unlock()
	type run struct {
		event           int
		first, last, at int64
	}
	events := slices.Clone(h.events)
	runs := map[[2]string]*run{}
	for _, c := range h.calls {
		id := [2]string{c.Member, c.Worker}
		r := runs[id]
		whole := c.Worker == fmt.Sprint(c.Partition)
		if r == nil || c.Offset <= r.last || whole && c.Offset > r.last+1 || c.Begun-r.at > (3*time.Second).Microseconds() {
			r = &run{event: len(events), first: c.Offset}
			runs[id] = r
			events = append(events, event{at: c.Begun, source: c.Member})
		}
		r.last = c.Offset
		r.at = c.Begun
		events[r.event].text = fmt.Sprintf("handles partition %d as %s: %d to %d, until %s", c.Partition, c.Worker, r.first, r.last, clock(r.at))
	}
	return events
}

var logTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d{4})`)

func (d *deployment) daemonEvents() (events []event) {
	for _, n := range d.Daemons.Nodes {
		var at int64 // a line without a time follows its predecessor
		for line := range strings.Lines(n.Log.String()) {
			if strings.Contains(line, `"group": `) && !strings.Contains(line, `"`+d.group+`"`) {
				continue
			}
			stamp := logTime.FindString(line)
			if t, err := time.Parse("2006-01-02T15:04:05Z0700", stamp); err == nil {
				at = t.UnixMicro()
			}
			events = append(events, event{at, fmt.Sprint("node-", n.ID), strings.TrimSpace(strings.Replace(line, stamp, "", 1))})
		}
	}
	return events
}

// report prints the row's line of the table, and writes the timeline of the steps, the pods and the daemons.
func (d *deployment) report() {
	t := d.T
	v := d.verdict()
	t.Logf("%s | %d records, %d not handled, %d out of order | repeats: %s | %s",
		d.group, v.Records, len(v.Lost), len(v.Violations), v.Causes(), strings.Join(d.figures, ", "))
	if !t.Failed() && *traceDir == "" {
		return
	}
	events := append(d.podEvents(), d.daemonEvents()...)
	for _, r := range v.Unexplained {
		events = append(events, event{r.Again.Begun, "REPEAT", r.String()})
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	var text []byte
	for _, e := range events {
		text = fmt.Appendf(text, "%s %-13s %s\n", clock(e.at), e.source, e.text)
	}
	dir := cmp.Or(*traceDir, filepath.Join(os.TempDir(), fmt.Sprint("interop-rollout-", os.Getpid()))) // it outlives a failed run
	file := filepath.Join(dir, d.group+".txt")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(file, text, 0o644))
	if t.Failed() {
		t.Log("the timeline is in", file)
	}
}
