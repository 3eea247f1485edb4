package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/transit"
)

func TestTheReadersOfKafkasGroupsAreNoted(t *testing.T) {
	h, notes := new(homes), new(readers.Registry)
	h.Store("commits", transit.Route{Kafka: true})
	h.Store("begins", transit.Route{Kafka: true})
	s := newStand(t, 1, refusing(kerr.InvalidGroupID), func(cfg *gateway.Config) { cfg.Homes, cfg.Readers = h, notes }, kfake.SeedTopics(1, "t"))
	waitForVersions(t, s)
	client, id := s.client(), s.cluster.TopicInfo("t").TopicID
	commitOffset(t, client, "commits", 0)
	_, err := client.Request(t.Context(), &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "begins", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: id, Partitions: []int32{0}}}},
	}})
	require.NoError(t, err)
	q := readers.TraceQuery{Client: readers.ClientOf("kgo", "/127.0.0.1"), Group: readers.GroupKey("g"), Topic: "t", ID: id}
	users := notes.Reply(&readers.Inquiry{Traces: []readers.TraceQuery{q}}, time.Now()).Traces[0].Users
	require.Len(t, users, 2)
	require.True(t, users[0].OnKafka && users[1].OnKafka)
}
