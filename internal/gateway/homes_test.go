package gateway_test

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// homes holds the routes that a test sets, by group.
type homes struct{ sync.Map }

func (h *homes) Route(group string) transit.Route {
	stored, _ := h.Load(group)
	route, _ := stored.(transit.Route)
	return route
}

func (*homes) DeletesCopy(string) bool { return false }

func (*homes) ListsBoth(string) bool { return true }

func (*homes) MissingACL(context.Context, string, ...string) proof.MissingACL { return "" }

func (*homes) Refuse(req kmsg.Request, code int16) (kmsg.Response, error) {
	return protocol.Refuse(req, image.Code(code))
}

// refusing is a daemon that fails each request with one error.
func refusing(err *kerr.Error) localFunc {
	return func(r *wire.Request) {
		resp, _ := protocol.Refuse(r.Msg, image.Code(err.Code))
		r.Reply(resp)
	}
}

func newHomesStand(t *testing.T, brokers int, daemon wire.Local, opts ...kfake.Opt) (*stand, *homes) {
	h := new(homes)
	s := newStand(t, brokers, daemon, func(cfg *gateway.Config) { cfg.Homes = h }, append(opts, kfake.SeedTopics(4, "t"))...)
	s.consumerGroups.Store(true)
	s.streamsGroups.Store(true)
	waitForVersions(t, s)
	return s, h
}

func commitOffset(t *testing.T, client *kgo.Client, group string, offset int64) {
	t.Helper()
	require.NoError(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}}))
}

func TestLookupsNameTheCoordinatorOfEachHome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 3, localFunc(echo))
		own, ownBroker := s.misplaced("own")
		passed, _ := s.misplaced("passed")
		h.Store(passed, transit.Route{Kafka: true})
		kafkaPort, _ := s.ports.Port(s.cluster.CoordinatorFor(passed))
		c := dialRaw(t, s.port(0))
		both := func() []kmsg.FindCoordinatorResponseCoordinator {
			return c.ask(1, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{passed, own}}).(*kmsg.FindCoordinatorResponse).Coordinators
		}
		require.Equal(t, kafkaPort, both()[0].Port)
		require.Equal(t, ownBroker, both()[1].NodeID)
		require.Equal(t, kafkaPort, c.ask(1, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: passed}).(*kmsg.FindCoordinatorResponse).Port)

		s.cluster.Close()
		require.Equal(t, kerr.CoordinatorNotAvailable.Code, both()[0].ErrorCode)
		require.Zero(t, both()[1].ErrorCode)
		require.Equal(t, kerr.NotCoordinator.Code, c.ask(1, &kmsg.HeartbeatRequest{Group: passed}).(*kmsg.HeartbeatResponse).ErrorCode)
	})
}

func TestBatchesAreDividedAmongHomes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 1, refusing(kerr.CoordinatorLoadInProgress))
		h.Store("passed", transit.Route{Kafka: true})
		h.Store("unknown", transit.Route{Unknown: true})
		commitOffset(t, s.client(), "passed", 7)
		c, names := dialRaw(t, s.port(0)), []string{"passed", "own", "unknown"}
		fetch := &kmsg.OffsetFetchRequest{Version: 8}
		for _, name := range names {
			fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: name})
		}
		fetched := c.ask(1, fetch).(*kmsg.OffsetFetchResponse).Groups
		described := c.ask(1, &kmsg.DescribeGroupsRequest{Version: 5, Groups: names}).(*kmsg.DescribeGroupsResponse).Groups
		consumers := c.ask(1, &kmsg.ConsumerGroupDescribeRequest{Groups: names}).(*kmsg.ConsumerGroupDescribeResponse).Groups
		streams := c.ask(1, &kmsg.StreamsGroupDescribeRequest{Groups: names}).(*kmsg.StreamsGroupDescribeResponse).Groups
		deleted := c.ask(1, &kmsg.DeleteGroupsRequest{Version: 3, Groups: names}).(*kmsg.DeleteGroupsResponse).Groups
		require.EqualValues(t, 7, fetched[0].Topics[0].Partitions[0].Offset)
		require.Equal(t, "Empty", described[0].State)
		for i, code := range []int16{0, kerr.CoordinatorLoadInProgress.Code, kerr.NotCoordinator.Code} {
			require.Equal(t, []int16{code, code, code}, []int16{fetched[i].ErrorCode, described[i].ErrorCode, deleted[i].ErrorCode})
			if i == 0 {
				code = kerr.GroupIDNotFound.Code // it is a classic group
			}
			require.Equal(t, []int16{code, code}, []int16{consumers[i].ErrorCode, streams[i].ErrorCode})
		}
	})
}

