package gateway_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// pacedLanes makes every client but "stranger" a member of a group with lanes switched on, which reads "orders" and "other".
type pacedLanes struct{ fetchedLanes }

func (*pacedLanes) LaneSubscribers(c lane.Client) []lane.Subscriber {
	if c.ID == "stranger" {
		return nil
	}
	return []lane.Subscriber{{Group: "billing", Topics: []string{"orders", "other"}}}
}

func newPacedStand(t *testing.T, edits ...func(*gateway.Config)) (*stand, *pacedLanes) {
	lanes := new(pacedLanes)
	return newStand(t, 1, localFunc(echo), func(c *gateway.Config) {
		c.Lanes = lanes
		for _, edit := range edits {
			edit(c)
		}
	}, kfake.SeedTopics(2, "orders", "other", "unsubscribed")), lanes
}

// drain reads partition 0 of a topic, requires every offset once, and returns the sizes of the responses.
func (f *fetcher) drain(topic string, records int64, perRecord time.Duration) (sizes []int) {
	f.t.Helper()
	for positions := []at{{topic, 0, 0}}; positions[0].offset < records; {
		from := positions[0].offset
		got := f.pollRecords(positions, 64<<10)
		for i, r := range got {
			require.Equal(f.t, from+int64(i), r.Offset)
			require.Zero(f.t, r.LeaderEpoch)
		}
		sizes = append(sizes, len(got))
		bubble.Advance(time.Duration(len(got)) * perRecord)
	}
	return sizes
}

func TestAWholePartitionIsPacedOnlyForASlowMember(t *testing.T) {
	const records, slow = 1500, 30 * time.Millisecond
	inBubble(t, func(t *testing.T) {
		s, _ := newPacedStand(t)
		s.writeAges("orders", records, 100, 0)
		s.writeAges("unsubscribed", records, 100, 0)
		sizes := s.fetcher().drain("orders", records, slow)
		require.Equal(t, []int{1, 1, 16}, sizes[:3])
		require.LessOrEqual(t, slices.Max(sizes), 130, "a trial has four times a second's work")

		onKafka := s.clientNamed("stranger").drain("orders", records, slow)
		require.Greater(t, onKafka[0], 400)
		require.Equal(t, onKafka, s.fetcher().drain("unsubscribed", records, slow))
	})
}

func TestAReaderOfAnotherGroupWithAMembersClientIDIsNotPaced(t *testing.T) {
	notes := new(readers.Registry)
	s, _ := newPacedStand(t, func(c *gateway.Config) { c.Readers = notes })
	s.writeAges("orders", 100, 100, 0)
	for _, tt := range []struct {
		asked string
		want  int
	}{{"audit", 100}, {"billing", 1}} {
		notes.NoteUse(readers.Use{Client: readers.ClientOf("shared", "/127.0.0.1"), Group: readers.GroupKey(tt.asked), Topic: "orders"}, time.Now())
		got := 0
		for try := 0; try < 20 && got != tt.want; try++ { // on a stalling machine the daemon may give up, and ask the broker
			got = len(s.clientNamed("shared").offsetsAt(0, 0))
		}
		require.Equal(t, tt.want, got, tt.asked)
	}
}

func TestAFastMemberReturnsToTheBroker(t *testing.T) {
	const records = 20_000
	inBubble(t, func(t *testing.T) {
		s, _ := newPacedStand(t)
		s.writeAges("orders", records, 100, 0)
		f, positions := s.fetcher(), []at{{"orders", 0, 0}}
		for range 20 {
			f.pollRecords(positions, 64<<10)
		}
		atBroker := s.brokerFetches("orders")
		require.Greater(t, len(f.pollRecords(positions, 64<<10)), 400)
		require.True(t, slices.ContainsFunc(atBroker(), func(r kmsg.FetchRequest) bool { return r.SessionEpoch > 0 }), "the broker has the session")
		for range 3 { // as a client does whose queue is full
			bubble.Advance(15 * time.Second)
			require.Greater(t, len(f.pollRecords(positions, 64<<10)), 400)
		}
	})
}

func TestTheBrokerServesWhatIsUnusualInAPacedPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newPacedStand(t)
		s.writeAges("orders", 1000, 100, 0)
		f := s.fetcher()
		require.Len(t, f.offsetsAt(0, 100), 1)
		_, err := kadm.NewClient(s.direct()).DeleteRecords(t.Context(), kadm.Offsets{"orders": {0: {Topic: "orders", At: 500}}})
		require.NoError(t, err)
		bubble.Advance(time.Second)
		for _, offset := range []int64{101, 1001} {
			f.id, f.epoch = 0, -1
			require.Equal(t, kerr.OffsetOutOfRange.Code, f.fetch(at{"orders", 0, offset})["orders-0"].ErrorCode)
		}
		require.Subset(t, s.fetcher().offsetsAt(0, 995), []int64{995, 999}, "no backlog")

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
		s.writeAges("other", 1000, 100, 0)
		require.Greater(t, s.fetcher().drain("other", 1000, 30*time.Millisecond)[0], 400)
	})
}

