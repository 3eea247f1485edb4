package scale

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOldVersions(t *testing.T) {
	for version, old := range map[string]bool{
		"2.7.0": true, "3.4.0": true, "3.8.1": true, "7.4.0-ccs": true, "6.2.1-ce": true,
		"3.9.0": false, "3.10.0": false, "4.0.0": false, "7.9.1-ccs": false, "8.0.0-ce": false, "unknown": false,
	} {
		require.Equal(t, old, Sighting{Version: version}.Old(), version)
	}
}

func TestOnlyThePresentReleaseCounts(t *testing.T) {
	all := []Sighting{{"a", "3.4.0", 1}, {"a", "3.9.0", 4}, {"b", "3.4.0", 3}, {"gone", "2.7.0", 2}}
	require.Equal(t, all[1:3], Present(all, []string{"a", "b", "unseen"}))
	require.Equal(t, all[1:2], Present(all, nil))
	require.Empty(t, Present(nil, nil))
}
