package demo

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// How often the table is drawn again, and how often a line is printed where there is no terminal.
const (
	drawEvery = 500 * time.Millisecond
	lineEvery = 2 * time.Second
)

// frame is the content of the table at one moment.
type frame struct {
	phase       string
	now, before tally               // before: of the frame before
	shared      *httpapi.RangeGroup // nil: no member has key ranges
	workers     []string            // that were started, in their order
	gone        map[string]string
}

// screen prints frames and lines. On a terminal the frame stays below the lines; elsewhere it is printed as a line too.
type screen struct {
	mu        sync.Mutex
	out       io.Writer
	terminal  bool
	startedAt time.Time
	drawn     int // lines of the frame that is on the screen
}

func newScreen(out io.Writer, terminal bool) *screen {
	return &screen{out: out, terminal: terminal, startedAt: time.Now()}
}

func (s *screen) every() time.Duration {
	if s.terminal {
		return drawEvery
	}
	return lineEvery
}

// say prints a line that stays.
func (s *screen) say(format string, args ...any) {
	s.print(fmt.Sprintf("%4.0fs  %s\n", time.Since(s.startedAt).Seconds(), fmt.Sprintf(format, args...)))
}

// print writes text that stays.
func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b bytes.Buffer
	s.erase(&b)
	b.WriteString(wrap(text))
	_, _ = s.out.Write(b.Bytes())
}

// show puts a frame in place of the last one.
func (s *screen) show(f *frame) {
	if !s.terminal {
		s.say("%s", f.line())
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var b bytes.Buffer
	s.erase(&b)
	text := wrap(f.table(time.Since(s.startedAt)))
	s.drawn = strings.Count(text, "\n")
	b.WriteString(text)
	_, _ = s.out.Write(b.Bytes())
}

// erase takes the frame away. The lock is held.
func (s *screen) erase(b *bytes.Buffer) {
	if s.drawn > 0 {
		fmt.Fprintf(b, "\x1b[%dA\x1b[J", s.drawn)
		s.drawn = 0
	}
}

// rate returns records a second between the frames.
func (f *frame) rate(of func(*tally) int) float64 {
	span := (f.now.at - f.before.at).Seconds()
	if span <= 0 {
		return 0
	}
	return math.Round(float64(of(&f.now)-of(&f.before)) / span)
}

func (f *frame) workerRate(name string) float64 {
	return f.rate(func(t *tally) int { return t.finished[name] })
}

func (f *frame) totals() string {
	text := fmt.Sprintf("in %d (%.0f/s), processed %d (%.0f/s), lag %d", f.now.written, f.rate(func(t *tally) int { return t.written }),
		f.now.handled, f.rate(func(t *tally) int { return t.handled }), f.now.written-f.now.handled)
	if p := f.partition(); p != nil {
		text += fmt.Sprintf(", low watermark %d", p.LowWatermark)
	}
	return text
}

// partition returns the one partition of the topic.
func (f *frame) partition() *httpapi.RangePartition {
	if f.shared == nil || len(f.shared.Partitions) == 0 {
		return nil
	}
	return &f.shared.Partitions[0]
}

// line is the frame where there is no terminal.
func (f *frame) line() string {
	text := f.phase + ": " + f.totals()
	p := f.partition()
	if p == nil {
		return text
	}
	var parts []string
	for _, name := range f.workers {
		h := f.holding(name)
		if h.ranges == 0 {
			continue
		}
		parts = append(parts, fmt.Sprintf("%s %.1f%% %.0f/s", name, h.share*100, f.workerRate(name)))
	}
	return text + fmt.Sprintf("; %d steps; ", len(p.Frontier)) + strings.Join(parts, ", ")
}

// holding summarises the ranges of a worker.
type holding struct {
	ranges int
	share  float64 // its fraction of the slots
	offset int64   // all its ranges are processed below this offset; -1: it has none
	states []string
}

func (f *frame) holding(name string) holding {
	h := holding{offset: -1}
	p := f.partition()
	if p == nil {
		return h
	}
	for _, r := range p.Ranges {
		if r.Worker != name && (name != plainWorker || !r.Plain) {
			continue
		}
		h.ranges++
		h.share += float64(uint64(r.Hi)-uint64(r.Lo)+1) / (1 << 32)
		if h.offset < 0 || r.Offset < h.offset {
			h.offset = r.Offset
		}
		if !slices.Contains(h.states, r.State) {
			h.states = append(h.states, r.State)
		}
	}
	slices.Sort(h.states)
	return h
}

// table is the frame on a terminal.
func (f *frame) table(now time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%3.0fs  %s\n%s\n", now.Seconds(), f.phase, f.totals())
	if p := f.partition(); p != nil {
		fmt.Fprintf(&b, "%d ranges, frontier of %d steps from %d to %d\n", len(p.Ranges), len(p.Frontier), p.LowWatermark, p.High)
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "worker\tranges\tkeys\trecords/s\tprocessed\toffset\tlag\tstate\t")
	for _, name := range f.workers {
		h := f.holding(name)
		keys, offset, lag, state := "-", "-", "-", strings.Join(h.states, "+")
		if h.ranges > 0 {
			keys = fmt.Sprintf("%.1f %%", h.share*100)
			offset, lag = fmt.Sprint(h.offset), fmt.Sprint(int64(f.now.written)-h.offset)
		}
		if why := f.gone[name]; why != "" {
			state = why
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%.0f\t%d\t%s\t%s\t%s\t\n", name, h.ranges, keys, f.workerRate(name), f.now.finished[name], offset, lag, state)
	}
	_ = w.Flush()
	return b.String()
}
