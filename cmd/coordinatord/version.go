package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// release is set by make build and make release (-ldflags "-X main.release=v1.2.3").
var release string

// archivedCommit is filled in by git archive (see .gitattributes), because a source archive has no repository.
var archivedCommit = "$Format:%H$"

// version returns the release, else the module version or the commit.
func version() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	var revision, modified string
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				modified = "+changes"
			}
		}
	}
	switch {
	case info.Main.Version != "" && info.Main.Version != "(devel)":
		return info.Main.Version
	case len(revision) >= 12:
		return "devel-" + revision[:12] + modified
	case archivedCommit[0] != '$':
		return "devel-" + archivedCommit[:12]
	default:
		return "devel"
	}
}

func versionLine() string {
	return fmt.Sprintf("coordinatord %s (%s, %s/%s)\n", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func (a *app) versionCommand() *cobra.Command {
	output := formatText
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error {
			if output == formatJSON {
				return a.printJSON(map[string]string{"version": version(), "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH})
			}
			_, err := fmt.Fprint(a.stdout, versionLine())
			return err
		}),
	}
	registerOutput(cmd, &output)
	return cmd
}
