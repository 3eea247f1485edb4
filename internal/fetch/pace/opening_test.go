package pace

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func bulkInsert(int) time.Duration { return 3 * time.Second }

// opened returns the pace of a connection whose opening has shown no overhead.
func opened() *Pace {
	p := new(Pace)
	consume(p, singles, false, each(0))
	return p
}

// respond sends all records that there are, and returns the limit of a fetch that comes after some time.
func respond(p *Pace, now *time.Time, records int, after time.Duration) int {
	p.Sent(records, false, *now)
	*now = now.Add(after)
	return p.Limit(*now, 1).Total
}

func TestALargeOverheadShowsInTheOpening(t *testing.T) {
	require.Equal(t, []int{1, maxRecords, maxRecords}, consume(new(Pace), 3, false, bulkInsert))
	require.Equal(t, []int{1, 1, maxRecords}, consume(new(Pace), 3, true, bulkInsert))
	for _, prefetches := range []bool{false, true} {
		require.Equal(t, []int{1, 1, firstRecords}, consume(new(Pace), 3, prefetches, each(time.Second)))
	}
}

func TestAnOverheadOutlastsThePausesBetweenBacklogs(t *testing.T) {
	p, now := new(Pace), new(time.Time)
	require.Equal(t, 1, respond(p, now, 0, time.Minute), "no record has taken that time")
	for range 2 * overheadLife {
		respond(p, now, 1, time.Millisecond) // it prefetches, and gets nothing
		require.Equal(t, maxRecords, respond(p, now, 0, 3*time.Second))
	}
}

func TestAWrongPresumptionEnds(t *testing.T) {
	for name, evidence := range map[string]func(*Pace, *time.Time){
		"a slow start":         func(p *Pace, now *time.Time) { respond(p, now, 5, instant); respond(p, now, 5, instant) },
		"each record is slow":  func(p *Pace, now *time.Time) { respond(p, now, 100, 300*time.Second) },
		"the lanes are narrow": func(p *Pace, _ *time.Time) { p.Distrust() },
	} {
		p, now := new(Pace), new(time.Time)
		require.Equal(t, maxRecords, respond(p, now, 1, 3*time.Second))
		evidence(p, now)
		require.LessOrEqual(t, p.Limit(*now, 1).Total, firstRecords, name)
	}
}

func TestNeitherARebalanceNorALaterSlowKeyIsPresumedAnOverhead(t *testing.T) {
	p := new(Pace)
	p.Sent(1, true, time.Time{})
	p.Restart()
	require.Equal(t, 1, p.Limit(p.sent.Add(time.Minute), 1).Total)

	p = opened()
	p.Restart()
	require.Equal(t, firstRecords, slices.Max(consume(p, 3, false, each(3*time.Second))))
}

func TestBesideAQuickConsumerOneSlowRecordProvesNothing(t *testing.T) {
	var w Witnesses
	topic, other, now := [16]byte{15: 1}, [16]byte{15: 2}, time.Unix(1000, 0)
	w.Note(opened(), topic, now)
	w.Note(new(Pace), other, now)
	warned := func(id [16]byte, after time.Duration) *Pace {
		p := new(Pace)
		w.Warn(p, id, now.Add(after))
		return p
	}
	for _, prefetches := range []bool{false, true} {
		costs := []time.Duration{3 * time.Second, 0, 0, 0, 0}
		require.Less(t, slices.Max(consume(warned(topic, 0), len(costs), prefetches, func(int) (cost time.Duration) {
			cost, costs = costs[0], costs[1:]
			return cost
		})), 100)
	}
	require.Equal(t, []int{1, 1, maxRecords}, consume(warned(topic, 0), 3, false, bulkInsert))
	require.Equal(t, []int{1, maxRecords}, consume(warned(other, 0), 2, false, bulkInsert))
	require.Equal(t, []int{1, maxRecords}, consume(warned(topic, witnessLife), 2, false, bulkInsert))
}

// warmingUp pays for each record, and once for its start.
func warmingUp(perRecord time.Duration) func(int) time.Duration {
	start := 3 * time.Second
	return func(records int) time.Duration {
		cost := start + time.Duration(records)*perRecord
		start = 0
		return cost
	}
}

// consumeFull is consume for a client that takes at most fullBatch records.
func consumeFull(n int, prefetches bool, cost func(int) time.Duration) []int {
	return consumeUpTo(new(Pace), fullBatch, n, prefetches, cost)
}

func TestAWarmUpWinsFewLongResponses(t *testing.T) {
	for perRecord, most := range map[time.Duration]int{time.Millisecond: 4, 5 * time.Millisecond: 1, 50 * time.Millisecond: 1} {
		long := int(5 * time.Second / perRecord)
		sizes := consumeFull(60, false, warmingUp(perRecord))
		assert.LessOrEqual(t, countAbove(sizes, long), most, "%v: %v", perRecord, sizes)
		sizes = consumeFull(60, true, warmingUp(perRecord))
		assert.LessOrEqual(t, countAbove(sizes, long), most+1, "%v, prefetched: %v", perRecord, sizes)
	}
}

func TestARealOverheadIsSeldomRechecked(t *testing.T) {
	const poll = 500
	for _, prefetches := range []bool{false, true} {
		require.Equal(t, fullBatch, slices.Min(consumeFull(100, prefetches, bulkInsert)[singles:]))
		sizes := consumeFull(200, prefetches, func(records int) time.Duration { return time.Duration((records+poll-1)/poll) * 8 * time.Second })
		require.Greater(t, countAbove(sizes, poll), 180, "%v", sizes)
	}
}

func TestAnAbortedFirstTransactionRefutesNoOverhead(t *testing.T) {
	p, now := new(Pace), new(time.Time)
	respond(p, now, 1, time.Millisecond)
	respond(p, now, 1, 3*time.Second) // it drops this prefetched record, and so takes the next response at once
	require.Equal(t, maxRecords, respond(p, now, fullBatch, time.Millisecond))
}

func TestASmallOverheadShowsRightAfterTheOpening(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		for _, cost := range []time.Duration{150 * time.Millisecond, 300 * time.Millisecond, 600 * time.Millisecond, 1500 * time.Millisecond} {
			sizes := consume(new(Pace), 7, prefetches, func(int) time.Duration { return cost })
			assert.Greater(t, sizes[6], fullBatch, "%v for each response: %v", cost, sizes)
			sizes = consume(new(Pace), 7, prefetches, each(cost))
			assert.LessOrEqual(t, slices.Max(sizes), trialFactor*MinRecords, "%v for each record: %v", cost, sizes)
		}
	}
}

func TestOneSlowRecordInTheOpeningIsNoSmallOverhead(t *testing.T) {
	for _, prefetches := range []bool{false, true} {
		for slowAt := range singles {
			p, responses := new(Pace), 0
			consume(p, 4, prefetches, func(records int) time.Duration {
				if responses++; responses == slowAt+1 {
					return time.Second
				}
				return time.Duration(records) * 30 * time.Millisecond
			})
			assert.Zero(t, p.Overhead(), "record %d, prefetches: %v", slowAt, prefetches)
		}
	}
}
