package homes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

func TestAStreamsGroupGetsNoGuardMemberThatAnOldLeaderWouldMisread(t *testing.T) {
	check := func(protocolType string, cluster version.Version) error {
		d := &Driver{cfg: Config{ClusterVersion: func() version.Version { return cluster }}}
		return (&runner{Driver: d, kind: kind{protocolType: protocolType}}).checkMembers()
	}
	require.ErrorIs(t, check(guardmember.StreamsType, version.V1), errNotUpgraded)
	require.NoError(t, check(guardmember.StreamsType, version.V2))
	require.NoError(t, check("consumer", version.V1))
}
