package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

const (
	// stopTimeout is the time that a job gets to remove its servers and namespaces.
	stopTimeout = 10 * time.Second
	// excerptLines is the length of each of the two excerpts of a failed job's log. A CI machine may keep nothing else.
	excerptLines = 150
	// recapLines is their length at the end of the run, for a CI machine that keeps only the end of the output.
	recapLines = 10
)

var failureLine = regexp.MustCompile(`Error Trace:|--- FAIL|^panic:|^DIFFERENCE |^MISMATCH `)

// noiseLine matches passes and the callers in an error trace, which would push the cause out of an excerpt.
var noiseLine = regexp.MustCompile(`^ok\s|^\s*--- PASS|^\s+\S+\.go:\d+$`)

// A runner runs one job at a time: on a small machine, suites side by side starve each other's brokers.
type runner struct {
	table   table
	tree    tree
	timeout time.Duration // of each job
	out     io.Writer
	kafka   *realkafka.Cluster // shared by consecutive jobs; nil if none runs
}

// run runs a job and records the attempt. An error ends the whole run, and records nothing.
func (r *runner) run(ctx context.Context, j job, h history) (verdict, error) {
	if missing := r.missingTools(j); len(missing) > 0 {
		// This is no attempt: a later pass is not flaky.
		return verdict{status: failed, note: "needs " + strings.Join(missing, ", ") + "; see .ci/install"}, nil
	}
	dir := r.tree.dir(j)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return verdict{}, err
	}
	a := attempt{Began: time.Now(), Log: filepath.Join(dir, fmt.Sprint(len(h)+1, ".log"))}
	fmt.Fprintf(r.out, "    %s > %s\n", j.command, a.Log)
	failure := r.execute(ctx, j, a.Log)
	a.Seconds = time.Since(a.Began).Seconds()
	if ctx.Err() != nil {
		return verdict{}, fmt.Errorf("interrupted in %s; make verify resumes there", j.Name)
	}
	if failure != nil {
		a.Error = failure.Error()
		printExcerpts(r.out, a.Log, excerptLines)
		r.stopKafka() // The next job must not inherit the cause.
	}
	after, err := readTree(r.table.Variables)
	if err != nil {
		return verdict{}, err
	}
	if after.dir(j) != dir {
		return verdict{}, fmt.Errorf("files changed during the run, so the result of %s is not kept; see git status", j.Name)
	}
	h = append(h, a)
	return h.verdict(), h.write(dir)
}

func (r *runner) missingTools(j job) []string {
	return slices.DeleteFunc(slices.Clone(j.Tools), func(tool string) bool {
		return exec.Command("bash", "-c", cmp.Or(r.table.Tools[tool], "hash "+tool)).Run() == nil
	})
}

func (r *runner) execute(ctx context.Context, j job, logPath string) error {
	log, err := os.Create(logPath)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, r.timeout, fmt.Errorf("timed out after %v", r.timeout))
	defer cancel()
	broker, err := r.brokerFor(ctx, j)
	if err != nil {
		return err
	}
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", j.command)
	// An inherited make -i would turn failures into passes.
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=", realkafka.SharedVariable+"="+broker)
	cmd.Stdout, cmd.Stderr = log, log
	process, err := realkafka.StartProcess(cmd)
	if err != nil {
		return err
	}
	defer stopGroup(process.Pid())
	for minutes := 1; ; minutes++ {
		select {
		case <-process.Done():
			return process.Err()
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Minute):
			fmt.Fprintf(r.out, "    %d of at most %.0f minutes\n", minutes, r.timeout.Minutes())
		}
	}
}

// stopGroup ends a job's process group. Brokers and daemons have their own groups, and die with their parents.
func stopGroup(leader int) {
	err := syscall.Kill(-leader, syscall.SIGTERM)
	for deadline := time.Now().Add(stopTimeout); err == nil && time.Now().Before(deadline); {
		time.Sleep(20 * time.Millisecond)
		err = syscall.Kill(-leader, 0)
	}
	if err == nil {
		_ = syscall.Kill(-leader, syscall.SIGKILL)
	}
}

// brokerFor returns the address of the shared Kafka, or "" for a job that does not use it.
func (r *runner) brokerFor(ctx context.Context, j job) (address string, err error) {
	if !j.Shared {
		r.stopKafka()
		return "", nil
	}
	if r.kafka == nil {
		r.kafka, err = realkafka.StartShared(ctx)
		if err != nil {
			return "", err
		}
	}
	return r.kafka.Bootstrap(), nil
}

func (r *runner) stopKafka() {
	if r.kafka != nil {
		_ = r.kafka.Close() // Only the removal of its temporary directory can fail.
		r.kafka = nil
	}
}

// printExcerpts prints count lines from a log's first failure on, and as many of its end.
func printExcerpts(out io.Writer, logPath string, count int) {
	text, _ := os.ReadFile(logPath) // Without a log, the attempt's error has the reason.
	var lines []string
	var numbers []int
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		if !noiseLine.MatchString(line) {
			lines = append(lines, line)
			numbers = append(numbers, i+1)
		}
	}
	first := slices.IndexFunc(lines, failureLine.MatchString)
	for i, line := range lines {
		if first >= 0 && i >= first-2 && i < first+count || i >= len(lines)-count {
			fmt.Fprintf(out, "%8d| %.500s\n", numbers[i], strings.Join(strings.Fields(line), " "))
		}
	}
}
