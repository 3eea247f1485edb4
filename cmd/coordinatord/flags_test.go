package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// Only the settings of range groups must be the same on all daemons.
func TestGroupSettingsAreThoseOfTheFlags(t *testing.T) {
	t.Parallel()
	d := newDaemonFlags()
	cmd := &cobra.Command{}
	d.register(cmd)
	compared := map[string]string{}
	for _, s := range d.config.GroupSettings() {
		compared[s.Key] = s.Value
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value, ok := compared[f.Name]
		delete(compared, f.Name)
		require.Equal(t, strings.HasPrefix(f.Name, "group.keyrange.") && f.Name != "group.keyrange.split.by", ok, f.Name)
		if ok {
			require.Equal(t, f.DefValue, value, f.Name)
		}
	})
	require.Empty(t, compared)
}
