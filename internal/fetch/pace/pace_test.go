package pace

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// consume returns the sizes of n responses to a consumer with a backlog, which takes cost for each. One that prefetches sends its next
// fetch before it works on a response, as the Java client does.
func consume(p *Pace, n int, prefetches bool, cost func(records int) time.Duration) (sizes []int) {
	now, before := p.sent, time.Duration(0)
	for range n {
		size := p.Limit(now)
		p.Sent(size, true, now)
		sizes = append(sizes, size)
		work := cost(size)
		if prefetches {
			work, before = before, work
		}
		now = now.Add(work + time.Millisecond)
	}
	p.Limit(now)
	p.sent = now
	return sizes
}

func each(d time.Duration) func(int) time.Duration {
	return func(records int) time.Duration { return time.Duration(records) * d }
}

func TestAFastReaderSoonGetsFullResponses(t *testing.T) {
	require.GreaterOrEqual(t, consume(new(Pace), 7, false, each(time.Microsecond))[6], 50_000)
}

func TestResponsesAreAboutASecondsWork(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		for _, cost := range []time.Duration{100 * time.Microsecond, time.Millisecond, 10 * time.Millisecond, 30 * time.Millisecond} {
			sizes := consume(new(Pace), 200, prefetches, each(cost))
			require.Less(t, time.Duration(slices.Max(sizes))*cost, 3*time.Second, "%v %v %v", prefetches, cost, sizes)
			require.Greater(t, time.Duration(slices.Min(sizes[10:]))*cost, 150*time.Millisecond, "%v %v %v", prefetches, cost, sizes)
		}
	}
}

func TestASlowKeyShrinksResponsesAtOnce(t *testing.T) {
	p := new(Pace)
	consume(p, 6, false, each(time.Microsecond))
	require.LessOrEqual(t, slices.Max(consume(p, 20, false, each(2*time.Second))[1:]), firstRecords)
	sizes := consume(p, 100, false, each(10*time.Millisecond))
	require.Less(t, slices.Max(sizes[50:]), 200, "the slow key has left: its time is no overhead")
	require.Greater(t, slices.Max(consume(p, 20, false, each(time.Microsecond))), 50_000)
}

func TestTheOverheadOfAPollDoesNotShrinkResponses(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		random := rand.New(rand.NewPCG(1, 2))
		for name, cost := range map[string]func(int) time.Duration{
			"0.7 s":    func(int) time.Duration { return 700 * time.Millisecond },
			"3 s":      func(int) time.Duration { return 3 * time.Second },
			"1 to 3 s": func(int) time.Duration { return time.Second + time.Duration(random.Int64N(int64(2*time.Second))) },
		} {
			require.Greater(t, slices.Min(consume(new(Pace), 100, prefetches, cost)[60:]), 10_000, "%s %v", name, prefetches)
		}
	}
}

func TestAnIdleReaderEarnsNoLargerResponses(t *testing.T) {
	var p Pace
	now := time.Unix(0, 0)
	for range 100 {
		require.Equal(t, firstRecords, p.Limit(now))
		p.Sent(1, false, now)
		now = now.Add(time.Millisecond)
	}
}
