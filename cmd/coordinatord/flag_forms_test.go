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
