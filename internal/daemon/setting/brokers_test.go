package setting

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
)

func TestFollowTakesOnlyMoreGenerousValuesOfUnsetSettings(t *testing.T) {
	own := group.DefaultConfig()
	g, want := own, own
	Follow(&g, own, []string{"offset.metadata.max.bytes"}, map[string][]string{
		"group.min.session.timeout.ms": {"0", "9000"}, "group.max.session.timeout.ms": {"30000", "junk"},
		"offset.metadata.max.bytes": {"8192"}, "offsets.retention.minutes": {"2147483647"}, "group.max.size": {"3"},
	})
	want.MinSessionTimeout, want.OffsetsRetention = time.Millisecond, maxRetentionMinutes*time.Minute
	require.Equal(t, want, g)
	Follow(&g, own, nil, map[string][]string{"offsets.retention.minutes": {"60"}})
	require.Equal(t, own, g)
}

func TestOffsetsDoNotExpireWhileTheBrokersRetentionIsUnknown(t *testing.T) {
	own := group.DefaultConfig()
	g := own
	Follow(&g, own, nil, nil)
	require.Equal(t, maxRetentionMinutes*time.Minute, g.OffsetsRetention)
	Follow(&g, own, []string{"offsets.retention.minutes"}, nil)
	require.Equal(t, own, g, "the operator has chosen the default")
}