func TestUnpacedLanesLeaveWholePartitionsAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newPacedStand(t, func(c *gateway.Config) { c.UnpacedLanes = true })
		s.writeAges("orders", 1000, 100, 0)
		require.Greater(t, s.fetcher().drain("orders", 1000, 30*time.Millisecond)[0], 400)
	})
}

// The consumer has a worker for each partition, and fetches when all have finished. One partition has much older records than the other.
func TestPartitionsThatAreHandledInParallelDoNotWaitForAnOlderOne(t *testing.T) {
	for name, tt := range map[string]struct {
		numbers   []int32
		perRecord time.Duration
	}{
		"whole":            {[]int32{0, 1}, 20 * time.Millisecond},
		"whole, very slow": {[]int32{0, 1}, 300 * time.Millisecond},
		"in lanes":         {[]int32{100, 101, 102, 103}, 20 * time.Millisecond},
		"one and a half":   {[]int32{100, 101, 102}, 20 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, lanes := newPacedStand(t)
				s.writeAges("orders", 3000, 10, 0)
				s.writeMany("orders", 1, 1000, "a", "b", "c")
				lanes.cut(s, "orders", 0, 2)
				lanes.change(func(t *lane.Table) {
					t.Lanes = append(t.Lanes, lane.Lane{Partition: 1, Range: t.Lanes[0].Range}, lane.Lane{Partition: 1, Range: t.Lanes[1].Range})
				})
				var positions []at
				for _, number := range tt.numbers {
					positions = append(positions, at{"orders", number, 0})
				}
				f, idle := s.fetcher(), 0
				for range 20 {
					var got [2]int
					for _, r := range f.pollRecords(positions, 1<<20) {
						got[2*slices.Index(tt.numbers, r.Partition)/len(tt.numbers)]++
					}
					if min(got[0], got[1]) == 0 {
						idle++
					}
					bubble.Advance(time.Duration(max(got[0], got[1])) * tt.perRecord)
				}
				require.LessOrEqual(t, idle, 4, "responses that leave a partition's worker idle")
			})
		})
	}
}

// The consumer pays for each poll of up to 500 records.
func TestAConsumerWithAnOverheadGetsWholePartitionsFromTheBroker(t *testing.T) {
	for cost, opening := range map[time.Duration]int{300 * time.Millisecond: 4, 1500 * time.Millisecond: 4, 3 * time.Second: 1} {
		inBubble(t, func(t *testing.T) {
			s, _ := newPacedStand(t)
			s.writeAges("orders", 30_000, 10, 0)
			sizes := func(f *fetcher) (sizes []int) {
				for positions := []at{{"orders", 0, 0}}; positions[0].offset < 30_000; {
					n := len(f.pollRecords(positions, 256<<10))
					sizes = append(sizes, n)
					bubble.Advance(time.Duration((n+499)/500) * cost)
				}
				return sizes
			}
			onKafka, paced := sizes(s.clientNamed("stranger")), sizes(s.fetcher())
			require.LessOrEqual(t, len(paced), len(onKafka)+opening, "%v: %v", cost, paced)
		})
	}
}

func TestWholePartitionsTakeNoLongerThanOnKafka(t *testing.T) {
	const partitions, each = 24, 600
	for name, cost := range map[string]func(response []*kgo.Record, handled int) time.Duration{
		"a cost for each partition": func(response []*kgo.Record, _ int) time.Duration {
			batches := slices.CompactFunc(response, func(a, b *kgo.Record) bool { return a.Partition == b.Partition })
			return time.Duration(len(batches)) * 100 * time.Millisecond
		},
		"polls of 500 side by side, of which each 100th record is slow": func(response []*kgo.Record, handled int) time.Duration {
			if handled/100 == (handled+len(response))/100 {
				return 50 * time.Millisecond
			}
			return time.Duration((len(response)+499)/500) * 2 * time.Second
		},
		"a pause whenever a queue of 1000 is full": func(response []*kgo.Record, handled int) time.Duration {
			return time.Duration(min(1, (handled+len(response))/1000-handled/1000))*1100*time.Millisecond + time.Millisecond
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newStand(t, 1, localFunc(echo), func(c *gateway.Config) { c.Lanes = new(pacedLanes) }, kfake.SeedTopics(partitions, "orders"))
				for p := range int32(partitions) {
					s.writeMany("orders", p, each, "a")
				}
				drain := func(f *fetcher) (took time.Duration) {
					var positions []at
					for p := range int32(partitions) {
						positions = append(positions, at{"orders", p, 0})
					}
					for handled := 0; handled < partitions*each; {
						response := f.pollRecords(positions, 1<<20)
						n, pause := len(response), cost(response, handled)
						bubble.Advance(pause)
						handled, took = handled+n, took+pause
					}
					return took
				}
				onKafka := drain(s.clientNamed("stranger"))
				require.LessOrEqual(t, drain(s.fetcher()), onKafka*5/4)
			})
		})
	}
}
