package lag

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestParkedRecordsAreNoLag(t *testing.T) {
	for _, between := range []int{100, 10 * countedOffsets} {
		synctest.Test(t, func(t *testing.T) {
			m := newModel()
			m.write(2, 2, evenKeys)
			m.write(3, 3, oneKey)
			time.Sleep(time.Hour)
			m.write(between+40, 70, evenKeys)
			time.Sleep(time.Minute)
			slot, others := keyrange.Slot(oneKey(0), 0), int64(5+between)
			g := readerAt("topic", 0).group()
			g.Topics[0].Positions[0].Steps = []Step{{0, others}, {slot, 1}, {slot + 1, others}}
			for _, slot := range []uint32{0, slot, math.MaxUint32} {
				g.Park(topicName, 0, slot)
			}
			got := m.meter(t).Measure(t.Context(), g)
			requireCounted(t, got, 40, time.Minute)
			require.Equal(t, others, got.Topics[0].Partitions[0].From)
			k := got.Topics[0].ParkedAt(0, slot)
			require.EqualValues(t, 2, k.First)
			require.Equal(t, k.Records(), got.ParkedRecords())
			requireAge(t, GroupLag{Amount: k.Amount, Time: got.Time}, time.Hour+time.Minute)
			require.Equal(t, between > countedOffsets, k.Estimated)
			require.InDelta(t, 3, k.Records(), float64(between/countedOffsets))
			require.EqualValues(t, -1, got.Topics[0].ParkedAt(0, 0).First)
		})
	}
}
