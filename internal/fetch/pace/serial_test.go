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
	now, handled := began, 0
	for now.Sub(began) < 2*time.Minute {
		p.Classify(now)
		n := p.Limit(now, 4).Total
		if n > 500 { // as package serve does
			n -= n % 500
		}
		p.Sent(n, true, now)
		if handled/50 == (handled+n)/50 {
			now = now.Add(50 * time.Millisecond)
		} else {
			now = now.Add(time.Duration((n+499)/500) * 2 * time.Second)
		}
		handled += n
	}
	require.Greater(t, float64(handled)/now.Sub(began).Seconds(), 200.0)
}
