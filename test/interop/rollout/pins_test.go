package rollout

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/pins"
	"github.com/coordinatord/coordinatord/internal/position"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// afterResponse runs before a client sees a response.
type afterResponse func(kmsg.Key)

func (f afterResponse) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	f(kmsg.Key(key))
}

// firstCommitMeetsEndOfPin places the first commit of a group after each step by which its pin is ended.
func firstCommitMeetsEndOfPin(g *quietGroup) {
	ctx, admin := g.T.Context(), g.Admin()
	for i, step := range []struct {
		key kmsg.Key
		nth int32
	}{{kmsg.OffsetFetch, 1}, {kmsg.TxnOffsetCommit, 1}, {kmsg.OffsetFetch, 2}, {kmsg.EndTxn, 1}} {
		group := g.name + strconv.Itoa(i)
		commit := func(at int64, metadata string) error {
			return admin.CommitAllOffsets(ctx, group, kadm.Offsets{g.Topic: {1: {Topic: g.Topic, Partition: 1, At: at, LeaderEpoch: -1, Metadata: metadata}}})
		}
		var seen atomic.Int32
		client, err := kgo.NewClient(kgo.SeedBrokers(g.Kafka.Bootstrap()), kgo.WithHooks(afterResponse(func(key kmsg.Key) {
			if key == step.key && seen.Add(1) == step.nth {
				assert.NoError(g.T, commit(oldRecords, ""))
			}
		})))
		require.NoError(g.T, err)
		g.T.Cleanup(client.Close)
		g.Await("the attempt is complete", func(c *assert.CollectT) {
			seen.Store(0)
			require.NoError(c, commit(3, position.Metadata(3)))
			if err := pins.End(ctx, client, group); err != nil {
				require.ErrorIs(c, err, pins.ErrCommitted)
			}
		})
		var offsets kadm.OffsetResponses
		g.Await("no transaction is open", func(c *assert.CollectT) {
			offsets, err = admin.FetchOffsets(kadm.RequireStable(ctx), group)
			require.NoError(c, err)
			require.NoError(c, offsets.Error())
		})
		require.EqualValues(g.T, oldRecords, offsets[g.Topic][1].At, "a commit after %s %d", step.key.Name(), step.nth)
	}
}
