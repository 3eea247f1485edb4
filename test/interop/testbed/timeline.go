package testbed

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
)

// An Event is a line of a timeline.
type Event struct {
	At           int64 // microseconds since 1970
	Source, Text string
}

// Now returns the time as drivers print it, in microseconds since 1970.
func Now() int64 { return time.Now().UnixMicro() }

// A Timeline collects events. Its zero value is empty, and any goroutine may use it.
type Timeline struct {
	mu     sync.Mutex
	events []Event
}

// NoteAt adds an event with a time of its own.
func (l *Timeline) NoteAt(at int64, source, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, Event{at, source, fmt.Sprintf(format, args...)})
}

// Note adds an event that happens now.
func (l *Timeline) Note(source, format string, args ...any) { l.NoteAt(Now(), source, format, args...) }

// Step notes what the test itself does.
func (l *Timeline) Step(format string, args ...any) { l.Note("STEP", format, args...) }

// Events returns the events so far.
func (l *Timeline) Events() []Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.events)
}

// Clock formats the time of an event.
func Clock(at int64) string { return time.UnixMicro(at).Format("15:04:05.000") }

// WriteTimeline merges events with the daemons' log lines about a group, into the file dir/GROUP.txt. Without a directory only a failed
// test writes, to a temporary one that outlives the run.
func (b *Bed) WriteTimeline(dir, group string, events []Event) {
	t := b.T
	if !t.Failed() && dir == "" {
		return
	}
	events = slices.Concat(events, b.DaemonEvents(group))
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	var text []byte
	for _, e := range events {
		text = fmt.Appendf(text, "%s %-13s %s\n", Clock(e.At), e.Source, e.Text)
	}
	dir = cmp.Or(dir, filepath.Join(os.TempDir(), fmt.Sprint("interop-timelines-", os.Getpid())))
	file := filepath.Join(dir, group+".txt")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(file, text, 0o644))
	if t.Failed() {
		t.Log("the timeline is in", file)
	}
}

var logTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d{4})`)

// DaemonEvents returns the daemons' log lines, without those about other groups.
func (b *Bed) DaemonEvents(group string) (events []Event) {
	if b.Daemons == nil {
		return nil
	}
	for _, n := range b.Daemons.Nodes {
		var at int64 // a line without a time follows its predecessor
		for line := range strings.Lines(n.Log.String()) {
			if strings.Contains(line, `"group": `) && !strings.Contains(line, `"`+group+`"`) {
				continue
			}
			stamp := logTime.FindString(line)
			if t, err := time.Parse("2006-01-02T15:04:05Z0700", stamp); err == nil {
				at = t.UnixMicro()
			}
			events = append(events, Event{at, fmt.Sprint("node-", n.ID), strings.TrimSpace(strings.Replace(line, stamp, "", 1))})
		}
	}
	return events
}
