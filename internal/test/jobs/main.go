// Command jobs runs the jobs of .ci/jobs.yaml, from the root of a checkout. It keeps their results under the hash of the code, and repeats
// only those that have not passed. It exits 0 if all chosen jobs have passed, and otherwise 1.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

type options struct {
	tier, pattern string
	again, list   bool
}

func main() {
	var o options
	flag.StringVar(&o.tier, "tier", "", "only the jobs of this tier: gate or full")
	flag.StringVar(&o.pattern, "jobs", "", "only the jobs whose whole name matches this regular expression")
	flag.BoolVar(&o.again, "again", false, "also repeat jobs that have passed")
	flag.BoolVar(&o.list, "list", false, "run nothing; print the jobs with their results")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "jobs:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) error {
	text, err := os.ReadFile(tablePath)
	if err != nil {
		return err
	}
	t, err := parseTable(text)
	if err != nil {
		return err
	}
	jobs, err := t.choose(o.tier, o.pattern)
	if err != nil {
		return err
	}
	files, err := readTree(t.Variables)
	if err != nil {
		return err
	}
	if o.list {
		return list(out, jobs, files)
	}
	fmt.Fprintf(out, "%d jobs for the code %s; they wait for any other run in this checkout\n", len(jobs), files.code)
	lock, err := realkafka.Lock(resultsDir)
	if err != nil {
		return err
	}
	defer lock.Close()
	r := &runner{table: t, tree: files, out: out}
	defer r.stopKafka()
	var verdicts []verdict
	for i, j := range jobs {
		h, err := readHistory(files.dir(j))
		if err != nil {
			return err
		}
		v := h.verdict()
		if v.ok() && !o.again {
			fmt.Fprintf(out, "[%d/%d] %s has passed before\n", i+1, len(jobs), j.Name)
		} else {
			fmt.Fprintf(out, "[%d/%d] %s\n", i+1, len(jobs), j.Name)
			if v, err = r.run(ctx, j, h); err != nil {
				return err
			}
			fmt.Fprintf(out, "    %s in %.0f s\n", v.status, v.seconds)
		}
		verdicts = append(verdicts, v)
	}
	return report(out, jobs, verdicts)
}

func list(out io.Writer, jobs []job, files tree) error {
	for _, j := range jobs {
		h, err := readHistory(files.dir(j))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%-30s %s  %-7s  %s\n", j.Name, j.Tier, h.verdict().status, j.Command)
	}
	return nil
}

// report prints a line for each job, and returns an error that names those that have not passed.
func report(out io.Writer, jobs []job, verdicts []verdict) error {
	names := map[status][]string{}
	var seconds float64
	fmt.Fprintln(out)
	for i, v := range verdicts {
		fmt.Fprintf(out, "%-30s %-7s %5.0f s  %s\n", jobs[i].Name, v.status, v.seconds, v.note)
		names[v.status] = append(names[v.status], jobs[i].Name)
		seconds += v.seconds
	}
	fmt.Fprintf(out, "%-38s %5.0f s\n", "total", seconds)
	if len(names[flaky]) > 0 {
		fmt.Fprintln(out, "flaky:", strings.Join(names[flaky], ", "))
	}
	for i, v := range verdicts {
		if v.failure != "" {
			fmt.Fprintf(out, "from the log of %s:\n", jobs[i].Name)
			printExcerpts(out, v.failure, recapLines)
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed\n", len(names[passed])+len(names[flaky]), len(names[failed]))
	if len(names[failed]) > 0 {
		return fmt.Errorf("not passed: %s", strings.Join(names[failed], ", "))
	}
	return nil
}
