// Command jobs runs the jobs of .ci/jobs.yaml, from the root of a checkout. It keeps their results under the hash of the code, and repeats
// only those that have not passed. It exits 0 if all chosen jobs have passed, and otherwise 1.
//
// A job calls make, and make calls this command again with -run, which runs the command that the table has for the target.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// jobTimeout bounds the work that an interruption can cost. A longer job needs shards or parts.
const jobTimeout = 25 * time.Minute

type options struct {
	target        string
	tier, pattern string
	timeout       time.Duration
	again, list   bool
}

func main() {
	var o options
	flag.StringVar(&o.target, "run", "", "run no job, but the command of this target; make does that")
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
	if o.target != "" {
		return execTarget(t, o.target)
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
	r := &runner{table: t, tree: files, timeout: cmp.Or(o.timeout, jobTimeout), out: out}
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

// execTarget replaces this process with the command of a target, which thus gets make's signals and terminal.
func execTarget(t table, name string) error {
	script, err := t.script(name)
	if err != nil {
		return err
	}
	bash, err := exec.LookPath("bash")
	if err != nil {
		return err
	}
	return syscall.Exec(bash, []string{"bash", "-eo", "pipefail", "-c", script, name}, os.Environ())
}

func list(out io.Writer, jobs []job, files tree) error {
	for _, j := range jobs {
		h, err := readHistory(files.dir(j))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%-30s %s  %-7s  %s\n", j.Name, j.Tier, h.verdict().status, j.command)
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
