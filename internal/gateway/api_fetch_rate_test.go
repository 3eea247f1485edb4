package gateway_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/rate"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
)

const fakeRate = 50

// fakeRates makes every client a member of a limited group, once it holds partitions of "orders".
type fakeRates struct {
	bucket          rate.Bucket
	replica, leader atomic.Pointer[[]int32] // the held partitions
}

func limitsOf(held *[]int32) []lane.RateLimit {
	if held == nil {
		return nil
	}
	return []lane.RateLimit{{Group: "billing", Rate: fakeRate, Held: map[string][]int32{"orders": *held}}}
}

func (*fakeRates) Any() bool                             { return true }
func (r *fakeRates) Limits(lane.Client) []lane.RateLimit { return limitsOf(r.replica.Load()) }

func (r *fakeRates) NewestLimits(context.Context, lane.Client) ([]lane.RateLimit, bool) {
	return limitsOf(r.leader.Load()), true
}

func (r *fakeRates) Bucket(string) *rate.Bucket {
	r.bucket.Grant(rate.Grant{Share: fakeRate}, time.Now())
	return &r.bucket
}

func (*fakeRates) Committed(_ string, places []rate.Place) []int64 { return make([]int64, len(places)) }

func (r *fakeRates) hold(partitions ...int32) {
	r.leader.Store(&partitions)
	r.replica.Store(&partitions)
}

func newLimitedStand(t *testing.T) (*stand, *fakeRates) {
	rates := new(fakeRates)
	s := newStand(t, 1, localFunc(echo), func(c *gateway.Config) { c.Rates = rates }, kfake.SeedTopics(2, "orders"))
	s.writeAges("orders", 1000, 100, 0)
	return s, rates
}

func TestAMemberIsLimitedBeforeItsDaemonKnowsOfItsAssignment(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, rates := newLimitedStand(t)
		require.Greater(t, len(s.fetcher().offsetsAt(0, 0)), fakeRate, "no member")
		rates.leader.Store(&[]int32{0})
		require.Len(t, s.fetcher().offsetsAt(0, 0), 1, "a new member")
		rates.replica.Store(&[]int32{1})
		require.Len(t, s.fetcher().offsetsAt(0, 0), 1, "a new partition")
	})
}

func TestALostPartitionStaysLimitedForAWhile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, rates := newLimitedStand(t)
		rates.hold(0)
		f, positions := s.fetcher(), []at{{"orders", 0, 0}}
		f.pollRecords(positions, 64<<10)
		rates.hold(1)
		for range 5 {
			require.LessOrEqual(t, len(f.pollRecords(positions, 64<<10)), fakeRate/10)
		}
		bubble.Advance(time.Minute)
		require.Greater(t, len(f.pollRecords(positions, 64<<10)), 400, "it was another reader")
	})
}

// Its later requests name only the partition that a member holds too, or none.
func TestAnotherReaderKeepsItsSessionAtTheBroker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, rates := newLimitedStand(t)
		rates.hold(0)
		f := s.fetcher()
		f.fetch(at{"orders", 0, 0}, at{"orders", 1, 0})
		session := f.id
		require.NotZero(t, session)
		f.fetch(at{"orders", 0, 1000})
		f.fetch()
		require.Equal(t, session, f.id)
	})
}

func TestTheBrokerServesWhatTheCacheCannotWithinTheRate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, rates := newLimitedStand(t)
		rates.hold(0)
		require.Equal(t, kerr.OffsetOutOfRange.Code, s.fetcher().fetch(at{"orders", 0, 1001})["orders-0"].ErrorCode)
		s.cluster.ControlKey(int16(kmsg.Fetch), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			req := kreq.(*kmsg.FetchRequest)
			if req.Version == 12 { // the client's; the daemon's user is denied
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.FetchResponse)
			for _, topic := range req.Topics {
				p := kmsg.NewFetchResponseTopicPartition()
				p.ErrorCode = kerr.TopicAuthorizationFailed.Code
				resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
			}
			return resp, nil, true
		})
		began := time.Now()
		sizes := s.fetcher().drain("orders", 1000, 0)
		require.Greater(t, slices.Max(sizes), fakeRate/10, "the producer's batches")
		require.InDelta(t, 1000, fakeRate*time.Since(began).Seconds(), float64(slices.Max(sizes)+fakeRate))
	})
}
