package gateway_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/wire"
)

const (
	internalsMissing = "Internal topics are missing: app-a, app-b"
	streamsInterval  = 5 * time.Second
)

// lacksTopics answers as a coordinator whose streams groups lack two internal topics, and each read the topic of the group's name.
func lacksTopics(r *wire.Request) {
	switch req := r.Msg.(type) {
	case *kmsg.StreamsGroupHeartbeatRequest:
		resp := streamsproto.Refusal(req.Version, 0, "")
		resp.HeartbeatIntervalMillis = int32(streamsInterval.Milliseconds())
		resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{{StatusCode: 0, StatusDetail: "stale"}, {StatusCode: 3, StatusDetail: internalsMissing}}
		streamsproto.PutMissing(resp, []topology.InternalTopic{
			{Name: "app-a", Partitions: 3, ReplicationFactor: -1, Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact"}}},
			{Name: "app-b", Partitions: 2, ReplicationFactor: 1},
		})
		r.Reply(resp)
	case *kmsg.StreamsGroupDescribeRequest:
		resp := req.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
		for _, name := range req.Groups {
			resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: name, Topology: &kmsg.StreamsGroupDescribeResponseGroupTopology{
				Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{{SourceTopics: []string{name}}},
			}})
		}
		r.Reply(resp)
	default:
		echo(r)
	}
}

// newStreamsStand enforces ACLs. Its user alice may read the groups t and secret, describe the topic t, and create some topics.
func newStreamsStand(t *testing.T, creates ...string) (*stand, *rawClient) {
	allow := func(kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: kind, Name: name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
	}
	acls := []kfake.ACL{
		allow(kmsg.ACLResourceTypeGroup, "t", kmsg.ACLOperationRead), allow(kmsg.ACLResourceTypeGroup, "secret", kmsg.ACLOperationRead),
		allow(kmsg.ACLResourceTypeTopic, "t", kmsg.ACLOperationDescribe),
	}
	for _, name := range creates {
		acls = append(acls, allow(kmsg.ACLResourceTypeTopic, name, kmsg.ACLOperationCreate))
	}
	cluster := gateway.NewCluster(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "t"),
		kfake.Superuser("PLAIN", "u", "p"), kfake.User("PLAIN", "alice", "secret", acls...))
	s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(lacksTopics), func(c *gateway.Config) {
		c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Minute}
	}, gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: "u", Password: "p"})
	s.cluster, s.access = cluster, []kgo.Opt{kgo.SASL(plain.Auth{User: "u", Pass: "p"}.AsMechanism())}
	s.streamsGroups.Store(true)
	waitForVersions(t, s)
	return s, dialRaw(t, s.port(0)).login(1)
}

// streamsStatus sends a heartbeat, and returns the detail of the status for missing internal topics.
func (c *rawClient) streamsStatus() string {
	c.t.Helper()
	resp := c.ask(1, &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: "t", MemberEpoch: 1}).(*kmsg.StreamsGroupHeartbeatResponse)
	require.Zero(c.t, resp.ErrorCode)
	require.Zero(c.t, resp.UnknownTags.Len(), "notes stay among the daemons")
	require.Equal(c.t, "stale", resp.Status[0].StatusDetail)
	return resp.Status[1].StatusDetail
}

func (s *stand) topicSizes() map[string]int {
	details, err := kadm.NewClient(s.direct()).ListTopics(s.t.Context())
	require.NoError(s.t, err)
	sizes := map[string]int{}
	for name, d := range details {
		sizes[name] = len(d.Partitions)
	}
	return sizes
}

func TestInternalTopicsAreCreatedWithTheMembersRights(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, c := newStreamsStand(t, "app-a", "app-b")
		require.Equal(t, internalsMissing, c.streamsStatus())
		require.Equal(t, map[string]int{"t": 1, "app-a": 3, "app-b": 2}, s.topicSizes())
		configs, err := kadm.NewClient(s.direct()).DescribeTopicConfigs(t.Context(), "app-a")
		require.NoError(t, err)
		values := map[string]string{}
		for _, config := range configs[0].Configs {
			values[config.Key] = config.MaybeValue()
		}
		require.Equal(t, "compact", values["cleanup.policy"])
		require.Equal(t, internalsMissing, dialRaw(t, s.port(0)).login(1).streamsStatus(), "that they exist is no failure")
	})
}

func TestNoInternalTopicIsCreatedUnlessAllMayBe(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, c := newStreamsStand(t, "app-a")
		require.Equal(t, internalsMissing+"; Unauthorized to CREATE on topics app-b.", c.streamsStatus())
		require.Equal(t, map[string]int{"t": 1}, s.topicSizes())
	})
}

