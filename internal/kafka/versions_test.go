package kafka

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// brokerVersions is an ApiVersions response of version 4 with keys, features and a tag.
func brokerVersions() *kmsg.ApiVersionsResponse {
	resp := &kmsg.ApiVersionsResponse{
		Version: 4, ThrottleMillis: 7, FinalizedFeaturesEpoch: 42,
		ApiKeys:           []kmsg.ApiVersionsResponseApiKey{{ApiKey: 0, MaxVersion: 13}, {ApiKey: 1, MinVersion: 4, MaxVersion: 18}},
		SupportedFeatures: []kmsg.ApiVersionsResponseSupportedFeature{{Name: "kraft.version", MaxVersion: 1}, {Name: "metadata.version", MinVersion: 7, MaxVersion: 33}},
		FinalizedFeatures: []kmsg.ApiVersionsResponseFinalizedFeature{
			{Name: "kraft.version", MinVersionLevel: 1, MaxVersionLevel: 1}, {Name: "metadata.version", MinVersionLevel: 33, MaxVersionLevel: 33},
		},
	}
	resp.UnknownTags.Set(99, []byte("from a later Kafka"))
	return resp
}

func TestAPIVersionsChange(t *testing.T) {
	var c versionCache
	require.True(t, c.put(1, brokerVersions()))
	same := brokerVersions()
	same.SupportedFeatures, same.FinalizedFeatures = c.get(1).SupportedFeatures, c.get(1).FinalizedFeatures
	same.ThrottleMillis++
	same.FinalizedFeaturesEpoch++
	require.False(t, c.put(1, same))
	require.Equal(t, same.FinalizedFeaturesEpoch, c.get(1).FinalizedFeaturesEpoch)
	same.FinalizedFeatures = same.FinalizedFeatures[1:]
	require.True(t, c.put(1, same))
	require.True(t, c.put(2, same))
}

// TestAPIVersionsAreAskedOnce looks at the cluster again and again: between the intervals only a new broker is asked.
func TestAPIVersionsAreAskedOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(2))
		var mu sync.Mutex
		requested := map[int32]int{}
		c.ControlKey(int16(kmsg.ApiVersions), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			mu.Lock()
			defer mu.Unlock()
			requested[c.CurrentNode()]++
			return nil, nil, false
		})
		count := func(id int32) int {
			mu.Lock()
			defer mu.Unlock()
			return requested[id]
		}
		d := newDirectory(t, c, nil)
		refreshUntil(t, d, func() bool { return len(d.versions.all(nil)) == 2 })
		before := [2]int{count(0), count(1)}
		_, _, err := c.AddNode(5, 0)
		require.NoError(t, err)
		refreshUntil(t, d, func() bool { return d.versions.get(5) != nil })
		require.Positive(t, count(5))
		for range 3 {
			d.RefreshSoon()
			bubble.Advance(refreshSpacing)
		}
		// Connections begin with the same question, so there may be one more for a connection, not one for each look.
		require.LessOrEqual(t, count(0)+count(1), before[0]+before[1]+2)
		require.LessOrEqual(t, count(5), 2)
	})
}
