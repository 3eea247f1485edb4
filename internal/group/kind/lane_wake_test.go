package kind

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheGroupsOfATopicAreWokenAFewAtATime(t *testing.T) {
	var tables LaneTables
	topic := TopicLanes{tables: &tables, waiting: make(map[string]struct{})}
	for i := range 2*wokenTogether + 1 {
		topic.waiting[fmt.Sprint(i)] = struct{}{}
	}
	woken := make(map[time.Duration]int)
	tables.Wake = func(string) { woken[tables.WakeDelay]++ }
	topic.wake()
	require.Equal(t, map[time.Duration]int{0: wokenTogether, wakePause: wokenTogether, 2 * wakePause: 1}, woken)
	require.Zero(t, tables.WakeDelay)
}
