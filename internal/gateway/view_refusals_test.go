package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestWhatOnlyTopicsHave: a view's partitions, records and settings cannot be changed; what is asked for real topics in the same request is
// done.
func TestWhatOnlyTopicsHave(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(2, "orders", "other"))
		s.show("orders.x4", "orders", 2, 4)
		admin := kadm.NewClient(s.client())
		both := []string{"orders.x4", "other"}

		grown, err := admin.UpdatePartitions(t.Context(), 9, both...)
		require.NoError(t, err)
		require.NoError(t, grown["other"].Err)
		require.ErrorIs(t, grown["orders.x4"].Err, kerr.InvalidPartitions)
		require.Equal(t, "orders.x4 is a view of orders and keeps its 8 partitions: create another view with a larger factor, or add partitions to the topic", grown["orders.x4"].ErrMessage)

		const refused = "orders.x4 is a view and has the settings of its topic: change those of orders"
		for name, alter := range map[string]func() (kadm.AlterConfigsResponses, error){
			"incremental": func() (kadm.AlterConfigsResponses, error) {
				return admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("1234")}}, both...)
			},
			"whole": func() (kadm.AlterConfigsResponses, error) {
				return admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("1234")}}, both...)
			},
		} {
			altered, err := alter()
			require.NoError(t, err, name)
			require.Len(t, altered, 2, name)
			for _, a := range altered {
				if a.Name == "other" {
					require.NoError(t, a.Err, name)
					continue
				}
				require.ErrorIs(t, a.Err, kerr.PolicyViolation, name)
				require.Equal(t, refused, a.ErrMessage, name)
			}
		}

		producer := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, topic := range []string{"orders", "other"} {
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
		}
		offsets := kadm.Offsets{}
		for _, topic := range both {
			offsets.AddOffset(topic, 0, 1, -1)
		}
		deleted, err := admin.DeleteRecords(t.Context(), offsets)
		require.NoError(t, err)
		require.ErrorIs(t, deleted["orders.x4"][0].Err, kerr.PolicyViolation)
		require.NoError(t, deleted["other"][0].Err)
		starts, err := admin.ListStartOffsets(t.Context(), "orders", "other")
		require.NoError(t, err)
		require.Zero(t, starts["orders"][0].Offset)
		require.Equal(t, int64(1), starts["other"][0].Offset)
	})
}
