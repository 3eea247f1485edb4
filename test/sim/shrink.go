package sim

import (
	"slices"
	"strings"
)

// Shrink leaves out of a failing episode what it fails without: halves of the operations first, then quarters, and so on
// down to single ones. It plays at most so many episodes. What it returns fails by the same kind of rule.
func Shrink(ep *Episode, f *Failure, plays int) (*Episode, *Failure) {
	kind := ruleOf(f)
	for size := (len(ep.Ops) + 1) / 2; size >= 1; size /= 2 {
		for from := 0; from < len(ep.Ops) && plays > 0; {
			try := *ep
			try.Ops = slices.Delete(slices.Clone(ep.Ops), from, min(from+size, len(ep.Ops)))
			plays--
			if _, g := Play(&try); g != nil && ruleOf(g) == kind {
				ep, f = &try, g
			} else {
				from += size
			}
		}
	}
	return ep, f
}

// ruleOf names the rule that a failure broke: what stands before the first colon, or the first words.
func ruleOf(f *Failure) string {
	if rule, _, ok := strings.Cut(f.Reason, ":"); ok && len(rule) < 24 {
		return rule
	}
	return strings.Join(strings.Fields(f.Reason)[:3], " ")
}
