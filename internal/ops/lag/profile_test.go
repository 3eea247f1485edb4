package lag

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestAProfileShowsWhereTheRecordsOfAKeyAre(t *testing.T) {
	for _, n := range []int64{4000, 100_000} { // read whole, and sampled
		synctest.Test(t, func(t *testing.T) {
			m := newModel()
			m.write(int(n), 100, evenKeys)
			m.write(int(n), 100, oneKey)
			log, slot := Profiled{Topic: topicName, TopicID: topicID}, keyrange.Slot(oneKey(0), 0)
			p := m.meter(t).Profiles(t.Context(), map[Profiled]int64{log: 0})[log]
			key := keyrange.Range{Lo: slot, Hi: slot}
			require.InEpsilon(t, 2*n, p.Count(keyrange.Whole(), 0, 2*n), 0.01)
			require.InEpsilon(t, n, p.Count(key, 0, 2*n), 0.15)
			require.Zero(t, p.Count(key, 0, n/2))
			require.InEpsilon(t, 1000, p.Count(key, 2*n, 2*n+1000), 0.01, "new records resemble the last ones")
		})
	}
}
