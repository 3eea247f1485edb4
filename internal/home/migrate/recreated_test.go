package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// recreate gives the topic a new id and an empty log. Kafka deletes the offsets of the group g with it.
func (l *leader) recreate() {
	l.t.Helper()
	ctx, admin := l.t.Context(), kadm.NewClient(l.cfg.Directory.Client())
	require.NoError(l.t, l.client().deleteGroup(ctx, "g"))
	_, err := admin.DeleteTopic(ctx, "t")
	require.NoError(l.t, err)
	_, err = admin.CreateTopic(ctx, l.topic.Partitions, 1, nil, "t")
	require.NoError(l.t, err)
	l.cfg.Directory.Client().PurgeTopicsFromClient("t")
	require.NoError(l.t, l.cfg.Directory.RefreshTopics(ctx, []string{"t"}, nil))
	bubble.Advance(0)
	l.topic.ID, _ = l.topicID("t")
}

// mirror commits offsets for the group g, writes them to Kafka, and lets some time pass.
func (l *leader) mirror(offsets Offsets) {
	l.t.Helper()
	l.store(offsets, "g")
	require.NoError(l.t, l.Sync(l.t.Context(), "g"))
	bubble.Advance(10 * time.Second)
}

// A rewind would have the group process the new topic's records again.
func TestARecreatedTopicIsNoRestore(t *testing.T) {
	for name, records := range map[string]int{"a shorter log": 3, "a longer log": 30, "a new leader": 30} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l := newLeader(t, 1)
				l.produce(10, 0)
				l.mirror(at("t", 10))
				l.recreate()
				if name == "a new leader" { // which has never mirrored the topic
					l.topics.byName.Clear()
				}
				l.produce(records, 0)
				l.mirror(at("t", int64(records)))
				require.EqualValues(t, records, l.stored("g").in("t")(0))
				require.EqualValues(t, records, l.onKafka("g").in("t")(0))
			})
		})
	}
}

func TestAPartitionThatIsCommittedLongAfterARecreationShowsNoRestore(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l := newLeader(t, 2)
		l.mirror(at("t", 10, 10))
		l.recreate()
		for _, offsets := range []Offsets{at("t", 1), at("t", 2), at("t", 3), at("t", 3, 4)} {
			l.mirror(offsets)
		}
		require.EqualValues(t, 4, l.stored("g").in("t")(1))
	})
}

// The copy has six records of the new topic, and no offset of the group.
func TestARestoreIsFoundAfterARecreation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l := newLeader(t, 1)
		l.mirror(at("t", 20))
		l.recreate()
		l.produce(6, 0)
		l.mirror(at("t", 8))
		l.mirror(at("t", 10))
		require.NoError(t, l.client().deleteGroup(t.Context(), "g"))
		l.produce(8, 0)
		require.NoError(t, l.Sync(t.Context(), "g"))
		require.EqualValues(t, 6, l.stored("g").in("t")(0))
	})
}
