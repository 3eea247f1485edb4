package gateway_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestAHoldOfAWholePartitionWithholdsItsRecords(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 4, lanes.key(100))
		hold := func(client string, ranges ...keyrange.Range) {
			lanes.change(func(t *lane.Table) {
				t.Holds = []lane.Hold{{Ranges: ranges, Until: time.Now().Add(time.Minute).UnixMilli(), Clients: []lane.Client{{ID: client}}}}
			})
		}
		f, all := s.fetcher().opened(), []int64{0, 1, 2, 3}
		hold("somebody else", keyrange.Whole())
		require.Equal(t, all, f.offsetsAt(0, 0))
		hold("load")
		require.Equal(t, all, f.offsetsAt(0, 0), "a hold of all lanes")

		hold("load", keyrange.Whole())
		req, began := f.request(at{"orders", 0, 0}), time.Now()
		req.MinBytes, req.MaxWaitMillis = 1, 10_000
		p := f.do(req).Topics[0].Partitions[0]
		require.Empty(t, p.RecordBatches)
		require.EqualValues(t, 4, p.HighWatermark)
		require.Positive(t, time.Since(began), "the client would spin")
		require.Equal(t, all, f.offsetsAt(100, 0))

		bubble.Advance(time.Minute)
		require.Equal(t, all, f.offsetsAt(0, 0))
	})
}

func TestAFetchAtTheOffsetOfAChallengeGetsNoRecordsAndNoReset(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 8, lanes.key(100))
		lanes.change(func(t *lane.Table) { t.Holds = []lane.Hold{lane.Challenge("g", 0, 3, "load")} })
		f := s.fetcher().opened()
		bubble.Advance(time.Minute)
		for offset := range int64(8) {
			require.Equal(t, 2 <= offset && offset <= 4, len(f.offsetsAt(0, offset)) == 0, "at %d", offset)
		}

		deleted, err := kadm.NewClient(s.direct()).DeleteRecords(t.Context(), kadm.Offsets{"orders": {0: {Topic: "orders", At: 6}}})
		require.NoError(t, cmp.Or(err, deleted.Error()))
		require.Zero(t, f.do(f.request(at{"orders", 0, 3})).Topics[0].Partitions[0].ErrorCode)
		require.Equal(t, kerr.OffsetOutOfRange.Code, f.do(f.request(at{"orders", 0, 1})).Topics[0].Partitions[0].ErrorCode, "another reader")
	})
}
