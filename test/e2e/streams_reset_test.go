package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
)

func TestAScaledApplicationFollowsAResetAtKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-offsets=false")
	ctx, client := testContext(t), kafkaClient(t, d.Bootstrap)
	daemon.commit("g", "t", 5)
	changelog, err := kafka.CreateTopic(ctx, 2, 1, nil, "g-counts-changelog")
	require.NoError(t, err)
	topics, err := kafka.ListTopics(ctx, "t")
	require.NoError(t, err)
	scaler := scaleclient.Client{Daemon: client}
	change := &scale.Change{
		Name: "g", Target: 2, Inputs: []scale.Input{{Topic: "t", ID: topics["t"].ID, Partitions: int32(len(topics["t"].Partitions))}},
		Changelogs: []scale.Changelog{{Topic: changelog.Topic, ID: changelog.ID, Partitions: 1, Ends: []int64{0}}},
	}
	for _, phase := range []scale.Phase{scale.Draining, scale.Cut, scale.Copied, scale.Shown, scale.Open} {
		change.Phase = phase
		require.NoError(t, scaler.Change(ctx, change))
		status, err := scaler.Status(ctx, "g")
		require.NoError(t, err)
		change.Sequence = status.App.Sequence
	}
	commitAtKafka := func(metadata string) {
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: "t", At: 2, LeaderEpoch: -1, Metadata: metadata})
		require.NoError(t, kafka.CommitAllOffsets(ctx, "g", offsets))
	}
	tasksBeginAt := func(want int64, why string) {
		t.Helper()
		joinOnce(t, client, "g", "")
		offsets, err := scaler.Offsets(ctx, "g", "t")
		require.NoError(t, err)
		require.Len(t, offsets, 2)
		require.Equal(t, []int64{want, want}, []int64{offsets[0].Offset, offsets[1].Offset}, why)
	}

	commitAtKafka("")
	tasksBeginAt(5, "its state has counted these records")
	_, err = kafka.DeleteTopic(ctx, changelog.Topic)
	require.NoError(t, err)
	commitAtKafka("stream time")
	tasksBeginAt(5, "an instance on Kafka began at outdated offsets")
	for range 2 {
		commitAtKafka("")
		tasksBeginAt(2, "it was reset")
		daemon.commit("g", "t", 7)
		tasksBeginAt(7, "a reset counts once")
	}
}
