package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// Only the settings of range groups must be the same on all daemons.
func TestGroupSettingsAreThoseOfTheFlags(t *testing.T) {
	t.Parallel()
	d := newDaemonFlags()
	cmd := &cobra.Command{}
	d.register(cmd)
	announced := map[string]string{}
	for _, s := range d.config.GroupSettings() {
		announced[s.Key] = s.Value
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value, ok := announced[f.Name]
		delete(announced, f.Name)
		other := nodes.Node{Settings: []nodes.Setting{{Key: f.Name, Value: "other"}}}
		refused := nodes.Differences(&nodes.Node{Settings: d.config.GroupSettings()}, &other) != ""
		require.Equal(t, strings.HasPrefix(f.Name, "group.keyrange.") && f.Name != "group.keyrange.split.by", refused, f.Name)
		if ok {
			require.Equal(t, f.DefValue, value, f.Name)
		}
	})
	require.Empty(t, announced)
}
