package groupsim

import (
	"fmt"
	"io"
	"slices"
)

// Stats counts what episodes have covered. The zero value is ready for use.
type Stats struct {
	Steps  uint64 // events given to the machine
	counts map[string]uint64
	cases  []string // what the run has to cover
}

var consumerCases = []string{
	"classic to consumer", "classic to range", "consumer to classic", "consumer to range", "range to classic", "range to consumer",
	"revocation", "stuck revocation", "static leave", "leave", "crash", "stall", "removal by an operator", "new subscription", "new assignor",
	"owner's commit", "owner's commit in an older epoch", "lost answer", "failed proposal", "late commit of a failed proposal",
	"stale record", "delayed outcome", "election", "restart", "topic grown", "topic deleted", "topic recreated",
	"settled as classic", "settled as consumer", "settled as range", "offset expired",
}

var streamsCases = []string{
	"instance started", "instance closed", "instance crashed", "restart with state", "restart without state", "thread added", "thread removed",
	"static leave", "stall", "stuck revocation", "zombie", "rejoin", "revocation", "lost answer", "lost request", "lost assignment",
	"request after its successor",
	"failed proposal", "late commit of a failed proposal", "delayed outcome", "election", "restart", "Kafka away",
	"topic grown", "topic deleted", "topic recreated", "internal topic created", "stopped by a status", "shutdown request", "new topology", "new configs",
	"classic client", "empty to classic", "empty to streams", "warm-up", "warm move", "move within a process", "role changed in place",
	"owner's commit", "owner's commit in an older epoch", "transactional commit", "former owner's commit refused", "list of endpoints",
	"start overtaken by a report", "settled as streams", "quiet election",
	"scaling done", "scaling abandoned", "wait for future tasks", "wait for a drain",
}

func (w *world) count(what string) {
	if w.stats.counts == nil {
		w.stats.counts = make(map[string]uint64)
	}
	w.stats.counts[what]++
	w.log("--", what)
}

// Rare returns the cases that happened less than once in 100,000 steps, or never.
func (s *Stats) Rare() []string {
	return slices.DeleteFunc(slices.Clone(s.cases), func(what string) bool { return s.counts[what] >= max(1, s.Steps/100_000) })
}

// Write prints the counts as a table.
func (s *Stats) Write(to io.Writer) {
	fmt.Fprintf(to, "%-40s %12d\n", "steps", s.Steps)
	for _, what := range s.cases {
		fmt.Fprintf(to, "%-40s %12d\n", what, s.counts[what])
	}
}

// Run plays episodes until the machine has taken so many steps, or until the first violation.
func (s Subject) Run(seed, steps uint64) (*Stats, error) {
	stats := &Stats{cases: consumerCases}
	if s == Streams {
		stats.cases = streamsCases
	}
	for episode := seed * 1_000_000; stats.Steps < steps; episode++ {
		if err := s.Play(episode+1, stats, nil); err != nil {
			return stats, err
		}
	}
	return stats, nil
}
