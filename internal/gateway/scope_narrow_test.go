package gateway_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

const java = "apache-kafka-java"

func (*scopeStand) MayHoldLanes(group, _ string) bool { return group == "billing" }

func (s *scopeStand) showOnly(c lane.Client, reach lane.Reach) {
	s.table = s.table.Successor()
	s.table.Scope = []lane.ScopedClient{{Client: c, Count: 128, Reach: reach}}
	s.tables.Store(lane.NewTables([]*lane.Table{s.table}))
}

func (s *scopeStand) dialAs(addr, software string) *rawClient {
	c := dialRaw(s.t, addr)
	if software != "" {
		c.ask(1, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
	}
	return c
}

func (c *rawClient) seesLanes(clientID string, autoCreate bool) bool {
	req := newMetadata("orders")
	req.Version, req.AllowAutoTopicCreation = 6, autoCreate
	return len(c.requestAs(clientID, req).(*kmsg.MetadataResponse).Topics[0].Partitions) > 1
}

func TestANarrowScopeShowsLanesToConsumersOnly(t *testing.T) {
	lookup := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "billing"}
	for name, tc := range map[string]struct {
		software, id               string
		reach                      lane.Reach
		before                     kmsg.Request
		silence                    time.Duration
		bootstrap, noCreate, shown bool
	}{
		"librdkafka's consumer":     {software: "librdkafka", noCreate: true, bootstrap: true, shown: true},
		"librdkafka's producer":     {software: "librdkafka"},
		"a renamed librdkafka":      {software: "other", id: "rdkafka"},
		"a consumer that creates":   {software: "librdkafka", before: lookup, shown: true},
		"and beside a producer":     {software: "librdkafka", before: newHeartbeat(), reach: lane.HasProducer, shown: true},
		"a lookup for a commit":     {software: "librdkafka", before: lookup, reach: lane.HasProducer},
		"franz-go's first request":  {software: "kgo", noCreate: true},
		"franz-go's consumer":       {software: "kgo", before: lookup, bootstrap: true, shown: true},
		"another group":             {software: "kgo", before: &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"audit"}}},
		"a transaction":             {software: "kgo", before: &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "billing", CoordinatorType: 1}},
		"a member that missed":      {software: "kgo", reach: lane.Missed, shown: true},
		"a new producer meanwhile":  {software: "kgo", reach: lane.Missed, bootstrap: true},
		"an old producer meanwhile": {software: "kgo", reach: lane.Missed | lane.HasProducer},
		"sarama":                    {id: "sarama"},
		"sarama before a join":      {software: "sarama", reach: lane.Rejoining | lane.HasProducer, shown: true},
		"kafkajs":                   {id: "kafkajs"},
		"kafkajs with an id":        {bootstrap: true},
		"without a producer":        {shown: true},
		"with a producer":           {reach: lane.HasProducer},
		"producing another topic":   {before: newProduce(7, 1, "other")},
		"beside its fetches":        {reach: lane.HasProducer, silence: time.Minute, shown: true},
		"Java":                      {software: java, bootstrap: true, shown: true},
		"an unknown library":        {software: "other", bootstrap: true, shown: true},
	} {
		inBubble(t, func(t *testing.T) {
			s := newScopeStand(t, 1, 1)
			addr := s.port(0)
			if tc.bootstrap {
				addr = s.srv.Addr().String()
			}
			if tc.id == "" {
				tc.id = "shop"
			}
			c := s.dialAs(addr, tc.software)
			if tc.before != nil {
				c.requestAs(tc.id, tc.before)
			}
			time.Sleep(tc.silence)
			s.showOnly(lane.Client{ID: tc.id}, lane.Narrow|tc.reach)
			assert.Equal(t, tc.shown, c.seesLanes(tc.id, !tc.noCreate), name)
			assert.Equal(t, tc.shown, s.srv.Activity(lane.Client{ID: tc.id}, "orders", s.table.ID).Signs.Has(lane.Shown), name)
			s.showOnly(lane.Client{ID: tc.id}, 0)
			assert.True(t, c.seesLanes(tc.id, !tc.noCreate), name)
		})
	}
}

