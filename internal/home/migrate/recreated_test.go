package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// A rewind would have the group process the new topic's records again.
func TestARecreatedTopicIsNoRestore(t *testing.T) {
	for name, records := range map[string]int{"a shorter log": 3, "a longer log": 30, "a new leader": 30} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l, ctx := newLeader(t, 1), t.Context()
				l.produce(10, 0)
				l.store(at("t", 10), "g")
				l.Flush(ctx)
				bubble.Advance(10 * time.Second)

				admin := kadm.NewClient(l.cfg.Directory.Client())
				require.NoError(t, l.client().deleteGroup(ctx, "g"))
				_, err := admin.DeleteTopic(ctx, "t")
				require.NoError(t, err)
				_, err = admin.CreateTopic(ctx, 1, 1, nil, "t")
				require.NoError(t, err)
				l.cfg.Directory.Client().PurgeTopicsFromClient("t")
				require.NoError(t, l.cfg.Directory.RefreshTopics(ctx, []string{"t"}, nil))
				bubble.Advance(0)
				l.topic.ID, _ = l.topicID("t")
				if name == "a new leader" { // which has never mirrored the topic
					l.topics.firstIDs.Clear()
				}
				l.produce(records, 0)
				l.store(at("t", int64(records)), "g")

				require.NoError(t, l.Sync(ctx, "g"))
				require.EqualValues(t, records, l.stored("g").in("t")(0))
				require.EqualValues(t, records, l.onKafka("g").in("t")(0))
			})
		})
	}
}
