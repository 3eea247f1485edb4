package guardmember

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// The broker that answers Metadata may learn of a new topic later than the coordinator. The group assigns only what is held.
func TestANewTopicIsHeldAlthoughMetadataLags(t *testing.T) {
	for _, lag := range []time.Duration{0, 1500 * time.Millisecond} {
		bubble.Run(t, func(t *testing.T) {
			k, ctx := newBrakedKafka(t), t.Context()
			pool := k.newPool(t)
			require.NoError(t, pool.Join(ctx, "g", Spec{Consumer: true, Topics: []string{"t", "u"}}, nil))
			bubble.Advance(3 * time.Second)
			var stale atomic.Bool
			require.NoError(t, pool.cfg.Directory.RefreshTopics(ctx, []string{"t"}, nil))
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("t")}, {Topic: new("u")}}
			old, err := req.RequestWith(ctx, pool.cfg.Directory.Client())
			require.NoError(t, err)
			k.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
				k.KeepControl()
				if !stale.Load() || len(r.(*kmsg.MetadataRequest).Topics) != 2 {
					return nil, nil, false
				}
				c := *old
				c.Version = r.GetVersion()
				return &c, nil, true
			})
			stale.Store(lag > 0)
			create := kmsg.NewPtrCreateTopicsRequest()
			create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "u", NumPartitions: 2, ReplicationFactor: 1}}
			_, err = create.RequestWith(ctx, pool.cfg.Directory.Client())
			require.NoError(t, err)
			bubble.Advance(lag)
			stale.Store(false)
			bubble.Advance(10 * time.Minute)
			held := map[string][]int32{}
			for _, topic := range pool.Holdings("g").Topics {
				held[topic.Topic] = topic.Partitions
			}
			require.Equal(t, []int32{0, 1}, held["u"], "lag %v", lag)
		})
	}
}
