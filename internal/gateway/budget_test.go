package gateway_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/load"
)

const smallBudget = 4 << 20

// newBudgetStand has the topics "orders" and "other", and the view "empty.x2" without records. The test must leave the budget unused.
func newBudgetStand(t *testing.T, partitions int32, bytes int64) (*stand, *memory.Budget) {
	b := memory.NewBudget(memory.Config{Bytes: bytes, SpillDir: t.TempDir()})
	t.Cleanup(func() { require.Zero(t, b.Stats().Held+b.Stats().Spilled) })
	s := newStand(t, 1, localFunc(echo), func(c *gateway.Config) { c.Wire.Budget, c.Wire.LeaderHints = b, true },
		kfake.SeedTopics(partitions, "orders", "other", "empty"))
	s.show("empty.x2", "empty", partitions, 2)
	return s, b
}

// defaultFetcher has the default fetch.max.bytes of clients.
func (s *stand) defaultFetcher() *fetcher {
	f := s.fetcher()
	f.maxBytes = 50 << 20
	return f
}

// backlog writes a record of a size to each of the first partitions of a topic, and returns their starts.
func (s *stand) backlog(topic string, partitions int32, size int) (starts []at) {
	for p := range partitions {
		s.write(topic, p, nil, size)
		starts = append(starts, at{topic, p, 0})
	}
	return starts
}

// withRecords returns the partitions of a response that have records, whose checksums it verifies.
func withRecords(t *testing.T, resp kmsg.Response) (names []string) {
	for _, topic := range resp.(*kmsg.FetchResponse).Topics {
		for _, p := range topic.Partitions {
			if len(recordOffsets(t, p)) > 0 {
				names = append(names, fmt.Sprint(topic.Topic, "-", p.Partition))
			}
		}
	}
	return names
}

// Each consumer leaves its response unread for a while, as Java's does during a poll.
func TestSlowConsumersShareTheBudgetAndStayConnected(t *testing.T) {
	const size = 400_000
	for name, request := range map[string]func(*stand) *kmsg.FetchRequest{
		"a topic beside an empty view": func(s *stand) *kmsg.FetchRequest {
			return s.defaultFetcher().request(append(s.backlog("orders", 48, size), at{"empty.x2", 0, 0})...)
		},
		"a view": func(s *stand) *kmsg.FetchRequest {
			v := s.show("orders.x2", "orders", 48, 2)
			s.write("orders", 0, keyIn(v, 0), 2*size)
			return s.defaultFetcher().request(at{v.Name, 0, 0})
		},
		"a response with leader hints": func(s *stand) *kmsg.FetchRequest {
			req := s.defaultFetcher().request(s.backlog("orders", 1, 2*size)...)
			req.Version, req.Topics[0].TopicID = 16, s.topicID("orders")
			return req
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, b := newBudgetStand(t, 48, smallBudget)
				req := request(s)
				consumers := make([]*fetcher, 16)
				for i := range consumers {
					consumers[i] = s.fetcher()
					consumers[i].send(1, req)
				}
				bubble.Advance(50 * time.Millisecond)
				waiting := b.Stats().Waiting
				require.Positive(t, waiting)
				s.fetcher().ask(1, newHeartbeat())
				s.fetcher().ask(1, load.CommitRequest("g", "orders", 10_000, 0)) // above memory.Small
				require.Equal(t, waiting, b.Stats().Waiting, "requests for the coordinator overtake")
				for range 100 {
					bubble.Advance(100 * time.Millisecond)
					require.LessOrEqual(t, b.Stats().Held, int64(smallBudget))
				}
				require.Zero(t, b.Stats().Waiting)
				require.Positive(t, b.Stats().Spilled)
				for _, c := range consumers[2:] { // the others never read
					require.NotEmpty(t, withRecords(t, c.receive(1, req)))
					c.ask(2, newHeartbeat())
				}
			})
		})
	}
}

// Every partition has records in each fetch, and each batch is larger than the whole budget.
func TestCapsStarveNoPartition(t *testing.T) {
	for _, sessions := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			const size = 100_000
			s, _ := newBudgetStand(t, 3, size/2)
			v := s.show("orders.x2", "orders", 3, 2)
			all := append(s.backlog("other", 3, size), s.backlog("empty", 2, size)...)
			for p := range int32(3) {
				s.write("orders", p, keyIn(v, v.Virtual(p, 0)), size)
				all = append(all, at{v.Name, v.Virtual(p, 0), 0})
			}
			f, served := s.defaultFetcher(), map[string]bool{}
			for range all {
				if !sessions {
					f.epoch = -1
				}
				resp := f.do(f.request(all...))
				synctest.Wait() // a partition has its turn only once the cache has read it
				require.Equal(t, sessions, resp.SessionID != 0)
				require.True(t, sessions || len(resp.Topics) == 3, "one entry for each topic")
				names := withRecords(t, resp)
				require.LessOrEqual(t, len(names), 2)
				for _, name := range names {
					served[name] = true
				}
			}
			require.Len(t, served, len(all))
		})
	}
}

func TestAFetchAwaitsItsMinBytesWithoutTheBudget(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const size = 500_000
		s, b := newBudgetStand(t, 8, smallBudget)
		all := append(s.backlog("orders", 2, size), at{"empty.x2", 0, 0})
		for p := range int32(8) {
			all = append(all, at{"other", p, 0})
		}
		f := s.defaultFetcher()
		req := f.request(all...)
		req.MinBytes, req.MaxWaitMillis = 6*size, int32(2*testTimeout.Milliseconds())
		f.send(1, req)
		for range 10 {
			bubble.Advance(33 * time.Millisecond)
			require.Zero(t, b.Stats().Held)
		}
		s.backlog("other", 8, size)
		require.GreaterOrEqual(t, len(withRecords(t, f.receive(1, req))), 6)
	})
}

func TestAWaitForTheBudgetIsNotTheConsumersTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, lanes := memory.NewBudget(memory.Config{Bytes: smallBudget}), new(fetchedLanes)
		s := newStand(t, 1, localFunc(echo), func(c *gateway.Config) { c.Wire.Budget, c.Lanes = b, lanes }, kfake.SeedTopics(1, "orders", "other"))
		lanes.cut(s, "orders", 0, 2)
		s.writeMany("orders", 0, 1000, lanes.key(100))
		whole := s.backlog("other", 1, 2*memory.Small)[0]
		counts := func(rivals int) (counts []int) {
			f, offset := s.fetcher(), 0
			for range 5 {
				for range rivals { // each holds up the queue for a while
					l := b.Lease()
					defer l.Release()
					go l.Hold(t.Context(), smallBudget)
				}
				synctest.Wait()
				n := len(recordOffsets(t, f.fetch(at{"orders", 100, int64(offset)}, whole)["orders-100"]))
				counts, offset = append(counts, n), offset+n
			}
			return counts
		}
		undisturbed := counts(0)
		require.IsIncreasing(t, undisturbed[1:], "after two single records")
		require.Equal(t, undisturbed, counts(15))
	})
}
