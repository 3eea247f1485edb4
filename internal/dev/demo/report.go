package demo

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// Thresholds that the demo must meet.
const (
	// needSpeed is the speed-up by worker, 7.5 of 8; with more workers than that it is needSpeedOfMany.
	needSpeed       = 7.5 / 8
	needSpeedOfMany = 0.9
	// needWindow is the fraction of a backlog that must be processed while all workers are busy, for the rate to be meaningful.
	needWindow = 0.5
	// mayHold is how much longer the other keys may wait because one hangs.
	mayHold = time.Second
)

// Report is the result of the demo.
type Report struct {
	Log string // the path of the log, which is kept if a check failed; "": it was removed

	workers int
	session time.Duration
	// The plain consumer alone, the workers, and the plain consumer at the same time.
	alone, ranged, beside speed

	calm, hung, hangingKey time.Duration // worst delays: of the other keys without and with the hanging one, and of that
	added, killed          time.Duration
	plainHandled           int
	committed              int64 // the offset at which a plain client would resume
	verdict, plainVerdict  oracle.Verdict
}

// speedUp is how many times as fast as the plain consumer beside them the workers were.
func (r *Report) speedUp() float64 {
	if r.beside.perSecond() == 0 {
		return 0
	}
	return r.ranged.perSecond() / r.beside.perSecond()
}

// check is one guarantee that the demo checks.
type check struct {
	what, got, need string
	ok              bool
}

func (r *Report) checks() []check {
	v := &r.verdict
	need := needSpeed * float64(r.workers)
	if r.workers > 8 {
		need = needSpeedOfMany * float64(r.workers)
	}
	held := r.hung - r.calm
	window := 0.0
	if r.ranged.records > 0 {
		window = float64(r.ranged.inWindow) / float64(r.ranged.records)
	}
	broken := len(v.Violations) + len(r.plainVerdict.Violations)
	lost := len(v.Lost) + len(r.plainVerdict.Lost)
	return []check{
		{"speed-up", fmt.Sprintf("%.2f", r.speedUp()), fmt.Sprintf("at least %.2f", need), r.speedUp() >= need},
		{"backlog processed in that time", fmt.Sprintf("%.0f %%", window*100), fmt.Sprintf("at least %.0f %%", needWindow*100), window >= needWindow},
		{"order violations", fmt.Sprint(broken), "0", broken == 0},
		{"records lost", fmt.Sprint(lost), "0", lost == 0 && v.Records > 0},
		{"duplicates without a cause", fmt.Sprint(len(v.Unexplained) + r.plainVerdict.Handled - r.plainVerdict.Processed), "0", len(v.Unexplained) == 0 && r.plainVerdict.Handled == r.plainVerdict.Processed},
		{"the hanging key held back others by", millis(max(0, held)), fmt.Sprintf("at most %v", mayHold), held <= mayHold && r.calm > 0},
		{"the added worker took part after", millis(r.added), "-", r.added > 0},
		{"the plain consumer processed", fmt.Sprintf("%d records", r.plainHandled), "some", r.plainHandled > 0},
		{"committed at the end", fmt.Sprint(r.committed), fmt.Sprintf("log end %d", v.Records), r.committed == int64(v.Records)},
	}
}

// OK reports whether all checks passed.
func (r *Report) OK() bool {
	return !slices.ContainsFunc(r.checks(), func(c check) bool { return !c.ok })
}

// shown is how many faults of a kind the summary lists.
const shown = 10

// String is the summary.
func (r *Report) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\n\tplain alone\tplain beside\t%d workers\n", r.workers)
	fmt.Fprintf(w, "backlog, records\t%d\t%d\t%d\n", r.alone.records, r.beside.records, r.ranged.records)
	fmt.Fprintf(w, "records/s while all have work\t%.1f\t%.1f\t%.1f\n", r.alone.perSecond(), r.beside.perSecond(), r.ranged.perSecond())
	fmt.Fprintf(w, "records/s up to the last record\t%.1f\t%.1f\t%.1f\n",
		r.alone.overallPerSecond(), r.beside.overallPerSecond(), r.ranged.overallPerSecond())
	_ = w.Flush()
	fmt.Fprintf(&b, "\nthe busiest worker had %.1f %% of the backlog\n", r.ranged.heaviest*100)
	fmt.Fprintf(&b, "worst delay of the other keys: %s, with one key hanging %s\n", millis(r.calm), millis(r.hung))
	fmt.Fprintf(&b, "worst delay of the hanging key: %s\n", millis(r.hangingKey))
	fmt.Fprintf(&b, "worst delay of the killed worker's keys: %s (session %v)\n", millis(r.killed), r.session)
	v := &r.verdict
	fmt.Fprintf(&b, "records %d, handled %d times\n", v.Records, v.Handled)
	for _, c := range slices.Sorted(maps.Keys(v.Duplicates)) {
		fmt.Fprintf(&b, "duplicates: %d, %s\n", v.Duplicates[c], c)
	}
	b.WriteString("\n")
	w = tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, c := range r.checks() {
		verdict := "holds"
		if !c.ok {
			verdict = "FALLS SHORT"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", c.what, c.got, c.need, verdict)
	}
	_ = w.Flush()
	all := slices.Concat(r.plainVerdict.Violations, v.Violations)
	for _, x := range all[:min(len(all), shown)] {
		fmt.Fprintf(&b, "order: %v\n", x)
	}
	for _, d := range v.Unexplained[:min(len(v.Unexplained), shown)] {
		fmt.Fprintf(&b, "duplicate: %v\n", d)
	}
	for _, lost := range v.Lost[:min(len(v.Lost), shown)] {
		fmt.Fprintf(&b, "lost: offset %d\n", lost.Offset)
	}
	if r.Log != "" {
		fmt.Fprintf(&b, "the log is in %s\n", r.Log)
	}
	return b.String()
}
