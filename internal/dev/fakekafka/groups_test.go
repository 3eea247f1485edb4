package fakekafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestADeletedGroupStaysDeletedAfterAKill(t *testing.T) {
	dir := t.TempDir()
	addr, kill := startProcess(t, dir)
	admin := kadm.NewClient(testClient(t, addr))
	_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t")
	require.NoError(t, err)
	require.NoError(t, testClient(t, addr).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	var member *kgo.Client
	for _, group := range []string{"deleted", "running"} {
		member = testClient(t, addr, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"))
		require.NoError(t, member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
		if group != "running" {
			member.Close()
		}
	}
	deleted, err := admin.DeleteGroups(t.Context(), "deleted", "running")
	require.NoError(t, err)
	require.NoError(t, deleted["deleted"].Err)
	require.ErrorIs(t, deleted["running"].Err, kerr.NonEmptyGroup)

	member.Close()
	kill()
	addr, _ = startProcess(t, dir)
	listed, err := kadm.NewClient(testClient(t, addr)).ListGroups(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"running"}, listed.Groups(), "the refused deletion has left its offset")
}
