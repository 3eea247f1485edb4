package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
)

// unchanged is a daemon that has no news for any member of a consumer group.
func unchanged(r *wire.Request) {
	req := r.Msg.(*kmsg.ConsumerGroupHeartbeatRequest)
	r.Reply(&kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, MemberEpoch: req.MemberEpoch})
}

// A Java member that closes while it looks for its coordinator does not leave, and the successor of a static one is then refused.
func TestJavaKeepsItsCoordinatorWhenAskedForAllFields(t *testing.T) {
	loading, moved := kerr.CoordinatorLoadInProgress, kerr.NotCoordinator
	short := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1, RebalanceTimeoutMillis: -1}
	full := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "m", MemberEpoch: 1, RebalanceTimeoutMillis: 1000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for name, row := range map[string]struct {
		software string
		second   *kmsg.ConsumerGroupHeartbeatRequest
		want     []error
	}{
		"Java":                         {"apache-kafka-java", full, []error{loading, nil, nil}},
		"Java that omits fields again": {"apache-kafka-java", short, []error{loading, moved, nil}},
		"librdkafka":                   {"librdkafka", full, []error{moved, nil, nil}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, h := newHomesStand(t, 1, localFunc(unchanged))
				h.Store("g", transit.Route{Native: true, Epoch: 1})
				c := dialAs(t, s, row.software)
				var got []error
				for _, req := range []*kmsg.ConsumerGroupHeartbeatRequest{short, row.second, short} {
					got = append(got, kerr.ErrorForCode(c.ask(2, req).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode))
				}
				require.Equal(t, row.want, got)
			})
		})
	}
}
