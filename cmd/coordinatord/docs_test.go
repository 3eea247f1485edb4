package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/test/golden"
)

// The page has the flags of serve, in the sections of its help.
func TestReferenceOfSettings(t *testing.T) {
	t.Parallel()
	serve, _, err := new(app).rootCommand().Find([]string{"serve"})
	require.NoError(t, err)
	sections := slices.Concat([]flagSection{{title: "General"}}, daemonSections)
	rows := make([]string, len(sections))
	serve.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := "--" + f.Name
		if f.DefValue != "" && !strings.Contains(f.Usage, "(default ") {
			name += "=" + f.DefValue
		}
		_, usage := pflag.UnquoteUsage(f)
		i := 1 + slices.IndexFunc(daemonSections, func(s flagSection) bool { return s.names.MatchString(f.Name) })
		rows[i] += fmt.Sprintf("| `%s` | %s |\n", name, golden.Markdown(usage))
	})
	var page strings.Builder
	for i, s := range sections {
		fmt.Fprintf(&page, "\n## %s flags\n\n| flag and default | meaning |\n|---|---|\n%s", s.title, rows[i])
	}
	golden.Page(t, "../../docs/reference/settings.md", page.String())
}

func TestReferenceOfCommands(t *testing.T) {
	t.Parallel()
	page := "\n| command | purpose |\n|---|---|\n"
	var list func(parent *cobra.Command)
	list = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if cmd.IsAvailableCommand() && !cmd.HasSubCommands() {
				page += fmt.Sprintf("| `%s` | %s |\n", strings.TrimPrefix(cmd.CommandPath(), "coordinatord "), golden.Markdown(cmd.Short))
			}
			list(cmd)
		}
	}
	list(new(app).rootCommand())
	golden.Page(t, "../../docs/reference/commands.md", page)
}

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
