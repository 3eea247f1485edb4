package e2e

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

func TestAGroupThatHasMovedBackStaysDeletedOnKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-interval", "20ms")
	kafka.commit("g", "t", 3)
	daemon.commit("g", "t", 5)
	kafka.await("g", 5)
	// A later round shows that the write is recorded. A new leader rightly repeats one whose outcome it does not know.
	daemon.commit("later", "t", 1)
	kafka.await("later", 1)
	kafka.remove("g")
	d.Kill()
	d.launch().serving() // a new leader compares all groups
	kafka.commit("other", "t", 0)
	for _, offset := range []int64{1, 2} { // two rounds
		daemon.commit("other", "t", offset)
		kafka.await("other", offset)
	}
	require.EqualValues(t, -1, kafka.offset("g"))
	daemon.commit("g", "t", 6)
	kafka.await("g", 6)
}

func TestConsumersThatAssignPartitionsMoveBackOneAtATime(t *testing.T) {
	t.Parallel()
	_, _, kafka, daemon := bothSides(t, "--mirror-interval", "20ms")
	_, err := kafka.CreateTopic(testContext(t), 1, 1, nil, "u")
	require.NoError(t, err)
	kafka.commit("g", "t", 0)
	for offset := range int64(10) { // more than the commits that cause a look
		kafka.commit("g", "u", offset)
		daemon.commit("g", "t", offset)
		kafka.await("g", offset)
	}
	fetched, err := kafka.FetchOffsets(testContext(t), "g")
	require.NoError(t, err)
	require.EqualValues(t, 9, fetched["u"][0].At)
}

func TestATakeoverDropsTheOffsetsThatKafkaHasDeleted(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.commit("g", "t", 3)
	daemon.commit("g", "t", 5)
	kafka.await("g", 5)
	kafka.remove("g")
	replaying, _ := kafka.join("g")
	require.Equal(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "").ErrorCode)
	replaying.Close()
	lab.Await(t, func(a *lab.Attempt) { require.Equal(a, httpapi.HomeDaemon, d.group("g").Home) })
	require.Zero(t, begins(d, "g"))
}

// On Kafka its members would begin where auto.offset.reset says, or at an old offset.
func TestAMemberOnKafkaDoesNotCostAGroupItsOffsets(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--adopt-offsets=false")
	kafka.commit("stale", "t", 2)
	daemon.commit("stale", "t", 5)
	daemon.commit("missing", "t", 5)
	require.Zero(t, d.terminate())
	d = start(t, append(d.Args[:len(d.Args)-1], "--mirror-offsets=false")...) // or Kafka would get the offsets
	for _, group := range []string{"stale", "missing"} {
		stray, _ := kafka.join(group)
		require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), group, "").ErrorCode, group)
		stray.Close()
		require.EqualValues(t, 5, begins(d, group), group)
	}
}

func TestDeletingTheCopyOfAGroupThatHasMovedBackLeavesKafkasGroup(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-offsets", "--mirror-interval", "20ms")
	members := map[string]*kgo.Client{}
	for _, group := range []string{"running", "stopped", "taken-over"} {
		daemon.commit(group, "t", 5)
		kafka.await(group, 5)
		member, record := kafka.join(group)
		require.Equal(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), group, "").ErrorCode, "its home is Kafka")
		require.NoError(t, member.CommitRecords(testContext(t), record))
		members[group] = member
	}
	_, err := daemon.DeleteGroup(testContext(t), "running")
	require.NoError(t, err)
	for _, member := range members {
		member.Close()
	}
	daemon.remove("stopped")
	d.awaitDescribed("taken-over", `"phase": ?"unguarded"`)
	for round := range int64(3) { // a client may repeat a deletion
		for group := range members {
			daemon.remove(group)
		}
		daemon.commit("other", "t", round)
		kafka.await("other", round)
	}
	require.EqualValues(t, -1, storeOf(d).offset("taken-over"))
	for group := range members {
		assert.EqualValues(t, 6, kafka.offset(group), group)
	}
}
