package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// checkout enters a new repository with a job for each row. The rows' commands leave their traces in .cache, which git ignores.
func checkout(t *testing.T, rows ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	require.NoError(t, exec.Command("git", "init").Run())
	write(t, ".gitignore", ".cache")
	write(t, ".cache/ran", "")
	write(t, tablePath, "variables: [ROWS]\ntools: {tool: test -e .cache/tool}\njobs:\n- {tier: full, "+strings.Join(rows, "}\n- {tier: full, ")+"}\n")
}

func row(name, command string) string {
	return "name: " + name + ", timeout: 15m, command: 'echo " + name + " >>.cache/ran; " + command + "'"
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
	checkout(t, row("a", "true"), row("b", "cat .cache/mended | cat"), row("c", "true"))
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
	checkout(t, row("code", "true"), row("page", "true")+", docs: page.md", row("links", "true")+", docs: all")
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
	checkout(t, row("a", "touch main.go"))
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
	checkout(t, row("a", "true")+", tools: [git, tool]", row("b", "true")+", tools: [no-such-program]")
	require.Contains(t, verify(t, options{}, "", "not passed: a, b"), "needs tool;")
	write(t, ".cache/tool", "")
	require.NotContains(t, verify(t, options{}, "a", "not passed: b"), "flaky")
}

func TestATimeoutIsAFailure(t *testing.T) {
	checkout(t, "name: a, timeout: 10ms, command: sleep 3600", row("b", "true"))
	require.Contains(t, verify(t, options{}, "b", "not passed: a"), "timed out after 10ms")
}

func TestAnInterruptedRunEndsItsProcessesAndResumes(t *testing.T) {
	checkout(t, row("a", "true"), row("b", "test -e .cache/resumed || sleep 3600 >.cache/pipe & wait"), row("c", "true"))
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
	checkout(t, "name: a, timeout: 1m, shards: 2, command: printenv SHARD >>.cache/ran",
		"name: b, timeout: 1m, parts: [TestA|TestB, TestC], command: printenv PART >>.cache/ran")
	verify(t, options{pattern: "a.2"}, "2/2", "")
	verify(t, options{pattern: "a|b"}, "1/2 -run=^(TestA|TestB) -run=^(TestC) -skip=^(TestA|TestB|TestC)", "")
}

func TestBadTablesAreRefused(t *testing.T) {
	for rows, want := range map[string]string{
		"{name: ../a, tier: gate, timeout: 1m, command: x}":                     "the name",
		"{name: a, tier: night, timeout: 1m, command: x}":                       "the tier",
		"{name: a, tier: gate, timeout: 1m}":                                    "the command",
		"{name: a, tier: gate, command: x}":                                     "timeout",
		"{name: a, tier: gate, timeout: 16m, command: x}":                       "timeout",
		"{name: a, tier: gate, timeout: 1m, command: x, tool: [y]}":             "field tool",
		"{name: a, tier: gate, timeout: 1m, command: x, shards: 2, parts: [T]}": "shards, or parts",
		"&a {name: a, tier: gate, timeout: 1m, command: x}, *a":                 "two jobs",
	} {
		_, err := parseTable([]byte("jobs: [" + rows + "]"))
		require.ErrorContains(t, err, want, rows)
	}
}
