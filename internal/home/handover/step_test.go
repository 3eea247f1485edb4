package handover

import (
	_ "embed"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

var update = flag.Bool("update", false, "rewrite the table of steps in doc.go")

// taken counts the transitions of all machines. No test of this package is parallel.
var taken transitions

type transitions struct {
	next  [stepCount][stepCount]int
	exits [stepCount][home.Unguarded + 1]int
}

// missed returns the transitions of the table that no machine has taken.
func (c *transitions) missed() (missed []string) {
	for from, rule := range steps {
		for _, to := range rule.next {
			if c.next[from][to] == 0 {
				missed = append(missed, fmt.Sprint(step(from), " to ", to))
			}
		}
		for _, to := range rule.exits {
			if c.exits[from][to] == 0 {
				missed = append(missed, fmt.Sprint(step(from), " to the phase ", to))
			}
		}
	}
	return missed
}

// Any test fails on a transition that the table lacks.
func TestMain(m *testing.M) {
	onNext = func(from, to step) {
		if !slices.Contains(steps[from].next, to) {
			panic(fmt.Sprintf("the table has no transition from %s to %s", from, to))
		}
		taken.next[from][to]++
	}
	onExit = func(from step, to home.Phase) {
		if !slices.Contains(steps[from].exits, to) {
			panic(fmt.Sprintf("the table has no exit from %s to the phase %s", from, to))
		}
		taken.exits[from][to]++
	}
	m.Run()
}

var opNames = map[Op]string{
	Wait: "-", Describe: "Describe", QueryMembers: "QueryMembers", Inspect: "Inspect", Probe: "Probe", Join: "Join", Resume: "Resume",
	Leave: "Leave", Open: "Open", Merge: "Merge", Unpark: "Unpark", Close: "Close", Copy: "Copy", Pin: "Pin", PinAtKafka: "PinAtKafka",
	Write: "Write", Overwrite: "Overwrite", Secure: "Secure", FindPins: "FindPins", EndPins: "EndPins", Abort: "Abort",
}

//go:embed doc.go
var doc string

func TestTheIntroductionHasTheTableOfSteps(t *testing.T) {
	var rows []string
	for s, rule := range steps {
		require.Contains(t, opNames, rule.op)
		var then []string
		for _, next := range rule.next {
			then = append(then, next.String())
		}
		for _, phase := range rule.exits {
			then = append(then, strings.ToUpper(phase.String()))
		}
		row := fmt.Sprintf("//\t%-17s %-13s %-17s %s", step(s), opNames[rule.op], rule.restart, strings.Join(then, " "))
		rows = append(rows, strings.TrimSpace(row))
	}
	want := regexp.MustCompile(`(?m)^//\topen .*(\n//\t.*)*`).ReplaceAllLiteralString(doc, strings.Join(rows, "\n"))
	require.Contains(t, want, rows[stepCount-1])
	if *update {
		require.NoError(t, os.WriteFile("doc.go", []byte(want), 0o644))
		return
	}
	require.Equal(t, want, doc, "run the test with -update")
}
