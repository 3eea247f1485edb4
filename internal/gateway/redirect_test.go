package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestRedirectsWithoutBatchedLookups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 3, localFunc(echo), nil, kfake.MaxVersions(kversion.V2_8_0()))
		waitForVersions(t, s)
		s.cluster.ControlKey(kmsg.FindCoordinator.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if req.GetVersion() > 3 {
				t.Errorf("Kafka 2.8 got FindCoordinator v%d", req.GetVersion())
			}
			return nil, nil, false
		})
		group, _ := s.misplaced("g")
		s.dir.Known().Redirects().Add(group, time.Now())
		found := dialRaw(t, s.port(0)).ask(1, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group})
		require.Equal(t, s.cluster.CoordinatorFor(group), found.(*kmsg.FindCoordinatorResponse).NodeID)
	})
}
