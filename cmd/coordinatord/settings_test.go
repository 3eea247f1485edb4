package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTildeInPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	file := writeFile(t, "data-dir: ~/x\nkafka-sasl-password: ~/secret\n")
	home := filepath.Dir(file)
	env := []string{"HOME=" + home, "COORDINATORD_TLS_KEY=~/key"}
	d, err := parse(t, env, "--config", file)
	require.NoError(t, err)
	require.Equal(t, home+"/x", d.config.DataDir)

	d, err = parse(t, env, "--config=~/"+filepath.Base(file), "--http-token-file=~/token", "--tls-cert=~cert")
	require.NoError(t, err)
	require.Equal(t, home+"/key", d.config.TLS.Key)
	require.Equal(t, home+"/token", d.config.HTTPAccess.TokenFile)
	require.Equal(t, "~cert", d.config.TLS.Cert)
	require.Equal(t, "~/secret", d.config.Security.Password, "it is no path")

	_, err = parse(t, nil, "--config", file)
	require.ErrorContains(t, err, "HOME is not set")

	require.NoError(t, os.MkdirAll("./~/x", 0o750))
	d, err = parse(t, env, "--config", file)
	require.NoError(t, err)
	require.Equal(t, "~/x", d.config.DataDir, "a daemon that keeps its groups there goes on with them")
	require.Contains(t, runCommand(t, env, "inspect", "--config", file).stderr, `a directory named "~"`)
}

func TestSecondDocumentOfTheFile(t *testing.T) {
	t.Parallel()
	const warning = "only the first YAML document is read"
	for text, warned := range map[string]bool{
		"node-id: 1\n---\noutput: json\n":      true,
		"node-id: 1\n---\n---\noutput: json\n": true,
		"node-id: 1\n---\na: b\nc: [\n":        true,
		"---\nnode-id: 1\n---\n# nothing\n":    false,
	} {
		r := runCommand(t, nil, "version", "--config", writeFile(t, text))
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Equal(t, versionLine(), r.stdout)
		require.Equal(t, warned, strings.Contains(r.stderr, warning), text)
	}
}

func TestTheCacheVariableIsNoUnknownSetting(t *testing.T) {
	require.Equal(t, exitOK, runCommand(t, []string{"COORDINATORD_CACHE=/cache"}, "version").code)
}

func TestPastedFilesGetTheirCauseNamed(t *testing.T) {
	for text, want := range map[string]string{
		"group:\n\tmax.size: 5\n":        "line 2 is indented with a tab",
		"```yaml\nnode-id: 1\n```\n":     "line 1 is a Markdown fence",
		"node-id:\u00a01\npprof: true\n": "line 1 has a no-break space",
	} {
		require.Contains(t, runCommand(t, nil, "version", "--config", writeFile(t, text)).stderr, want)
	}
	r := runCommand(t, nil, "status", "--http", closedAddress(t), "--http-token-file", writeFile(t, "# token\nabc\n"))
	require.Contains(t, r.stderr, "has several lines")
}

func TestLaneGroupsHaveTwoNames(t *testing.T) {
	groups := func(env []string, args ...string) string {
		t.Helper()
		d, err := parse(t, env, args...)
		require.NoError(t, err)
		return d.config.LaneGroups
	}
	names := []string{"lanes-groups", laneGroupsKey}
	for _, name := range names {
		require.Equal(t, "file", groups(nil, "--config", writeFile(t, name+": file\n")))
		for _, other := range names {
			require.Equal(t, "flag", groups([]string{envName(other) + "=variable"}, "--"+name, "flag"))
			require.Equal(t, "variable", groups([]string{envName(name) + "=variable"}, "--config", writeFile(t, other+": file\n")))
		}
	}
	_, err := parse(t, nil, "--config", writeFile(t, "lanes-groups: a\ngroup:\n  lanes:\n    groups: b\n"))
	require.ErrorContains(t, err, "already set in line 1")
}
