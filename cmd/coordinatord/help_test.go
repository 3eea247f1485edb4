package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestHelpHasGroups(t *testing.T) {
	help := runCommand(t, nil, "--help").stdout
	require.Regexp(t, `(?s)Examples:\n.*\nRun:\n.*  serve .*\nManage:\n.*  groups .*  keys .*\nDiagnose:\n.*  status `, help)
	require.NotRegexp(t, `.{81}`, help)
	first, rest, _ := strings.Cut(runCommand(t, nil, "serve", "--help").stdout, "\nGeneral flags:\n")
	require.Regexp(t, `(?s)\nCommon flags:\n +--kafka-brokers .*--data-dir`, first)
	require.Equal(t, 12, strings.Count(first, "\n      --"))
	require.Regexp(t, `(?s)--log-level.*\nKafka flags:\n.*--kafka-tls-ca.*\nGroup flags:\n`, rest)
	require.NotContains(t, rest, "\n      --data-dir")
	require.Regexp(t, `\nConnection flags:\n +--daemon host:port`, runCommand(t, nil, "status", "--help").stdout)
}

func TestEveryCommandHasExamplesThatParse(t *testing.T) {
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Hidden {
			return
		}
		require.Contains(t, cmd.Example, cmd.CommandPath(), "add a line to examples in help.go")
		for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
			line, _, _ = strings.Cut(line, "#")
			if words := strings.Fields(line); len(words) > 0 {
				found, args, err := new(app).rootCommand().Find(words[1:])
				require.NoError(t, err, line)
				require.NoError(t, found.ParseFlags(args), line)
				require.NoError(t, found.ValidateArgs(found.Flags().Args()), line)
			}
		}
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(new(app).rootCommand())
}

func TestAParentAloneNamesItsSubcommands(t *testing.T) {
	for _, parent := range new(app).rootCommand().Commands() {
		if !parent.HasSubCommands() {
			continue
		}
		r := runCommand(t, nil, parent.Name())
		code, says := exitUsage, r.stderr
		before := parent.Name() + ` needs one of (\S+, )*`
		if parent.Name() == "streams" {
			code, says = exitOK, r.stdout
			before = `\n  `
		}
		require.Equal(t, code, r.code, parent.Name())
		for _, sub := range parent.Commands() {
			require.Regexp(t, before+sub.Name()+`[,\s]`, says)
		}
	}
}

func TestNearMissesAreNamed(t *testing.T) {
	for typed, meant := range map[string]string{
		"stauts":                           "status",
		"server --data-dir d":              "serve",
		"group list":                       "groups",
		"groups lsit":                      "list",
		"groups reset g --to-latest":       "reset-offsets",
		"describe g":                       "groups describe or views describe",
		"serve --datadir d":                "--data-dir",
		"serve -data-dir=d":                "--data-dir",
		"serve --brokers b":                "--kafka-brokers",
		"serve --GROUP_MAX_SIZE=1":         "--group.max.size",
		"groups list --bootstrap-server b": "--bootstrap",
		"lanes describe g":                 "groups describe or lanes check or lanes list",
		"lanes status --group g":           "groups describe or lanes check or lanes list",
		"views show v":                     "views describe",
		"frobnicate":                       "",
		"serve --frobnicate":               "",

		"serve --config " + writeFile(t, "data_dir: d"): "data-dir",
	} {
		r := runCommand(t, nil, strings.Fields(typed)...)
		require.Equal(t, exitUsage, r.code, typed)
		if meant == "" {
			require.NotContains(t, r.stderr, "did you mean")
		} else {
			require.Contains(t, r.stderr, "; did you mean "+meant+"?\n")
		}
	}
}

func TestAFirstBuildSaysWhatItDoes(t *testing.T) {
	t.Parallel()
	withEmptyCache := func(args ...string) string {
		cmd := exec.Command("make", args...)
		cmd.Dir, cmd.Env = "../..", append(os.Environ(), "GOCACHE="+t.TempDir())
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		return string(out)
	}
	require.Regexp(t, `compiling \d{3,} packages`, withEmptyCache("build-notice"))
	require.Regexp(t, `(?s)compiling .* build .*coordinatord dev`, withEmptyCache("--dry-run", "run"))
}
