package pace

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// consume returns the sizes of n responses to a consumer with a backlog, which takes cost for each. One that prefetches sends its next
// fetch before it works on a response, as the Java client does.
func consume(p *Pace, n int, prefetches bool, cost func(records int) time.Duration) (sizes []int) {
	return consumeUpTo(p, maxRecords, n, prefetches, cost)
}

// consumeUpTo adds a limit of the client's own.
func consumeUpTo(p *Pace, most, n int, prefetches bool, cost func(records int) time.Duration) (sizes []int) {
	now, before := p.sent, time.Duration(0)
	for range n {
		limit := p.Limit(now, 1).Total
		size := min(limit, most)
		p.Sent(size, size == limit, now)
		sizes = append(sizes, size)
		work := cost(size)
		if prefetches {
			work, before = before, work
		}
		now = now.Add(work + time.Millisecond)
	}
	p.Limit(now, 1)
	p.sent = now
	return sizes
}

func each(d time.Duration) func(int) time.Duration {
	return func(records int) time.Duration { return time.Duration(records) * d }
}

func TestAFastReaderSoonGetsFullResponses(t *testing.T) {
	require.GreaterOrEqual(t, consume(opened(), 7, false, each(time.Microsecond))[6], 50_000)
}

func TestResponsesOfSeveralLanesStayASmallPartOfAClientsQueue(t *testing.T) {
	p, queued := new(Pace), 0
	for now, responses := (time.Time{}), 0; queued < 100_000; responses++ {
		size := p.Limit(now, 4).Total
		require.LessOrEqual(t, size, firstRecords+queued/queueShare)
		require.Less(t, responses, 130, "a reader that is really fast needs few more round trips")
		p.Sent(size, true, now)
		queued, now = queued+size, now.Add(time.Millisecond)
	}
}

func TestResponsesAreAboutASecondsWork(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		for _, cost := range []time.Duration{100 * time.Microsecond, time.Millisecond, 10 * time.Millisecond, 30 * time.Millisecond} {
			sizes := consume(new(Pace), 200, prefetches, each(cost))
			require.LessOrEqual(t, countAbove(sizes, int(3*time.Second/cost)), 4, "%v %v %v", prefetches, cost, sizes)
			require.Greater(t, time.Duration(slices.Min(sizes[10:]))*cost, 150*time.Millisecond, "%v %v %v", prefetches, cost, sizes)
		}
	}
}

func TestASlowKeyShrinksResponsesAtOnce(t *testing.T) {
	p := opened()
	consume(p, 6, false, each(time.Microsecond))
	require.Equal(t, MinRecords, slices.Max(consume(p, 8, false, each(2*time.Second))[1:]))
	sizes := consume(p, 100, false, each(10*time.Millisecond))
	require.LessOrEqual(t, countAbove(sizes[50:], 200), 1, "the slow key has left: its time is no overhead")
	require.Greater(t, slices.Max(consume(p, 20, false, each(time.Microsecond))), 50_000)
}

func TestAFurtherLaneBeginsWithSmallResponses(t *testing.T) {
	p := new(Pace)
	consume(p, 6, false, each(time.Microsecond))
	p.Restart()
	require.Equal(t, firstRecords, slices.Max(consume(p, 3, false, each(time.Second/4))))
}

// fullBatch is the number of records with which Kafka fills a partition's part of a response.
const fullBatch = 10_000

// drain returns the time for a backlog in each of some lanes. cost takes the sizes of a response's batches.
func drain(p *Pace, lanes, backlog int, prefetches bool, cost func(batches []int) time.Duration) time.Duration {
	var now time.Time
	var before time.Duration
	for left := lanes * backlog; left > 0; {
		limit := Unlimited()
		if p != nil {
			limit = p.Limit(now, lanes)
		}
		var batches []int
		records := 0
		for len(batches) < lanes && records < min(limit.Total, left) {
			batch := min(limit.PerLane, limit.Total-records, left-records, fullBatch)
			batches = append(batches, batch)
			records += batch
		}
		if p != nil {
			p.Sent(records, records == limit.Total, now)
		}
		work := cost(batches)
		if prefetches {
			work, before = before, work
		}
		now = now.Add(work + time.Millisecond)
		left -= records
	}
	return now.Add(before).Sub(time.Time{})
}

