package homes

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// Kafka has lost a group, as in a restore. An offset that the daemon deleted and then took back from its own write would lack its lanes,
// and so the evidence that the log was truncated.
func TestADeletionOnKafkaIsEitherFollowedOrOverwritten(t *testing.T) {
	for name, writeFirst := range map[string]bool{"the write is first": true, "the look is first": false} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) { raceForDeletedGroup(t, writeFirst) })
		})
	}
}

func raceForDeletedGroup(t *testing.T, writeFirst bool) {
	t.Helper()
	l, ctx, names := newBusyLeader(t), t.Context(), []string{"g"}
	r := &runner{Driver: l.Driver, group: "g"}
	producer, err := l.cfg.Directory.NewClusterClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr()) // a shorter log would make the group go back
	require.NoError(t, r.commit(ctx, l.offset(1).ByTopic()))
	require.NoError(t, l.mirror.Sync(ctx, "g"))
	before, err := l.loop.Linked(ctx, names)
	require.NoError(t, err)
	bubble.Advance(roundTrip / 100) // a new commit would have another time
	_, err = kadm.NewClient(r.client().Client).DeleteGroup(ctx, "g")
	require.NoError(t, err)

	write := func() { _ = l.mirror.Sync(ctx, "g") } // it fails if the look has overtaken it
	look := func() {
		_, err := l.mirror.Look(ctx, names, coordinator.ToJoin, nil)
		assert.NoError(t, err)
	}
	racers := []func(){look, write}
	if writeFirst {
		racers = []func(){write, look}
	}
	var running sync.WaitGroup
	l.log.hold(true)
	for _, racer := range racers {
		running.Go(racer)
		synctest.Wait()
	}
	l.log.hold(false)
	running.Wait()

	after, err := l.loop.Linked(ctx, names)
	require.NoError(t, err)
	onKafka := r.client().Read(ctx, "g")["g"]
	require.NoError(t, onKafka.Err)
	if writeFirst {
		require.Equal(t, before[0].LastCommit, after[0].LastCommit, "the daemon has kept its own commit")
		require.Len(t, onKafka.Offsets, 1)
	} else {
		require.Empty(t, after[0].Offsets)
		require.Empty(t, onKafka.Offsets)
	}
}
