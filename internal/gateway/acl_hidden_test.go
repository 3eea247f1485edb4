package gateway_test

import (
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestReadWithoutDescribe: Kafka lets a user commit offsets of a topic that the user may read, even if DESCRIBE on it is denied.
func TestReadWithoutDescribe(t *testing.T) {
	t.Parallel()
	readIsProbedByFetch(t, kmsg.MetadataResponseTopic{Topic: new("t"), ErrorCode: 29})
}

// TestReadThatIsNotReported: a broker without KIP-430 lists a topic for all who may describe it.
func TestReadThatIsNotReported(t *testing.T) {
	t.Parallel()
	readIsProbedByFetch(t, kmsg.MetadataResponseTopic{Topic: new("t"), AuthorizedOperations: math.MinInt32})
}

func readIsProbedByFetch(t *testing.T, listed kmsg.MetadataResponseTopic) {
	const readable, denied, throttled = 3, 29, -1 // the broker's answers to a Fetch
	for name, sasl := range map[string]bool{"with a login": true, "anonymous": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				var fetched atomic.Int32
				g := &guard{code: 25}
				g.fakeBroker = newFakeBrokerAt(t, "127.0.0.1:0", func(nc net.Conn, f frame) bool {
					if f.h.Key != int16(kmsg.Fetch) {
						return g.answer(nc, f)
					}
					resp := new(kmsg.FetchResponse)
					if code := int16(fetched.Load()); code != throttled {
						resp.Topics = []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{{Partition: -1, ErrorCode: code}}}}
					}
					respond(nc, f, resp)
					return true
				})
				g.fakeBroker.mu.Lock()
				g.topics = []kmsg.MetadataResponseTopic{listed}
				g.fakeBroker.mu.Unlock()
				c := dialRaw(t, newGuardedStand(t, g, sasl, gateway.RightsKafka).port(0))
				if sasl {
					c.login(1)
				}
				commit := func() int16 {
					req := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
						{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
					}}
					for _, topic := range c.ask(3, req).(*kmsg.OffsetCommitResponse).Topics {
						return topic.Partitions[0].ErrorCode
					}
					return 0
				}
				fetched.Store(readable)
				require.Zero(t, commit())
				for _, step := range []struct {
					fetch int32
					want  int16
				}{{denied, 29}, {readable, 0}, {throttled, 16}} {
					fetched.Store(step.fetch)
					for end := time.Now().Add(testTimeout); commit() != step.want; bubble.Advance(testCache / 2) {
						require.True(t, time.Now().Before(end), "no commit got %d", step.want)
					}
				}
			})
		})
	}
}