func TestAFailedCreationIsShownForTwoIntervals(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, c := newStreamsStand(t, "app-a", "app-b")
		var fails atomic.Bool
		fails.Store(true)
		s.cluster.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "app-a", ErrorCode: kerr.InvalidConfig.Code, ErrorMessage: new("Unknown topic config name: bogus")}}
			return resp, nil, fails.Load()
		})
		const failed = internalsMissing + "; Creation failed: app-a (Unknown topic config name: bogus)."
		require.Equal(t, failed, c.streamsStatus())
		fails.Store(false)
		time.Sleep(streamsInterval)
		require.Equal(t, failed, c.streamsStatus())
		time.Sleep(streamsInterval)
		require.Equal(t, internalsMissing, c.streamsStatus())
		require.Len(t, s.topicSizes(), 3)
	})
}

func TestCreationWithoutKafkaIsNoError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(lacksTopics), nil)
		s.streamsGroups.Store(true)
		waitForVersions(t, s)
		s.cluster.Close()
		require.Equal(t, internalsMissing+"; Creation failed: Kafka cannot be reached.", dialRaw(t, s.port(0)).streamsStatus())
	})
}

func TestTheChecksOfAStreamsJoinHaveKafkasOrder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, c := newStreamsStand(t)
		commitOnKafka(t, s.direct(), "other") // the fake checks ACLs only for groups that exist
		for _, row := range []struct {
			group     string
			sources   []string
			changelog string
			code      int16
			message   string
		}{
			{"other", []string{"__consumer_offsets"}, "t", 30, ""},
			{"t", []string{"hidden", "a b", "__transaction_state"}, "t", 130, "Use of Kafka internal topics __transaction_state in a Kafka Streams topology is prohibited."},
			{"t", []string{"hidden", "a b"}, "c d", 130, "Topic names a b,c d are not valid topic names."},
			{"t", []string{"hidden"}, "t", 29, ""},
			{"t", []string{"t"}, "hidden", 29, ""},
			{"t", []string{"t"}, "t", 0, ""},
		} {
			resp := c.ask(1, &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: row.group, Topology: streamsproto.Request(&topology.Topology{
				Subtopologies: []topology.Subtopology{{ID: "0", Sources: row.sources, Changelogs: []topology.InternalTopic{{Name: row.changelog}}}},
			})}).(*kmsg.StreamsGroupHeartbeatResponse)
			require.Equal(t, row.code, resp.ErrorCode, row)
			if row.code != 0 {
				require.Equal(t, streamsproto.Refusal(1, row.code, row.message).AppendTo(nil), resp.AppendTo(nil), row)
			}
		}
	})
}

func TestStreamsDescribeNeedsTheGroupAndItsTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := newStreamsStand(t)
		resp := c.ask(1, &kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: []string{"t", "secret", "other"}}).(*kmsg.StreamsGroupDescribeResponse)
		codes := map[string]int16{}
		for _, g := range resp.Groups {
			codes[g.Group] = g.ErrorCode
			require.Equal(t, g.ErrorCode == 0, g.Topology != nil, g.Group)
		}
		require.Equal(t, map[string]int16{"t": 0, "secret": 29, "other": 30}, codes)
	})
}

func TestStreamsAPIsAreOfferedOnceAllDaemonsHaveThem(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(lacksTopics), nil)
		waitForVersions(t, s)
		offered := func() (keys []int16, feature bool) {
			resp := dialRaw(t, s.port(0)).ask(1, newAPIVersions(3)).(*kmsg.ApiVersionsResponse)
			for _, k := range resp.ApiKeys {
				if k.ApiKey == 88 || k.ApiKey == 89 || k.ApiKey == 93 {
					keys = append(keys, k.ApiKey)
				}
			}
			for _, f := range resp.FinalizedFeatures {
				feature = feature || f.Name == "streams.version" && f.MaxVersionLevel == 1
			}
			return keys, feature
		}
		keys, feature := offered()
		require.Empty(t, keys)
		require.False(t, feature)
		early := dialRaw(t, s.port(0))
		early.send(1, &kmsg.StreamsGroupHeartbeatRequest{})
		early.closed()

		s.streamsGroups.Store(true)
		keys, feature = offered()
		require.Equal(t, []int16{88, 89, 93}, keys)
		require.True(t, feature)
		member := dialRaw(t, s.port(0))
		member.streamsStatus()
		s.streamsGroups.Store(false)
		member.streamsStatus()
	})
}
