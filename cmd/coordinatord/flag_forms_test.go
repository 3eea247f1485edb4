package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestEverySizeTakesAUnit(t *testing.T) {
	var sizes []string
	for commands := []*cobra.Command{new(app).rootCommand()}; len(commands) > 0; commands = append(commands[1:], commands[0].Commands()...) {
		commands[0].Flags().VisitAll(func(f *pflag.Flag) {
			if strings.Contains(f.Name, "bytes") {
				require.NoError(t, f.Value.Set("1GiB"), f.Name)
				require.Equal(t, "1073741824", f.Value.String(), f.Name)
				sizes = append(sizes, f.Name)
			}
		})
	}
	require.Subset(t, sizes, []string{"view-cache-bytes", "sample-bytes"})
}

func TestAGroupIsAnArgumentOrAFlag(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	produce(t, d.Bootstrap, "orders", 0, 1)
	consumeGroup(t, d.Bootstrap, "billing", "orders", 1)
	for _, command := range []string{
		"lanes enable", "lanes check", "lanes disable", "groups describe", "groups reset-offsets --all-topics --to-earliest",
		"whois --topic orders --key k", "groups export --to " + upstreamOf(d),
	} {
		for _, form := range []string{" billing", " --group billing"} {
			r := d.run(strings.Fields(command + form)...)
			require.Equal(t, exitOK, r.code, "%s: %s", command+form, r.stderr)
		}
	}
	for _, command := range []string{"lanes enable", "whois --topic orders --key k"} {
		require.Equal(t, exitUsage, d.run(strings.Fields(command+" billing --group other")...).code, command)
	}
}
