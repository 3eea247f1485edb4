package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const tablePath = ".ci/jobs.yaml"

var (
	tiers   = []string{"gate", "full"}
	jobName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)
)

// A table is the content of [tablePath], whose head explains the fields.
type table struct {
	Variables []string
	Tools     map[string]string
	Prelude   string
	Targets   []target
}

type target struct {
	Name  string
	Run   string
	Dir   string
	Tools []string
	Docs  string
	Jobs  []job
}

type job struct {
	Name   string
	Tier   string
	With   string
	Tools  []string
	Shared bool
	Shards int
	Parts  []string

	command string
	docs    string
}

// parseTable returns the table with complete jobs, one for each shard and part.
func parseTable(text []byte) (table, error) {
	var t table
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&t); err != nil {
		return table{}, fmt.Errorf("%s: %w", tablePath, err)
	}
	for i, of := range t.Targets {
		t.Targets[i].Jobs = nil
		for _, row := range of.Jobs {
			row = of.complete(row)
			if err := row.validate(); err != nil {
				return table{}, fmt.Errorf("%s: job %q: %w", tablePath, row.Name, err)
			}
			t.Targets[i].Jobs = append(t.Targets[i].Jobs, row.split()...)
		}
	}
	named := map[string]bool{}
	for _, j := range t.jobs() {
		if named[j.Name] {
			return table{}, fmt.Errorf("%s: two jobs are named %q", tablePath, j.Name)
		}
		named[j.Name] = true
	}
	return t, nil
}

// complete gives a job what it inherits from its target.
func (t target) complete(j job) job {
	j.Name = cmp.Or(j.Name, t.Name)
	j.command = strings.TrimSpace("make " + t.Name + " " + j.With)
	j.docs = t.Docs
	if j.Tools == nil {
		j.Tools = t.Tools
	}
	return j
}

func (j job) validate() error {
	switch {
	case !jobName.MatchString(j.Name):
		return fmt.Errorf("the name must match %s", jobName)
	case !slices.Contains(tiers, j.Tier):
		return fmt.Errorf("the tier must be one of %v", tiers)
	case j.Shards < 0 || j.Shards > 0 && len(j.Parts) > 0:
		return errors.New("it can have a positive number of shards, or parts")
	}
	return nil
}

// jobs returns all jobs in the order in which they run: tier by tier, and otherwise as in the table.
func (t table) jobs() (jobs []job) {
	for _, of := range t.Targets {
		jobs = append(jobs, of.Jobs...)
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return slices.Index(tiers, a.Tier) - slices.Index(tiers, b.Tier) })
	return jobs
}

// script returns the command of a target, for bash in the root of the checkout.
func (t table) script(name string) (string, error) {
	i := slices.IndexFunc(t.Targets, func(of target) bool { return of.Name == name && of.Run != "" })
	if i < 0 {
		return "", fmt.Errorf("%s has no command for the target %q", tablePath, name)
	}
	return fmt.Sprintf("%s\ncd %s\n%s", t.Prelude, cmp.Or(t.Targets[i].Dir, "."), t.Targets[i].Run), nil
}

// split puts the selection of each shard or part into its command, so that a person can repeat the command by hand.
func (j job) split() (jobs []job) {
	add := func(variable string) {
		piece := j
		piece.Name = fmt.Sprint(j.Name, ".", len(jobs)+1)
		piece.command = variable + " " + j.command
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
	jobs := slices.DeleteFunc(t.jobs(), func(j job) bool {
		return tier != "" && j.Tier != tier || pattern != "" && !names.MatchString(j.Name)
	})
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no job matches %q; make jobs lists them", strings.TrimSpace(tier+" "+pattern))
	}
	return jobs, nil
}
