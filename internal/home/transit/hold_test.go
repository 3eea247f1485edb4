package transit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lateRebalance is a home that begins to rebalance after its first response.
type lateRebalance struct{ *rig }

func (h lateRebalance) Send(route Route, req kmsg.Request) (kmsg.Response, error) {
	defer func() { h.code = kerr.RebalanceInProgress.Code }()
	return h.rig.Send(route, req)
}

func TestAHeldJoinFollowsOneThatWaitsForItAtKafka(t *testing.T) {
	for joining := range 2 {
		synctest.Test(t, func(t *testing.T) {
			r, began := newRig(t, takeover), time.Now()
			r.conn.Members.update(memberKey{"g", "other"}, func(n *note) { n.joining = joining })
			join := &kmsg.JoinGroupRequest{
				Group: "g", MemberID: "m", ProtocolType: "consumer", RebalanceTimeoutMillis: 300_000,
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
			}
			_, err := r.conn.Serve(t.Context(), lateRebalance{r}, join)
			require.NoError(t, err)
			released := r.conn.Members.get(memberKey{"g", "m"}).released
			if joining == 0 {
				require.Equal(t, maxHold, time.Since(began), "a rebalance alone ends no hold")
				require.Equal(t, takeover.Epoch, released)
				return
			}
			require.Less(t, time.Since(began), 2*keepAlive)
			require.Same(t, join, r.last)
			require.Zero(t, released)
		})
	}
}
