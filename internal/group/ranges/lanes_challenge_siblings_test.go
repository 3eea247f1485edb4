package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// The topics t and u are co-partitioned, and the application has paused u: it asks for the offset, but never fetches.
func TestAPausedPartitionHoldsUpNoSiblingInItsChallenge(t *testing.T) {
	for _, mode := range []lane.Mode{lane.On, lane.NoMerge} {
		t.Run(mode.String(), func(t *testing.T) {
			w := newLookWorld(t, application{})
			w.topics, w.rate = []string{"t", "u"}, 10
			w.topic("u", 2, 1)
			w.logOf("u", 0)[1] = 1000
			w.do(&event.Commit{
				Req: w.Request("commit"), Version: 8, Group: w.group, Generation: -1, Retention: -1,
				Topics: []image.OffsetTopic{{Name: "u", Partitions: []image.OffsetPartition{{Offset: 500, LeaderEpoch: -1}}}},
			})
			w.inspect = func(in *event.Inspection) {
				w.answerInspection(in)
				for i := range in.Holdings {
					if h := &in.Holdings[i]; h.Topic == "u" {
						h.Fetched, h.FirstKnown, h.Own = false, false, false
					}
				}
			}
			w.setMode(mode)
			w.grow(1, w.app)
			w.rate = 5
			w.start(1, w.app)
			for range 250 {
				for _, c := range w.consumers {
					w.do(event.Fetch{
						Req: w.Request("fetch"), ClientID: &c.client.ID, ClientHost: c.client.Host,
						Groups: []event.FetchGroup{{Group: w.group, Topics: []image.PartitionSet{{Topic: "u", Partitions: []int32{0}}}}},
					})
				}
				w.run(laneStep)
				require.Less(t, w.oldestUnprocessed(), 15*time.Second, w.picture())
			}
			require.True(t, w.isSplit(), w.picture())
			require.Zero(t, w.finish())
		})
	}
}
