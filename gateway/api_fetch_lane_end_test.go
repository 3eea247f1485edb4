package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway"
)

func TestClientsWithoutANameReachTheEndOfALane(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 20, lanes.key(100))
		s.writeMany("orders", 0, 10, lanes.key(101))
		for _, library := range []struct {
			name               string
			apiVersions, fetch int16
			end                int64
		}{{"aiokafka", 0, 11, 30}, {"kafka-go", 0, 10, 20}, {"kafkajs", 2, 11, 20}} {
			f := s.fetcher()
			f.ask(1, newAPIVersions(library.apiVersions))
			fetch := func(offset int64) (position, high int64) {
				req := newFetch(library.fetch, "orders")
				req.MinBytes, req.MaxWaitMillis = 1, 10_000
				req.Topics[0].Partitions[0].Partition, req.Topics[0].Partitions[0].FetchOffset = 100, offset
				p := f.ask(2, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				_, position = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, &p, kgo.DefaultDecompressor(), nil)
				return position, p.HighWatermark
			}
			position, high := fetch(0)
			assert.Equal(t, []int64{16, 30}, []int64{position, high}, "%s: the lane has more records", library.name)
			position, high = fetch(position)
			assert.Equal(t, []int64{library.end, library.end}, []int64{position, high}, library.name)
		}
	})
}

func TestPacingCanBeSwitchedOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		lanes := new(fetchedLanes)
		unpaced := func(c *gateway.Config) {
			lanes.install(c)
			c.UnpacedLanes = true
		}
		s := newStand(t, 1, localFunc(echo), unpaced, kfake.SeedTopics(1, "orders"))
		lanes.cut(s, "orders", 0, 2)
		s.writeMany("orders", 0, 5000, lanes.key(100))
		require.Len(t, s.fetcher().offsetsAt(100, 0), 5000)
	})
}
