package main

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

const (
	tablePath = ".ci/jobs.yaml"
	// maxTimeout bounds the work that an interruption can cost.
	maxTimeout = 15 * time.Minute
)

var (
	tiers   = []string{"gate", "full"}
	jobName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)
)

// A table is the content of [tablePath], whose head explains the fields.
type table struct {
	Variables []string
	Tools     map[string]string
	Jobs      []job
}

type job struct {
	Name    string
	Tier    string
	Command string
	Tools   []string
	Timeout time.Duration
	Shared  bool
	Docs    string
	Shards  int
	Parts   []string
}

// parseTable returns the table with one job for each shard and part.
func parseTable(text []byte) (table, error) {
	var t table
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&t); err != nil {
		return table{}, fmt.Errorf("%s: %w", tablePath, err)
	}
	var jobs []job
	for _, row := range t.Jobs {
		if err := row.validate(); err != nil {
			return table{}, fmt.Errorf("%s: job %q: %w", tablePath, row.Name, err)
		}
		for _, j := range row.split() {
			if slices.ContainsFunc(jobs, func(other job) bool { return other.Name == j.Name }) {
				return table{}, fmt.Errorf("%s: two jobs are named %q", tablePath, j.Name)
			}
			jobs = append(jobs, j)
		}
	}
	t.Jobs = jobs
	return t, nil
}

func (j job) validate() error {
	switch {
	case !jobName.MatchString(j.Name):
		return fmt.Errorf("the name must match %s", jobName)
	case !slices.Contains(tiers, j.Tier):
		return fmt.Errorf("the tier must be one of %v", tiers)
	case strings.TrimSpace(j.Command) == "":
		return errors.New("the command is missing")
	case j.Timeout <= 0 || j.Timeout > maxTimeout:
		return fmt.Errorf("it needs a timeout of at most %v; give a longer job shards or parts", maxTimeout)
	case j.Shards < 0 || j.Shards > 0 && len(j.Parts) > 0:
		return errors.New("it can have a positive number of shards, or parts")
	}
	return nil
}

// split puts the selection of each shard or part into its command, so that a person can repeat the command by hand.
func (j job) split() (jobs []job) {
	add := func(variable string) {
		piece := j
		piece.Name = fmt.Sprint(j.Name, ".", len(jobs)+1)
		piece.Command = variable + " " + j.Command
		jobs = append(jobs, piece)
	}
	for i := range j.Shards {
		add(fmt.Sprintf("SHARD=%d/%d", i+1, j.Shards))
	}
	for _, tests := range j.Parts {
		add(fmt.Sprintf("PART='-run=^(%s)'", tests))
	}
	if len(j.Parts) > 0 {
		add(fmt.Sprintf("PART='-skip=^(%s)'", strings.Join(j.Parts, "|")))
	}
	if jobs == nil {
		return []job{j}
	}
	return jobs
}

// choose returns the jobs of a tier whose whole name, with or without the number of a piece, matches a pattern. Empty arguments match all.
func (t table) choose(tier, pattern string) ([]job, error) {
	names, err := regexp.Compile(`^(` + pattern + `)(\.\d+)?$`)
	if err != nil {
		return nil, fmt.Errorf("the pattern of jobs: %w", err)
	}
	jobs := slices.DeleteFunc(slices.Clone(t.Jobs), func(j job) bool {
		return tier != "" && j.Tier != tier || pattern != "" && !names.MatchString(j.Name)
	})
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no job matches %q; make jobs lists them", strings.TrimSpace(tier+" "+pattern))
	}
	return jobs, nil
}
