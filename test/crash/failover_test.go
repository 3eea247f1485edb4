package crash

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franz-go takes only the id from a lookup, and here nothing else makes it refresh the address that it knows for the id.
func TestFranzGoFindsItsCoordinatorsAfterAKill(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	victim, err := c.Advertised(ctx, 0)
	require.NoError(t, err)
	client := func(opts ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(opts,
			kgo.SeedBrokers(c.Others(victim)[0].Bootstrap), kgo.MetadataMinAge(time.Hour), kgo.MetadataMaxAge(time.Hour),
			kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	producer, admin := client(kgo.TransactionalID("payments")), kadm.NewClient(client())
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 1, -1)
	require.NoError(t, admin.CommitAllOffsets(ctx, "billing", offsets))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())

	victim.Kill()

	require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
	require.NoError(t, admin.CommitAllOffsets(ctx, "billing", offsets))
	groups, err := admin.ListGroups(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"billing"}, groups.Groups())
}
