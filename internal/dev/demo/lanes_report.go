package demo

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// LaneReport is the result of the demo of lanes.
type LaneReport struct {
	Log string // the path of the log, which is kept if a check failed; "": it was removed

	steps     []laneStep    // the first has one consumer
	merged    time.Duration // from when the consumers began to leave until the partition was whole
	committed int64
	verdict   oracle.Verdict
}

// laneStep is the measurement of one number of consumers.
type laneStep struct {
	consumers int
	working   time.Duration // from the start of the new consumers until each had processed a record
	perSecond float64
}

// OK reports whether every record was processed and committed, and each key in order. Speed depends on the machine, and is not checked.
func (r *LaneReport) OK() bool {
	v := &r.verdict
	return v.Records > 0 && len(v.Lost) == 0 && len(v.Violations) == 0 && r.committed == int64(v.Records)
}

// String is the summary.
func (r *LaneReport) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nconsumers\tall have work after\trecords/s\tratio")
	for _, s := range r.steps {
		fmt.Fprintf(w, "%d\t%s\t%.0f\t%.2f\n", s.consumers, millis(s.working), s.perSecond, s.perSecond/r.steps[0].perSecond)
	}
	_ = w.Flush()
	v := &r.verdict
	fmt.Fprintf(&b, "\nthe partition was whole again after %s\n", millis(r.merged))
	fmt.Fprintf(&b, "records: %d written, %d processed, %d committed\n", v.Records, v.Processed, r.committed)
	fmt.Fprintf(&b, "lost: %d, out of order: %d, processed twice: %d\n", len(v.Lost), len(v.Violations), v.Handled-v.Processed)
	if !r.OK() {
		fmt.Fprintf(&b, "FAILED; the log is in %s\n", r.Log)
		for _, example := range v.Examples() {
			fmt.Fprintln(&b, example)
		}
	}
	return b.String()
}
