package relay

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

type reservations struct {
	Coordinator
	names []string
}

func (r *reservations) Reserve(group, memberID, clientID string) coordinator.Turn {
	r.names = append(r.names, group, memberID, clientID)
	return coordinator.Turn{}
}

func TestAQueuedCommitTakesItsTurnOnArrival(t *testing.T) {
	for version := int16(1); version <= 10; version++ {
		got := new(reservations)
		f := &follower{server: new(Server), streams: map[uint64]*queue{0: {}}}
		f.server.cfg.Coordinator = got
		msg := &kmsg.OffsetCommitRequest{Version: version, Group: "g", MemberID: "m"}
		f.add(&call{link: &leaderEnd{follower: f}, key: msg.Key(), version: version, client: []byte("c"), body: msg.AppendTo(nil)})
		require.Equal(t, []string{"g", "m", "c"}, got.names)
	}
}
