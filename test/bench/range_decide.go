package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// rangeDecide runs the Go benchmark of the target of a large topic.
func rangeDecide(ctx context.Context, e *env) error {
	target, err := goBench(ctx, e, "./assignment", "^BenchmarkKeyRange$/^1000x10000,_32_owners$")
	if err != nil {
		return err
	}
	for _, c := range target {
		e.table.add(row{what: "1,000 partitions x 10,000 workers, " + c.name + ", ms", ours: c.took.String(), target: "< 50", holds: verdictIf(c.took.median() < 50)})
	}
	return nil
}

// rangeJoin runs the Go benchmark of what the coordinator computes for a join.
func rangeJoin(ctx context.Context, e *env) error {
	join, err := goBench(ctx, e, "./internal/group/ranges", "^BenchmarkRangeJoin$/^1000_workers")
	if err != nil {
		return err
	}
	for _, c := range join {
		e.table.add(row{what: "a join to " + c.name + ", ms", ours: c.took.String(), target: "< 5", holds: verdictIf(c.took.median() < 5)})
	}
	return nil
}

// goCase is one case of a Go benchmark: what it took in several runs, in milliseconds.
type goCase struct {
	name string
	took spread
}

var benchLine = regexp.MustCompile(`^Benchmark\S+/(\S+?)(?:-\d+)?\s+\d+\s+(\S+) ns/op`)

// goBench runs the benchmarks of one of our packages, and returns their cases in order.
func goBench(ctx context.Context, e *env, pkg, pattern string) ([]goCase, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	took := "300ms"
	if e.quick {
		took = "1x"
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-run", "^$", "-bench", pattern, "-benchtime", took, "-count", strconv.Itoa(e.rounds(5)), pkg)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	cases, err := readGoBench(string(out))
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	return cases, nil
}

func readGoBench(out string) ([]goCase, error) {
	var cases []goCase
	at := map[string]int{}
	for line := range strings.Lines(out) {
		m := benchLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		ns, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			return nil, err
		}
		name := strings.ReplaceAll(m[1][strings.LastIndexByte(m[1], '/')+1:], "_", " ")
		i, seen := at[name]
		if !seen {
			i = len(cases)
			at[name] = i
			cases = append(cases, goCase{name: name})
		}
		cases[i].took = append(cases[i].took, ns/1e6)
	}
	if len(cases) == 0 {
		return nil, errors.New("no benchmark ran")
	}
	return cases, nil
}
