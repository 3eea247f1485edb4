package gateway_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestSubscriptionsNameRealPartitionsOfADividedResponseTopic(t *testing.T) {
	const registrations, responses, tasks = "app-j-subscription-registration-topic", "app-j-subscription-response-topic", 8
	subscription := func(task byte) []byte {
		return binary.BigEndian.AppendUint32(fmt.Appendf(nil, "\x81\x02%2000s", "a key that is compressed"), uint32(task))
	}
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		producer := s.direct()
		_, err := kadm.NewClient(producer).CreateTopics(t.Context(), 2, 1, nil, registrations, responses)
		require.NoError(t, err)
		for task := range byte(tasks) {
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: registrations, Key: []byte{task}, Value: subscription(task)}).FirstErr())
		}
		for _, tt := range []struct {
			client     string
			divided    []string
			partitions byte
		}{
			{"app" + streamsConsumer, []string{registrations, responses}, 2},
			{"app" + streamsConsumer, []string{responses}, 2},
			{"app" + streamsConsumer, []string{registrations}, tasks}, // the cache has kept the originals
			{"tool", []string{registrations, responses}, tasks},
		} {
			apps.set(s.app("app", 4, tt.divided...))
			records := s.consume(tasks, kgo.ConsumeTopics(registrations), kgo.ClientID(tt.client))
			require.Len(t, records, tasks)
			for _, r := range records {
				require.Equal(t, subscription(r.Key[0]%tt.partitions), r.Value, "%v", tt)
			}
		}

		outdated := s.app("app", 4, responses)
		outdated.Inputs[0].ID[0]++
		apps.set(outdated)
		require.ErrorIs(t, s.task("app", 1).refusal(registrations, 0), kerr.NotLeaderForPartition, "the response topic was recreated")
	})
}

func TestAClassicLeaderRecreatesTheTopicOfAJoinWithItsRealPartitions(t *testing.T) {
	const responses, other = "app-j-subscription-response-topic", "app-x-repartition"
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		kafka := kadm.NewClient(s.direct())
		_, err := kafka.CreateTopics(t.Context(), 2, 1, nil, responses, other)
		require.NoError(t, err)
		app := s.app("app", 4, responses, other)
		app.Inputs[0].Repartition, app.Inputs[1].Repartition = true, true
		apps.set(app)
		_, err = kafka.DeleteTopics(t.Context(), responses, other)
		require.NoError(t, err)

		_, err = kadm.NewClient(s.client(kgo.ClientID("app"+streamsAdmin))).CreateTopics(t.Context(), 8, 1, nil, responses, other)
		require.NoError(t, err)
		topics, err := kafka.ListTopics(t.Context(), responses, other)
		require.NoError(t, err)
		require.Len(t, topics[responses].Partitions, 2)
		require.Len(t, topics[other].Partitions, 8)
	})
}
