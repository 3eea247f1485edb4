package e2e

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

func TestStatusListsAGroupUntilItsGuardMemberHasJoined(t *testing.T) {
	t.Parallel()
	cluster, d, _, daemon := bothSides(t)
	admitted := make(chan struct{})
	admit := sync.OnceFunc(func() { close(admitted) })
	defer admit()
	cluster.ControlKey(int16(kmsg.JoinGroup), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if req.(*kmsg.JoinGroupRequest).MemberID != "" {
			cluster.SleepControl(func() { <-admitted })
		}
		return nil, nil, false
	})
	daemon.join("g")
	d.awaitOutput("status", "^  g: unguarded: it has no guard member: .+$")
	require.Contains(t, d.followAdvice(attention.Unguarded), "it has no guard member")
	d.awaitMetric("groups_unguarded 1")

	admit()
	d.awaitOutput("groups list", `^g .* guarded\b`)
	d.awaitMetric("groups_unguarded 0")
	require.NotContains(t, d.run("status").stdout, "unguarded")
}
