package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/wire"
)

func TestLogModeDoesNotFilterARegex(t *testing.T) {
	t.Parallel()
	for mode, want := range map[gateway.RightsMode][]string{gateway.RightsKafka: {"open"}, gateway.RightsLog: {"open", "secret"}} {
		inBubble(t, func(t *testing.T) {
			g := newGuard(t)
			g.topics = []kmsg.MetadataResponseTopic{{Topic: new("open"), AuthorizedOperations: 1 << kmsg.ACLOperationDescribe}, {Topic: new("secret")}}
			s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), nil)
			s.consumerGroups.Store(true)
			matched := make(chan []string, 1)
			coordinator := localFunc(func(r *wire.Request) {
				note, _ := topicregex.Get(&r.Msg.(*kmsg.ConsumerGroupHeartbeatRequest).UnknownTags)
				matched <- note.Topics
				echo(r)
			})
			core, lines := observer.New(zap.WarnLevel)
			port := freePorts(t, 1)
			srv := gateway.OpenServer(t, gateway.Config{
				Listen: "127.0.0.1:0", Ports: gateway.Ports{Host: "127.0.0.1", First: port, Last: port}, SASL: true, Rights: gateway.Rights{Mode: mode, Cache: testCache},
			}, s.dir, gateway.Always(coordinator), zap.New(core))
			require.NoError(t, srv.Start())
			dialRaw(t, srv.Addr().String()).login(1).ask(3, &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", SubscribedTopicRegex: new(".*")})
			require.Equal(t, want, <-matched)
			require.Equal(t, mode == gateway.RightsLog, lines.FilterField(zap.String("name", "secret")).Len() == 1)
		})
	}
}
