package streamsproto

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/wire"
)

// A join whose topology passes the checks can be resolved, and both tagged fields carry it unchanged.
func FuzzJoin(f *testing.F) {
	joined := &topology.Topology{Epoch: 3, Subtopologies: []topology.Subtopology{
		{ID: "0", Sources: []string{"orders"}, RepartitionSinks: []string{"by-customer"}},
		{
			ID: "1", Sources: []string{"names"}, RepartitionSources: []topology.InternalTopic{{Name: "by-customer", ReplicationFactor: 3}},
			Changelogs:   []topology.InternalTopic{{Name: "counts", Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact"}}}},
			Copartitions: []topology.Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}},
		},
	}}
	require.Nil(f, joined.CheckStructure())
	f.Add((&kmsg.StreamsGroupHeartbeatRequest{Topology: Request(joined)}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		req, err := wire.Decode(kmsg.StreamsGroupHeartbeat.Int16(), 0, body)
		if err != nil {
			return
		}
		top := Topology(req.(*kmsg.StreamsGroupHeartbeatRequest).Topology)
		if top == nil || top.CheckNames() != nil || top.CheckRegex() != nil || top.CheckChangelogs() != nil || top.CheckStructure() != nil {
			return
		}
		var described kmsg.StreamsGroupDescribeResponseGroup
		PutStored(&described, top)
		stored := Stored(&described)
		require.NotNil(t, stored)
		require.True(t, top.Equal(stored))

		plan, refused := top.Resolve(func(name string) topology.Topic {
			if name == "orders" || name == "names" {
				return topology.Topic{Partitions: 4}
			}
			return topology.Topic{}
		})
		if refused != nil {
			return
		}
		var resp kmsg.StreamsGroupHeartbeatResponse
		PutMissing(&resp, plan.Create)
		missing := TakeMissing(&resp)
		require.Zero(t, resp.UnknownTags.Len(), "the client must not see the note")
		require.Len(t, missing, len(plan.Create))
		for i, topic := range plan.Create {
			require.Equal(t, topic.Name, missing[i].Topic)
			require.Positive(t, missing[i].NumPartitions)
			require.Len(t, missing[i].Configs, len(topic.Configs))
		}
	})
}

func TestShortenCutsBetweenCharacters(t *testing.T) {
	short := Shorten(strings.Repeat("€", maxText))
	require.True(t, utf8.ValidString(short))
	require.LessOrEqual(t, len(short), maxText+len("..."))
}
