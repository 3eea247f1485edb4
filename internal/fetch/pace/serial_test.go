package pace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowResponsesDoNotStarveABulkConsumer(t *testing.T) {
	// A poll of up to 500 records is handled side by side, and each 50th record takes 2 s. Full polls give 250 records a second.
	var p Pace
	began := time.Unix(1, 0)
	now, handled, responses := began, 0, 0
	for now.Sub(began) < 2*time.Minute {
		p.Classify(now)
		n := p.Limit(now, 4).Total
		if n > 500 { // as package serve does
			n -= n % 500
		}
		p.Sent(n, true, now)
		switch responses++; {
		case responses == 6: // after a rebalance, a client that prefetches fetches again at once
			now = now.Add(time.Millisecond)
		case handled/50 == (handled+n)/50:
			now = now.Add(50 * time.Millisecond)
		default:
			now = now.Add(time.Duration((n+499)/500) * 2 * time.Second)
		}
		handled += n
	}
	require.Greater(t, float64(handled)/now.Sub(began).Seconds(), 200.0)
}

func TestASlowKeyKeepsThePollsOfAFastConsumerShort(t *testing.T) {
	// The consumer takes one record after another. Each 50th takes 2 s, and the others no time.
	var p Pace
	now, handled, longest := time.Unix(1, 0), 0, time.Duration(0)
	for i := range 200 {
		p.Classify(now)
		n := p.Limit(now, 4).Total
		p.Sent(n, true, now)
		took := time.Millisecond + time.Duration((handled+n)/50-handled/50)*2*time.Second
		if i > 20 {
			longest = max(longest, took)
		}
		now, handled = now.Add(took), handled+n
	}
	require.Less(t, longest, 3*time.Second)
}
