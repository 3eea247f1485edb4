package gateway_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// readsBlanks reports whether a Metadata request for "orders", or for all topics, is shown more than its one partition.
func (c *rawClient) readsBlanks(clientID string, all, autoCreate bool) bool {
	req := newMetadata("orders")
	req.Version, req.AllowAutoTopicCreation = 6, autoCreate
	if all {
		req.Topics = nil
	}
	for _, topic := range c.requestAs(clientID, req).(*kmsg.MetadataResponse).Topics {
		if *topic.Topic == "orders" {
			return len(topic.Partitions) > 1
		}
	}
	return false
}

func TestADeadLetterTopicIsShownToAllThatMayProduce(t *testing.T) {
	for name, tc := range map[string]struct {
		software, id         string
		scoped               lane.Client
		all, noCreate, shown bool
	}{
		"Java's producer":           {software: java, shown: true},
		"Java's admin client":       {software: java, noCreate: true},
		"librdkafka's producer":     {software: "librdkafka", shown: true},
		"librdkafka's consumer":     {software: "librdkafka", noCreate: true},
		"kcat -L":                   {software: "librdkafka", all: true},
		"franz-go":                  {software: "kgo", noCreate: true, shown: true},
		"franz-go's list of topics": {software: "kgo", all: true},
		"the daemon's commands":     {software: "kgo", id: "coordinatord-cli-1"},
		"kafkajs":                   {id: "kafkajs", shown: true},
		"kafka-python's producer":   {id: "kafka-python-producer-1", all: true, shown: true},
		"kafka-python's consumer":   {id: "kafka-python-2.3.3"},
		"aiokafka's consumer":       {software: "aiokafka", id: "aiokafka-0.15.0"},
		"sarama":                    {software: "sarama", all: true, shown: true},
		"sarama on another host":    {software: "sarama", all: true, scoped: lane.AnyProducersAt("/elsewhere")},
		"with the members' id":      {software: "sarama", all: true, scoped: lane.ProducersNamed("shop"), shown: true},
		"franz-go with that id":     {software: "kgo", scoped: lane.ProducersNamed("shop")},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, id := newScopeStand(t, 1, 1), cmp.Or(tc.id, "shop")
				s.showOnly(cmp.Or(tc.scoped, lane.AnyProducersAt("")), 0)
				c := s.dialAs(s.port(0), tc.software)
				require.Equal(t, tc.shown, c.readsBlanks(id, tc.all, !tc.noCreate))
				if tc.shown {
					c.requestAs(id, s.request(9, -1, entry(106, batchOf(-1, 0, id))))
					require.Contains(t, s.stored(0), id)
				}
				require.Empty(t, s.srv.StaleProducers(s.table.ID, nil))
			})
		})
	}
}

// newStaleProducer returns a client "shop" that has read the metadata of "orders" a minute before that became a dead-letter topic.
func newStaleProducer(t *testing.T, software string, all bool) (*scopeStand, *rawClient) {
	s := newScopeStand(t, 1, 1)
	s.tables.Store(nil)
	c := s.dialAs(s.port(0), software)
	require.False(t, c.readsBlanks("shop", all, true))
	bubble.Advance(time.Minute)
	s.showOnly(lane.AnyProducersAt(""), 0)
	return s, c
}

func TestACopyOfMetadataIsStaleUntilItExpires(t *testing.T) {
	for software, left := range map[string]time.Duration{"kgo": 4 * time.Minute, "sarama": 9 * time.Minute, "unknown": 4 * time.Minute} {
		inBubble(t, func(t *testing.T) {
			s, _ := newStaleProducer(t, software, software == "sarama")
			require.True(t, s.dialAs(s.port(0), software).readsBlanks("shop", false, true), "another producer with that id")
			stale := s.srv.StaleProducers(s.table.ID, nil)
			require.Len(t, stale, 1)
			require.Equal(t, "shop", stale[0].ID)
			require.InDelta(t, left, stale[0].For, float64(time.Second))
			require.False(t, stale[0].Reconnects)
			bubble.Advance(left)
			require.Empty(t, s.srv.StaleProducers(s.table.ID, nil))
		})
	}
}

func TestJavaHasNoStaleCopy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newStaleProducer(t, java, false)
		require.Empty(t, s.srv.StaleProducers(s.table.ID, nil))
	})
}

func TestACopyEndsWithAProducerThatKeepsItsConnection(t *testing.T) {
	for software, ends := range map[string]bool{"sarama": true, "kgo": false} {
		inBubble(t, func(t *testing.T) {
			s, c := newStaleProducer(t, software, false)
			require.NoError(t, c.nc.Close())
			bubble.Advance(time.Second)
			require.Equal(t, ends, len(s.srv.StaleProducers(s.table.ID, nil)) == 0, software)
		})
	}
}

func TestAProducerThatRefreshesAtACloseLosesItsConnections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, producer := newStaleProducer(t, "librdkafka", false)
		consumer, other := s.dialAs(s.port(0), "librdkafka"), s.dialAs(s.port(0), "librdkafka")
		consumer.readsBlanks("shop", false, false)
		other.readsBlanks("other", false, true)
		stale := s.srv.StaleProducers(s.table.ID, nil)
		require.Len(t, stale, 1)
		require.True(t, stale[0].Reconnects)

		stale = s.srv.StaleProducers(s.table.ID, []lane.Client{stale[0].Client})
		require.Len(t, stale, 1)
		require.False(t, stale[0].Reconnects)
		bubble.Advance(10 * time.Second)
		require.Empty(t, s.srv.StaleProducers(s.table.ID, nil))
		producer.closed()
		require.False(t, consumer.readsBlanks("shop", false, false))
		require.True(t, other.readsBlanks("other", false, true))
	})
}
