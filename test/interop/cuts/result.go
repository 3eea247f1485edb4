package cuts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// A result is what one cut did to the clients.
type result struct {
	row           *row
	victim        string
	began, healed time.Time
	first, last   int // the rounds that count

	delays     []time.Duration // by client: the longest time from the write of a round to its commit
	stuck      []*client       // did not go on before the heal
	stillReady bool            // the victim should have said that it is not
	unfinished error           // why the aborter did not get through its two transactions
}

// measure requires that all clients have committed the last round.
func (res *result) measure(clients []*client, rounds []round) {
	res.delays = make([]time.Duration, len(clients))
	for i, c := range clients {
		c.mu.Lock()
		for n := res.first; n <= res.last; n++ {
			res.delays[i] = max(res.delays[i], c.passed[n].Sub(rounds[n].written))
		}
		c.mu.Unlock()
	}
}

func (res *result) line(clients []*client) string {
	slowest := slices.Index(res.delays, slices.Max(res.delays))
	text := fmt.Sprintf("%-14s of %s, healed after %4.1f s; slowest: %4.1f s (%s)",
		res.row.name, res.victim, res.healed.Sub(res.began).Seconds(), res.delays[slowest].Seconds(), clients[slowest].name())
	var stuck []string
	for _, c := range res.stuck {
		stuck = append(stuck, c.group())
	}
	if stuck != nil {
		text += "; only after the heal: " + strings.Join(stuck, ", ")
	}
	if res.unfinished != nil {
		text += fmt.Sprintf("; the scripted transactions failed: %v", res.unfinished)
	}
	return text
}

// faults returns what fell short. Transactional drivers are exempt from the target: after an error they start over, and may have to
// wait for their own transaction to time out.
func (res *result) faults(clients []*client, target time.Duration) (faults []error) {
	if res.stillReady {
		faults = append(faults, errors.New("the daemon that was cut off stayed ready"))
	}
	for i, c := range clients {
		switch {
		case slices.Contains(res.stuck, c):
			faults = append(faults, fmt.Errorf("%s did not go on before the heal", c.group()))
		case res.row.prompt() && c.Kind != transactional && target > 0 && res.delays[i] > target:
			faults = append(faults, fmt.Errorf("%s went on after %.1f s, later than %v", c.group(), res.delays[i].Seconds(), target))
		}
	}
	return faults
}

// table has each client's longest delay over the cuts of each row.
func table(results []*result, clients []*client) string {
	var out strings.Builder
	out.WriteString("Seconds until each client went on, the longest of each row's cuts (*: only after the heal):\n")
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	lines := make([]string, 2+len(clients))
	lines[1] = "cuts"
	for i, c := range clients {
		lines[2+i] = c.name()
	}
	for _, row := range rows {
		of := slices.DeleteFunc(slices.Clone(results), func(res *result) bool { return res.row != row })
		if len(of) == 0 {
			continue
		}
		lines[0] += "\t" + row.name
		lines[1] += fmt.Sprint("\t", len(of))
		for i, c := range clients {
			longest, mark := time.Duration(0), ""
			for _, res := range of {
				if longest = max(longest, res.delays[i]); slices.Contains(res.stuck, c) {
					mark = "*"
				}
			}
			lines[2+i] += fmt.Sprintf("\t%.1f%s", longest.Seconds(), mark)
		}
	}
	_, _ = fmt.Fprintln(w, strings.Join(lines, "\n")) // A strings.Builder never fails.
	_ = w.Flush()
	return out.String()
}
