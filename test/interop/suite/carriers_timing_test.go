package suite

import (
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"
)

// callsInTurn are n calls that take cost each, with a gap after each.
func callsInTurn(partition int32, key string, n int, cost, gap time.Duration) []oracle.HandlerCall {
	calls := make([]oracle.HandlerCall, n)
	for i := range calls {
		begun := int64(i) * int64(cost+gap)
		calls[i] = oracle.HandlerCall{Partition: partition, Offset: int64(i), Key: &key, Begun: begun, Ended: begun + int64(cost), Done: true}
	}
	return calls
}

func TestSpeedUpDependsOnlyOnTimeOutsideTheHandler(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name                             string
		plainCost, rangesCost, rangesGap time.Duration
		want                             float64
	}{
		{"equal costs", ms, ms, 0, 2},
		{"plain consumers wake late", 2 * ms, ms, 0, 2},
		{"workers wake late", ms, 2 * ms, 0, 2},
		{"workers wait between records", ms, ms, ms, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			plain := slices.Concat(callsInTurn(0, "UA", 2000, c.plainCost, 0), callsInTurn(1, "DL", 100, 5*ms, 0))
			ranges := slices.Concat(callsInTurn(0, "UA", 1000, c.rangesCost, c.rangesGap), callsInTurn(0, "B6", 1000, c.rangesCost, c.rangesGap))
			assert.InDelta(t, c.want, timingOf(ranges, "UA").speedUp(timingOf(plain, "UA")), 0.01)
		})
	}
}

func TestTimeOfAKilledCallIsAPauseAndNoCost(t *testing.T) {
	key := new("UA")
	calls := []oracle.HandlerCall{
		{Key: key, Begun: 0, Ended: 10, Done: true},
		{Key: key, Begun: 10, Ended: 300, Offset: 1},
		{Key: key, Begun: 410, Ended: 420, Offset: 1, Done: true},
	}
	got := timingOf(calls, *key)
	assert.Equal(t, timing{elapsed: 420, cost: 10, pause: 400}, got)
	assert.Equal(t, timing{elapsed: 20, cost: 10}, got.withoutPause())
}
