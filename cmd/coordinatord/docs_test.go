package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/daemon/setting"
)

// The reference names every setting with its default, except those for tuning or without effect, and no others.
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
	for _, name := range setting.Tuning {
		delete(flags, name)
	}
	delete(flags, logStoreFlag)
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

// Only the upgrade guide may name a setting for tuning.
func TestDocsAndHelpLeaveOutTuning(t *testing.T) {
	t.Parallel()
	texts := make(map[string]string)
	for _, dir := range []string{"guides", "reference"} {
		pages, err := filepath.Glob("../../docs/" + dir + "/*.md")
		require.NoError(t, err)
		require.NotEmpty(t, pages)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			require.NoError(t, err)
			texts[filepath.Join(dir, filepath.Base(page))] = string(text)
		}
	}
	delete(texts, "guides/upgrade.md")
	for _, cmd := range (&app{}).rootCommand().Commands() {
		texts["help of "+cmd.Name()] = cmd.UsageString()
		cmd.Flags().VisitAll(func(f *pflag.Flag) { texts["man page of "+cmd.Name()] += manOption(f) })
	}
	require.Contains(t, texts["help of serve"], "--raft-snapshot-threshold")
	for where, text := range texts {
		text = strings.ReplaceAll(text, `\-`, "-")
		for _, name := range setting.Tuning {
			require.NotContains(t, text, name, where)
		}
	}
}
