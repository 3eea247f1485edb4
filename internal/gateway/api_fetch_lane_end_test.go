package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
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
			fetch(0) // two single records begin a connection
			fetch(0)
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

func TestASlowFirstRecordBringsFullResponsesUnlessTheLanesAreNarrow(t *testing.T) {
	for count, want := range map[int][]int{2: {1, 4999}, 64: {16, 8}} {
		inBubble(t, func(t *testing.T) {
			s, lanes := newHalvedStand(t, 1, 1)
			lanes.cut(s, "orders", 0, count)
			s.writeMany("orders", 0, 5000, lanes.key(100))
			f := s.fetcher()
			first := len(f.offsetsAt(100, 0))
			bubble.Advance(3 * time.Second)
			require.Equal(t, want, []int{first, len(f.offsetsAt(100, int64(first)))})
		})
	}
}

func TestASlowFirstRecordBesideAQuickConsumerIsASlowKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 100, lanes.key(100), lanes.key(101))
		f := s.fetcher()
		require.Equal(t, []int64{1}, f.offsetsAt(101, 0))
		s.fetcher().opened()
		bubble.Advance(3 * time.Second)
		require.Equal(t, []int64{3}, f.offsetsAt(101, 2))
	})
}

// opened fetches the single records with which pacing begins a connection. Lane 100 must have a record.
func (f *fetcher) opened() *fetcher {
	f.t.Helper()
	for range 2 {
		require.Len(f.t, f.offsetsAt(100, 0), 1)
	}
	f.offsetsAt(100, 0)
	return f
}

func TestAJobThatPollsOnceGetsFullResponses(t *testing.T) {
	for name, test := range map[string]struct {
		responses int
		commits   bool
		want      []int
	}{
		"it polls once":      {1, true, []int{1, 4999, 4499, 3999}},
		"it prefetches":      {2, true, []int{1, 4999, 4499, 3999}},
		"it stays":           {3, true, []int{1, 1, 1, 1}},
		"it crashes at once": {1, false, []int{1, 1, 1, 1}},
	} {
		inBubble(t, func(t *testing.T) {
			const maxPollRecords = 500
			s, lanes := newHalvedStand(t, 1, 1)
			s.writeMany("orders", 0, 5000, lanes.key(100))
			var firsts []int
			committed := 0
			for range test.want {
				f := s.fetcher()
				first := len(f.offsetsAt(100, int64(committed)))
				for i := range test.responses - 1 {
					f.offsetsAt(100, int64(committed+first+i))
				}
				f.nc.Close()
				bubble.Advance(time.Minute)
				firsts = append(firsts, first)
				if test.commits {
					committed += min(first, maxPollRecords)
				}
			}
			assert.Equal(t, test.want, firsts, name)
		})
	}
}
