package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Verdict is the result of [Evidence.Judge]. Each entry of the three lists is a violated guarantee.
type Verdict struct {
	Records    int           // in the topic
	Processed  int           // distinct records that were processed
	Handled    int           // finished handler calls
	Duplicates map[Cause]int // handler calls for records that were already processed

	Violations  []Violation
	Lost        []Record
	Unexplained []Duplicate
}

// Rule names a way in which one handler call can violate a guarantee.
type Rule string

// The rules.
const (
	Gap     Rule = "out of order"        // an earlier record of the key is not processed yet
	Overlap Rule = "concurrent handlers" // another handler of the key is running
	Stale   Rule = "stale lease"         // a worker with a later grant of the key's range has handled the key before
	Foreign Rule = "unknown record"      // the record is not in the topic

	Position Rule = "wrong position" // see [Positions]
)

// Record is a record of the topic.
type Record struct {
	Partition int32
	Offset    int64
	Key       *string // nil: none
}

// String omits partition 0.
func (r Record) String() string {
	text := fmt.Sprintf("offset %d, key %s", r.Offset, keyText(r.Key))
	if r.Partition != 0 {
		return fmt.Sprintf("partition %d, %s", r.Partition, text)
	}
	return text
}

func keyText(k *string) string {
	if k == nil {
		return "(none)"
	}
	return *k
}

// Violation is a handler call that breaks a rule.
type Violation struct {
	Rule        Rule
	HandlerCall HandlerCall
	Detail      string
}

func (v Violation) String() string {
	return fmt.Sprintf("%s: %v, worker %s: %s", v.Rule, v.HandlerCall.record(), v.HandlerCall.handler(), v.Detail)
}

// Duplicate is a second handler call for a record that no crash or rebalance explains.
type Duplicate struct{ Before, Again HandlerCall }

func (d Duplicate) String() string {
	return fmt.Sprintf("%v, first by %s, again by %s: %s", d.Again.record(), d.Before.handler(), d.Again.handler(), Unexplained)
}

func (v *Verdict) violate(rule Rule, h *HandlerCall, format string, args ...any) {
	v.Violations = append(v.Violations, Violation{rule, *h, fmt.Sprintf(format, args...)})
}

// Count returns the number of violations of a rule.
func (v *Verdict) Count(rule Rule) (n int) {
	for i := range v.Violations {
		if v.Violations[i].Rule == rule {
			n++
		}
	}
	return n
}

// Examples describes the first four violations of each kind.
func (v *Verdict) Examples() (out []string) {
	const each = 4
	seen := map[Rule]int{}
	for _, x := range v.Violations {
		seen[x.Rule]++
		if seen[x.Rule] <= each {
			out = append(out, x.String())
		}
	}
	for _, r := range v.Lost[:min(each, len(v.Lost))] {
		out = append(out, r.String()+" was never handled")
	}
	for _, d := range v.Unexplained[:min(each, len(v.Unexplained))] {
		out = append(out, d.String())
	}
	return out
}

// Err returns an error if a guarantee was violated.
func (v *Verdict) Err() error {
	examples := v.Examples()
	if len(examples) == 0 {
		return nil
	}
	return fmt.Errorf("%d out of order, %d overlapping, %d under a stale lease, %d not in the topic, %d lost, %d repeated without a crash or rebalance: %s",
		v.Count(Gap), v.Count(Overlap), v.Count(Stale), v.Count(Foreign), len(v.Lost), len(v.Unexplained), strings.Join(examples, "; "))
}

// Causes lists the number of duplicates by cause, or says "none".
func (v *Verdict) Causes() string {
	var out []string
	for _, cause := range slices.Sorted(maps.Keys(v.Duplicates)) {
		by := "by "
		if cause == Unexplained {
			by = ""
		}
		out = append(out, fmt.Sprintf("%d %s%s", v.Duplicates[cause], by, cause))
	}
	return cmp.Or(strings.Join(out, ", "), "none")
}