func TestOnlyAProducerThatSeesLanesHoldsTheCount(t *testing.T) {
	for _, tc := range []struct {
		software string
		number   int32
		sees     bool
	}{{"kgo", 0, false}, {"kgo", 100, true}, {java, 0, true}} {
		inBubble(t, func(t *testing.T) {
			s, client := newScopeStand(t, 1, 1), lane.Client{ID: scopedID}
			s.showOnly(client, lane.Narrow)
			holds := func() bool { return s.srv.ProducesInScope(client, "orders", s.table.ID, true) }
			c := s.dialAs(s.port(0), tc.software)
			require.Zero(t, c.produceTo(s.request(9, -1, entry(tc.number, batchOf(-1, 0, "v"))))[tc.number].ErrorCode)
			require.Equal(t, tc.sees, s.dialAs(s.port(0), tc.software).seesLanes(scopedID, true), "on its other connections")
			c.nc.Close()
			synctest.Wait()
			require.Equal(t, tc.sees, holds(), "it may reconnect")
			time.Sleep(6 * time.Second)
			require.False(t, holds(), "it has gone")
		})
	}
}

func TestBlanksOfADeadLetterTopicAreForProducers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 1)
		s.showOnly(lane.ProducersAt(""), 0)
		c := s.dialAs(s.port(0), java)
		for _, id := range []string{"producer-1", "producer-tx-0", "order-consumer-producer-1", "consumer-service-producer-1", "shop-1"} {
			require.True(t, c.seesLanes(id, true), id)
			c.requestAs(id, s.request(9, -1, entry(106, batchOf(-1, 0, id))))
			require.Contains(t, s.stored(0), id)
		}
		require.False(t, c.seesLanes("consumer-billing-2", true))
		require.False(t, c.seesLanes("adminclient-1", false))
		require.Len(t, c.describedPartitions("shop-1", 1000, "orders")["orders"], 1)
		require.False(t, s.dialAs(s.port(0), "librdkafka").seesLanes("rdkafka", true))
		require.Zero(t, s.warnings.Len())
	})
}

func TestADecoyTellsAMemberFromAProducer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 1)
		s.showOnly(lane.Client{ID: "shop"}, lane.Narrow|lane.HasProducer)
		counts := func(topics ...string) (counts []int) {
			req := newMetadata(topics...)
			req.Version = 6
			for _, topic := range s.dialAs(s.port(0), "kgo").requestAs("shop", req).(*kmsg.MetadataResponse).Topics {
				require.Zero(t, topic.ErrorCode)
				counts = append(counts, len(topic.Partitions))
			}
			return counts
		}
		require.Equal(t, []int{128, 0}, counts("orders", "(member of) billing"))
		require.Equal(t, []int{1, 0}, counts("orders", "(member of) audit"))
		require.Equal(t, []int{0}, counts("(member of) billing"), "not a request for all topics")
	})
}

func TestALeaderWithADecoySeesOneCountOnAllConnections(t *testing.T) {
	for group, want := range map[string]int{"billing": 128, "returned": 1} {
		for _, reach := range []lane.Reach{0, lane.Missed} {
			inBubble(t, func(t *testing.T) {
				s := newScopeStand(t, 1, 1)
				s.showOnly(lane.Client{ID: scopedID}, lane.Narrow|reach)
				listed := s.dialAs(s.port(0), "kgo")
				listed.requestAs(scopedID, &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
					{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 100, Timestamp: -1}}},
				}})
				req := newMetadata("orders", "(member of) "+group)
				req.Version = 6
				for name, c := range map[string]*rawClient{
					"bootstrap": s.dialAs(s.srv.Addr().String(), "kgo"), "new": s.dialAs(s.port(0), "kgo"), "has listed a lane": listed,
				} {
					count := len(c.requestAs(scopedID, req).(*kmsg.MetadataResponse).Topics[0].Partitions)
					assert.Equal(t, want, count, "%s, reach %d: %s", group, reach, name)
				}
			})
		}
	}
}
