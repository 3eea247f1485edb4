package differential

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A cell is one API in one version under one rule.
type cell struct {
	rule    string
	key     int16
	version int16
}

// coverage counts the sequences of every cell.
func coverage(results []Result) map[cell]int {
	n := map[cell]int{}
	for _, r := range results {
		for _, l := range r.Sequence.Rules {
			for _, c := range r.Cells {
				n[cell{l, c[0], c[1]}]++
			}
		}
	}
	return n
}

// allRules are the rules in the order of their ids.
func allRules() []rule { return slices.Concat(rules, cases, txnRules, consumerRules, streamsRules) }

// titles spells out the rules with the ids.
func titles(ids []string) string {
	var out []string
	for _, r := range allRules() {
		if slices.Contains(ids, r.id) {
			out = append(out, r.id+" "+r.title)
		}
	}
	return strings.Join(out, "; ")
}

// unexplainedCells are cells that have neither a case nor a reason: versions of an API that a rule has cases for, and
// rules without any.
func unexplainedCells(n map[cell]int) []string {
	var out []string
	for _, l := range allRules() {
		if l.reason != "" {
			continue
		}
		found := false
		for _, key := range apiOrder {
			have, miss := versionsOf(n, l.id, key)
			found = found || len(have) > 0
			if len(have) > 0 && len(miss) > 0 {
				out = append(out, fmt.Sprintf("%s %s: no case for versions %v", l.id, apiName(key), miss))
			}
		}
		if !found {
			out = append(out, l.id+": no case at all")
		}
	}
	return out
}

// versionsOf splits the served versions of an API into those with a case under a rule and those without.
func versionsOf(n map[cell]int, id string, key int16) (have, miss []int16) {
	r := versions[key]
	for v := r[0]; v <= r[1]; v++ {
		if n[cell{id, key, v}] > 0 {
			have = append(have, v)
		} else {
			miss = append(miss, v)
		}
	}
	return have, miss
}

// table prints rule × API × version: the number of sequences of each cell, "-" where the reason at the end of the row
// stands for a case.
func (r *report) table() {
	n := coverage(r.results)
	fmt.Fprintln(r.out, "rule   API                    cases by version (v:sequences, - for the reason)")
	for _, l := range allRules() {
		fmt.Fprintf(r.out, "%-6s %s\n", l.id, l.title)
		rows := 0
		for _, key := range apiOrder {
			have, miss := versionsOf(n, l.id, key)
			if len(have) == 0 {
				continue
			}
			rows++
			var cells []string
			for v := versions[key][0]; v <= versions[key][1]; v++ {
				if c := n[cell{l.id, key, v}]; c > 0 {
					cells = append(cells, fmt.Sprintf("%d:%d", v, c))
				} else {
					cells = append(cells, fmt.Sprintf("%d:-", v))
				}
			}
			fmt.Fprintf(r.out, "       %-22s %s", apiName(key), strings.Join(cells, " "))
			if len(miss) > 0 {
				fmt.Fprintf(r.out, "   (-: %s)", cmp.Or(l.reason, "NO REASON"))
			}
			fmt.Fprintln(r.out)
		}
		if rows == 0 {
			label := "no case"
			if slices.ContainsFunc(r.results, func(res Result) bool { return slices.Contains(res.Sequence.Rules, l.id) }) {
				label = "cases with other APIs"
			}
			fmt.Fprintf(r.out, "       %s: %s\n", label, cmp.Or(l.reason, "NO REASON"))
		}
	}
	for _, u := range unexplainedCells(n) {
		r.holes++
		fmt.Fprintln(r.out, "HOLE", u)
	}
	byAPI := map[int16]int{}
	for c := range n {
		byAPI[c.key]++
	}
	for _, key := range slices.Sorted(maps.Keys(byAPI)) {
		fmt.Fprintf(r.out, "%s: %d cells with a case\n", apiName(key), byAPI[key])
	}
}
