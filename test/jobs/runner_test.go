package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A row is a target of the table with one job, and its command.
type row struct{ name, command, target, job string }

// traced returns a row whose command leaves its name in .cache/ran.
func traced(name, command string) row {
	return row{name: name, command: "echo " + name + " >>.cache/ran; " + command}
}

func (r row) with(fields string) row {
	r.target = fields
	return r
}

// checkout enters a new repository with these rows. Their commands leave their traces in .cache, which git ignores.
func checkout(t *testing.T, rows ...row) {
	t.Helper()
	t.Chdir(t.TempDir())
	require.NoError(t, exec.Command("git", "init").Run())
	write(t, ".gitignore", ".cache")
	write(t, ".cache/ran", "")
	var table, makefile strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&table, "- {name: %s, jobs: [{tier: full, %s}], %s}\n", r.name, r.job, r.target)
		fmt.Fprintf(&makefile, "%s:\n\t@%s\n", r.name, r.command)
	}
	write(t, tablePath, "variables: [ROWS]\ntools: {tool: test -e .cache/tool}\ntargets:\n"+table.String())
	write(t, "Makefile", makefile.String())
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

// verify checks which jobs have run since its last call, and the run's error. It returns the output.
func verify(t *testing.T, o options, wantRan, wantError string) string {
	t.Helper()
	var out strings.Builder
	if err := run(t.Context(), o, &out); wantError == "" {
		require.NoError(t, err, out.String())
	} else {
		require.ErrorContains(t, err, wantError, out.String())
	}
	ran, err := os.ReadFile(".cache/ran")
	require.NoError(t, err)
	require.Equal(t, strings.Fields(wantRan), strings.Fields(string(ran)))
	write(t, ".cache/ran", "")
	return out.String()
}

func TestOnlyFailedJobsAreRepeated(t *testing.T) {
	checkout(t, traced("a", "true"), traced("b", "cat .cache/mended"), traced("c", "true"))
	out := verify(t, options{}, "a b c", "not passed: b")
	require.Contains(t, out, "1| cat: .cache/mended")
	require.Contains(t, out, "\n2 passed, 1 failed\n")
	verify(t, options{}, "b", "not passed: b")
	write(t, ".cache/mended", "")
	require.Regexp(t, `b +FLAKY .*/b/1\.log`, verify(t, options{}, "b", ""))
	require.Contains(t, verify(t, options{}, "", ""), "flaky: b\n")

	require.NoError(t, os.Remove(".cache/mended"))
	verify(t, options{again: true, pattern: "a|b"}, "a b", "not passed: b")
	verify(t, options{}, "b", "not passed: b")
	verify(t, options{pattern: "d"}, "", `no job matches "d"`)
}

func TestResultsBelongToTheirInputs(t *testing.T) {
	checkout(t, traced("code", "true"), traced("page", "true").with("docs: page.md"), traced("links", "true").with("docs: all"))
	verify(t, options{}, "code page links", "")
	write(t, "README.md", "new")
	verify(t, options{}, "links", "")
	write(t, "page.md", "new")
	verify(t, options{}, "page links", "")
	write(t, "main.go", "new")
	verify(t, options{}, "code page links", "")
	require.NoError(t, exec.Command("git", "add", ".").Run())
	verify(t, options{}, "", "")
	require.NoError(t, os.Remove("main.go"))
	verify(t, options{}, "", "")
	t.Setenv("ROWS", "only one")
	verify(t, options{}, "code page links", "")
}

func TestAChangeDuringAJobVoidsItsResult(t *testing.T) {
	checkout(t, traced("a", "touch main.go"))
	for range 2 {
		verify(t, options{}, "a", "files changed")
		require.NoError(t, os.Remove("main.go"))
	}
}

func TestAnExcerptSpendsNoLinesOnPassesAndCallers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	write(t, path, "\tError Trace:\ta.go:1\n"+strings.Repeat("  \t\tpkg/b.go:2\n", 5)+"  \tError:   \tthe cause\nFAIL\n"+
		strings.Repeat("    --- PASS: TestB (0.00s)\nok  \tpkg\t1s\n", 5))
	var out strings.Builder
	printExcerpts(&out, path, 2)
	require.Equal(t, "       1| Error Trace: a.go:1\n       7| Error: the cause\n       8| FAIL\n", out.String())
}

func TestAMissingToolIsNoPass(t *testing.T) {
	checkout(t, traced("a", "true").with("tools: [git, tool]"), traced("b", "true").with("tools: [no-such-program]"))
	require.Contains(t, verify(t, options{}, "", "not passed: a, b"), "needs tool;")
	write(t, ".cache/tool", "")
	require.NotContains(t, verify(t, options{}, "a", "not passed: b"), "flaky")
}

func TestATimeoutIsAFailure(t *testing.T) {
	checkout(t, row{name: "a", command: "sleep 3600"}, row{name: "b", command: "sleep 3600"})
	require.Contains(t, verify(t, options{timeout: 10 * time.Millisecond}, "", "not passed: a, b"), "timed out after 10ms")
}

func TestAnInterruptedRunEndsItsProcessesAndResumes(t *testing.T) {
	checkout(t, traced("a", "true"), traced("b", "test -e .cache/resumed || sleep 3600 >.cache/pipe & wait"), traced("c", "true"))
	require.NoError(t, syscall.Mkfifo(".cache/pipe", 0o600))
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx, options{}, io.Discard) }()
	pipe, err := os.Open(".cache/pipe") // returns once the job's child runs
	require.NoError(t, err)
	defer pipe.Close()
	interrupt()
	require.ErrorContains(t, <-ended, "interrupted in b")
	_, err = io.ReadAll(pipe) // returns once that child is dead
	require.NoError(t, err)

	write(t, ".cache/resumed", "")
	require.NotContains(t, verify(t, options{}, "a b b c", ""), "flaky")
}

func TestShardsAndPartsLeaveNothingOut(t *testing.T) {
	checkout(t, row{name: "a", job: "shards: 2", command: "printenv SHARD >>.cache/ran"},
		row{name: "b", job: "parts: [TestA|TestB, TestC]", command: "printenv PART >>.cache/ran"})
	verify(t, options{pattern: "a.2"}, "2/2", "")
	verify(t, options{pattern: "a|b"}, "1/2 -run=^(TestA|TestB) -run=^(TestC) -skip=^(TestA|TestB|TestC)", "")
}

func TestBadTablesAreRefused(t *testing.T) {
	for rows, want := range map[string]string{
		"{name: ../a, tier: gate}":            "the name",
		"{tier: night}":                       "the tier",
		"{tier: gate, tool: [y]}":             "field tool",
		"{tier: gate, shards: 2, parts: [T]}": "shards, or parts",
		"{tier: gate}, {tier: full}":          "two jobs",
	} {
		_, err := parseTable([]byte("targets: [{name: a, jobs: [" + rows + "]}]"))
		require.ErrorContains(t, err, want, rows)
	}
}
