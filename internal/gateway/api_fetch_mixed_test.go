package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// sarama keeps only the last entry of a topic.
func TestLanesAndWholePartitionsOfATopicShareOneEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 2)
		s.writeMany("orders", 0, 1, "k")
		s.writeMany("orders", 1, 1, lanes.key(100))
		f := s.fetcher()
		resp := f.do(f.request(at{"orders", 0, 0}, at{"orders", 100, 0}, at{"other", 0, 0}))
		numbers := make(map[string][]int32)
		for _, topic := range resp.Topics {
			require.NotContains(t, numbers, topic.Topic)
			for _, p := range topic.Partitions {
				numbers[topic.Topic] = append(numbers[topic.Topic], p.Partition)
			}
		}
		require.Equal(t, map[string][]int32{"orders": {0, 100}, "other": {0}}, numbers)
	})
}