func TestTwoPacedMembersAreNoSlowerThanOneOnKafka(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	payments := map[string]func(batches, records int) float64{
		"response":          func(int, int) float64 { return 1 },
		"unsteady response": func(int, int) float64 { return 0.5 + random.Float64() },
		"batch":             func(batches, _ int) float64 { return float64(batches) },
		"poll of 500":       func(_, records int) float64 { return float64((records + 499) / 500) },
	}
	for name, payment := range payments {
		for _, overhead := range []time.Duration{50 * time.Millisecond, 300 * time.Millisecond, 700 * time.Millisecond, 3 * time.Second, 20 * time.Second} {
			for _, perRecord := range []time.Duration{0, time.Millisecond, 20 * time.Millisecond} {
				cost := func(batches []int) time.Duration {
					records := 0
					for _, n := range batches {
						records += n
					}
					return time.Duration(payment(len(batches), records)*float64(overhead)) + time.Duration(records)*perRecord
				}
				for _, lanes := range []int{1, 3, 6} {
					for _, prefetches := range []bool{false, true} {
						backlog := max(60, int(2*time.Minute/cost([]int{fullBatch}))) * fullBatch
						assert.LessOrEqual(t, drain(new(Pace), lanes, backlog/2/lanes, prefetches, cost), drain(nil, 1, backlog, prefetches, cost),
							"%v for each %s, %v for each record, %d lanes, prefetches: %v", overhead, name, perRecord, lanes, prefetches)
					}
				}
			}
		}
	}
}

func TestPacingReturnsWhenTheOverheadHasGone(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		p := new(Pace)
		require.Greater(t, consume(p, 15, prefetches, func(int) time.Duration { return 3 * time.Second })[14], fullBatch)
		sizes := consume(p, 100, prefetches, each(10*time.Millisecond))
		require.LessOrEqual(t, countAbove(sizes[50:], 100), 2, "%v", sizes)
	}
}

func countAbove(sizes []int, limit int) int {
	return len(slices.DeleteFunc(slices.Clone(sizes), func(size int) bool { return size <= limit }))
}

func TestARareSlowKeyIsNoOverhead(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		for _, keys := range []int{3, 8, 12, 25, 50, 200} {
			served := 0
			sizes := consume(new(Pace), 200, prefetches, func(records int) time.Duration {
				slowRecords := (served+records)/keys - served/keys
				served += records
				return time.Duration(slowRecords) * 2 * time.Second
			})
			require.LessOrEqual(t, countAbove(sizes[5:], max(2*keys, firstRecords)), 4, "%d keys: %v", keys, sizes)
		}
	}
}

func TestAnIdleReaderEarnsNoLargerResponses(t *testing.T) {
	p := opened()
	now := time.Unix(0, 0)
	for range 100 {
		require.Equal(t, firstRecords, p.Limit(now, 1).Total)
		p.Sent(1, false, now)
		now = now.Add(time.Millisecond)
	}
}

// After a rebalance or a pause, a client that prefetches takes one response at once.
func TestOneQuickResponseEndsNoOverhead(t *testing.T) {
	transaction := func(int) time.Duration { return 1500 * time.Millisecond }
	p := opened()
	consumeUpTo(p, fullBatch, 20, true, transaction)
	for range 3 {
		require.Equal(t, fullBatch, slices.Min(consumeUpTo(p, fullBatch, 5, true, transaction)))
	}
	consume(p, 2, false, each(0))
	require.Zero(t, p.Overhead(), "two do")
}
