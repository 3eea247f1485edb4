package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// The reference names every setting with its default, and no others.
func TestReferenceOfSettings(t *testing.T) {
	t.Parallel()
	settingsPage, err := os.ReadFile("../../docs/reference/settings.md")
	require.NoError(t, err)

	rows := make(map[string]string) // flag → default
	for _, m := range regexp.MustCompile("(?m)^\\| `--([a-z.-]+)` \\| ([^|]*?) ?\\|").FindAllStringSubmatch(string(settingsPage), -1) {
		rows[m[1]] = m[2]
	}
	a := &app{}
	flags := make(map[string]*pflag.Flag)
	for _, cmd := range a.rootCommand().Commands() {
		if cmd.Annotations[runsDaemon] != "" {
			cmd.Flags().VisitAll(func(f *pflag.Flag) { flags[f.Name] = f })
		}
	}
	for name, f := range flags {
		if name == "output" || name == "timeout" { // of check, as of the operator's commands
			continue
		}
		row, ok := rows[name]
		require.True(t, ok, "--%s has no row", name)
		if strings.Contains(f.Usage, "(default ") {
			require.Contains(t, f.Usage, "(default "+row, "--%s", name)
		} else if f.DefValue != "" && name != "data-dir" { // dev has another
			require.Contains(t, []string{f.DefValue, "`" + f.DefValue + "`"}, row, "--%s", name)
		}
	}
	for name := range rows {
		require.Contains(t, flags, name, "a row for a flag that is not there")
	}
}