// The list would show the daemon's old copy of a group, or lack one of Kafka's.
func TestListGroupsIsRetriedWhileAHomeIsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 1, localFunc(oneGroup))
		commitOffset(t, s.direct(), "passed", 7)
		c, list := dialRaw(t, s.port(0)), &kmsg.ListGroupsRequest{Version: 5}
		for group, route := range map[string]transit.Route{"own": {}, "passed": {Kafka: true}} {
			h.Store(group, transit.Route{Unknown: true})
			resp := c.ask(1, list).(*kmsg.ListGroupsResponse)
			require.Equal(t, kerr.CoordinatorLoadInProgress.Code, resp.ErrorCode, group)
			require.Empty(t, resp.Groups, group)
			h.Store(group, route)
		}
		require.ElementsMatch(t, []string{"own", "passed"}, c.list(list))
	})
}

func TestToolsFindAGroupThatOnlyKafkaHas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 3, refusing(kerr.GroupIDNotFound))
		group, _ := s.misplaced("g")
		h.Store(group, transit.Route{New: true})
		commitOffset(t, s.direct(), group, 7)
		admin := kadm.NewClient(s.client())
		described, err := admin.DescribeGroups(t.Context(), group)
		require.NoError(t, err)
		require.Equal(t, "Empty", described[group].State)
		for _, want := range []error{nil, kerr.GroupIDNotFound} {
			_, err = admin.DeleteGroup(t.Context(), group)
			require.ErrorIs(t, err, want)
		}
	})
}

func TestGroupRequestsAreTranslatedForOlderBrokers(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.V2_8_0(), kversion.V3_6_0()} {
		inBubble(t, func(t *testing.T) {
			s, h := newHomesStand(t, 1, localFunc(echo), kfake.MaxVersions(versions))
			h.Store("g", transit.Route{Kafka: true})
			c, id := dialRaw(t, s.port(0)), s.cluster.TopicInfo("t").TopicID
			offered := kversion.FromApiVersionsResponse(c.ask(1, newAPIVersions(3)).(*kmsg.ApiVersionsResponse))
			version, _ := offered.LookupMaxKeyVersion(int16(kmsg.OffsetCommit))
			committed := c.ask(1, &kmsg.OffsetCommitRequest{Version: version, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}},
			}}).(*kmsg.OffsetCommitResponse).Topics[0]
			require.True(t, committed.TopicID == id || committed.Topic == "t")
			require.Zero(t, committed.Partitions[0].ErrorCode)
			for _, topics := range [][]kmsg.OffsetFetchRequestGroupTopic{nil, {{Topic: "t", TopicID: id, Partitions: []int32{0}}}} {
				req := &kmsg.OffsetFetchRequest{Version: version, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1, Topics: topics}}}
				fetched := c.ask(1, req).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0]
				require.True(t, fetched.TopicID == id || fetched.Topic == "t")
				require.EqualValues(t, 7, fetched.Partitions[0].Offset)
			}
			joined := c.ask(1, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g"}).(*kmsg.ConsumerGroupHeartbeatResponse)
			require.Equal(t, kerr.UnsupportedVersion.Code, joined.ErrorCode)
		})
	}
}

func TestWorkersAndConsumersOfViewsDoNotJoinOnKafka(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 1, localFunc(echo))
		s.show("v", "t", 4, 2)
		c := dialRaw(t, s.port(0))
		for epoch, want := range []*kerr.Error{kerr.InconsistentGroupProtocol, kerr.CoordinatorLoadInProgress} {
			h.Store("g", transit.Route{Kafka: true, Epoch: uint64(epoch)})
			for _, p := range []kmsg.JoinGroupRequestProtocol{{Name: krframe.ProtocolName}, {Name: "range", Metadata: consumerproto.EncodeSubscription([]string{"v"})}} {
				join := &kmsg.JoinGroupRequest{Version: 5, Group: "g", ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{p}}
				require.Equal(t, want.Code, c.ask(1, join).(*kmsg.JoinGroupResponse).ErrorCode)
			}
			join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", SubscribedTopicNames: []string{"v"}}
			require.Equal(t, want.Code, c.ask(1, join).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
		}
	})
}
