package nodes

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

func announcing(settings ...Setting) *Node {
	n := node(1)
	n.Settings = slices.SortedFunc(slices.Values(settings), func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	return &n
}

// features returns settings as the releases up to v0.5.0 announce them.
func features(names string) (settings []Setting) {
	for name := range strings.FieldsSeq(names) {
		settings = append(settings, Setting{"feature." + name, "1"})
	}
	return settings
}

const (
	ofV040 = `views view-growth offset-rest summaries links failover share-groups consumer-protocol transaction-gate racks lanes
		streams-protocol advance-origins lanes.2 homes streams-scale parks address-templates transactions.1`
	ofV050 = ofV040 + " positions"
)

func TestTheVersionOfAnAnnouncement(t *testing.T) {
	require.Equal(t, version.TooOld, announcing().Version())
	require.Equal(t, version.TooOld, announcing(features(ofV040)...).Version())
	require.Equal(t, version.V1, announcing(features(ofV050)...).Version())

	current, later := announcing(VersionSettings(1)...), announcing(Setting{"cluster-version.13", "1"})
	require.NoError(t, current.Validate())
	require.Equal(t, version.Current, current.Version())
	require.EqualValues(t, 13, later.Version())
	require.Empty(t, Differences(current, later), "a difference would end a daemon")
}

// v0.5.0 switches off each feature whose key a node lacks, and refuses a node with another value.
func TestTheKeysOfV050AreStillAnnounced(t *testing.T) {
	require.Subset(t, VersionSettings(2), features(ofV050+" transactions.2"))
}

func TestTheTransactionVersionOfAnAnnouncement(t *testing.T) {
	for level := range int16(3) {
		require.Equal(t, level, announcing(VersionSettings(level)...).TransactionVersion())
	}
}
