package gateway_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// newBystanderStand has two partitions on one broker. Partition 1 has the lanes 100 and 101, with two records each.
func newBystanderStand(t *testing.T) (*stand, *fetcher) {
	s, lanes := newHalvedStand(t, 1, 2)
	s.writeMany("orders", 1, 2, lanes.key(100), lanes.key(101))
	f := s.fetcher()
	f.ask(1, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: java, ClientSoftwareVersion: "1"})
	return s, f
}

// laneResult is what a reader gets of a lane from offset 0.
type laneResult struct {
	records bool
	next    int64 // without records
	high    int64
}

var (
	laneServed = laneResult{records: true, high: 4}
	lanePassed = laneResult{next: 4, high: 4}
	laneHidden = laneResult{}
)

// laneBeside fetches lane 100 before some other numbers, without a session. The first fetch may end before the log has been read.
func (f *fetcher) laneBeside(numbers ...int32) laneResult {
	f.t.Helper()
	partitions := []at{{"orders", 100, 0}}
	for _, n := range numbers {
		partitions = append(partitions, at{"orders", n, 0})
	}
	var p kmsg.FetchResponseTopicPartition
	for range 2 {
		bubble.Advance(10 * time.Millisecond)
		f.id, f.epoch = 0, -1
		p = f.fetch(partitions...)["orders-100"]
	}
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &p, kgo.DefaultDecompressor(), nil)
	require.NoError(f.t, got.Err)
	if len(got.Records) > 0 {
		return laneResult{records: true, high: p.HighWatermark}
	}
	return laneResult{next: next, high: p.HighWatermark}
}

func TestABystanderFindsTheLanesEmpty(t *testing.T) {
	for name, test := range map[string]struct {
		beside      []int32
		want, later laneResult
	}{
		"a member":                           {nil, laneServed, laneServed},
		"a member with another partition":    {[]int32{0}, laneServed, laneServed},
		"the lane's own partition":           {[]int32{1}, lanePassed, lanePassed},
		"the blanks of another broker":       {[]int32{2, 126}, lanePassed, lanePassed},
		"a blank that may be a partition":    {[]int32{2}, laneHidden, laneServed},
		"a blank that may be a further lane": {[]int32{102}, laneHidden, laneServed},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				_, f := newBystanderStand(t)
				require.Equal(t, test.want, f.laneBeside(test.beside...))
				bubble.Advance(time.Minute)
				require.Equal(t, test.later, f.laneBeside(test.beside...))
			})
		})
	}
}

// kcat -e drops each number at its end, and may come to the lanes when no blank is left.
func TestABystanderIsRememberedForAWhile(t *testing.T) {
	for _, first := range [][]int32{{2}, {1, 100}} {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, f := newBystanderStand(t)
				var partitions []at
				for _, n := range first {
					partitions = append(partitions, at{"orders", n, 0})
				}
				f.fetch(partitions...)
				bubble.Advance(time.Minute)
				require.Equal(t, laneHidden, f.laneBeside())
				require.NotEmpty(t, s.fetcher().offsetsAt(100, 0), "a member on another connection")
				bubble.Advance(time.Minute)
				require.Equal(t, laneServed, f.laneBeside(), "the reader has become a member")
			})
		})
	}
}

// The consumers of one sarama client share its connections.
func TestABystanderStarvesNoMemberOnItsConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, f := newBystanderStand(t)
		for _, want := range []laneResult{laneHidden, laneServed, laneServed} {
			require.Equal(t, lanePassed, f.laneBeside(0, 1, 2, 127))
			require.Equal(t, want, f.laneBeside())
			bubble.Advance(time.Minute)
		}
	})
}

func TestAMemberGoesFromAWholePartitionToItsLaneInOneSession(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 2)
		s.writeKeys("orders", 1, lanes.key(100))
		v := s.show("other.x2", "other", 2, 2) // it keeps the session at the daemon
		f := s.fetcher()
		f.fetch(at{"orders", 1, 0}, at{v.Name, 0, 0})
		req := f.request(at{"orders", 100, 0})
		req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "orders", Partitions: []int32{1}}}
		require.Equal(t, []int64{0}, recordOffsets(t, f.do(req).Topics[0].Partitions[0]))
	})
}
