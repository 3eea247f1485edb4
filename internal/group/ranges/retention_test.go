package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// overtaken returns a group of two in which the first members have stopped committing, and the log start has passed their lanes.
func overtaken(t *testing.T, stopped int, lossKnown bool) (w *laneWorld, logStart int64) {
	t.Helper()
	w = splitWorld(t, 2)
	w.lossKnown = lossKnown
	for _, c := range w.consumers[:stopped] {
		c.silent = true
	}
	w.run(5 * time.Second)
	w.rate = 0
	logStart = int64(len(w.keys)) - 100
	w.logOf("t", 0)[0] = logStart
	w.run(10 * time.Second)
	return w, logStart
}

func (w *laneWorld) lanesReached(client image.Client) (int64, bool) {
	return w.Leader.Image().LanesReached(client, "t", w.id, 0, w.part(0).LaneAt(0), w.logOf("t", 0)[0])
}

func TestLaneOffsetsAreThoseOfTheClientsGroups(t *testing.T) {
	w, _ := overtaken(t, 1, true)
	st, id := w.Leader.Image(), w.consumers[0].client.ID
	for r := range w.part(0).Cut() {
		low, _ := w.part(0).Frontier.Low(r)
		require.Equal(t, []int64{low.Offset}, slices.Collect(maps.Values(st.LaneOffsets(id, "t", w.id, 0, r))))
	}
	whole := slices.Collect(maps.Values(st.LaneOffsets(id, "t", w.id, 0, keyrange.Whole())))
	require.Equal(t, []int64{w.part(0).Frontier.LowWatermark().Offset}, whole)
	require.Empty(t, st.LaneOffsets("another", "t", w.id, 0, keyrange.Whole()))
	require.Empty(t, st.LaneOffsets(id, "t", w.id, 1, keyrange.Whole()))
}

func TestOffsetsStayWhenTheLogStartHasPassedEveryLane(t *testing.T) {
	w, logStart := overtaken(t, 2, false)
	w.run(10 * time.Minute)
	require.Less(t, w.committed(0), logStart)
	reached, ok := w.lanesReached(w.consumers[0].client)
	require.True(t, ok)
	require.Less(t, reached, logStart-1, "so members get OFFSET_OUT_OF_RANGE")
	require.Equal(t, 1, w.noticed(event.RecordsGone))
	_, ok = w.lanesReached(image.Client{ID: "another"})
	require.False(t, ok)
}

func TestALaneWithLostRecordsGoesOnBesideOneInTheLog(t *testing.T) {
	w, logStart := overtaken(t, 1, true)
	require.GreaterOrEqual(t, w.part(0).Frontier.LowWatermark().Offset, logStart-1)
	for name, lane := range map[string]keyrange.Range{"its lane": w.part(0).LaneAt(0), "a lane of an earlier cut": {Hi: 7}} {
		reached, ok := w.Leader.Image().LanesReached(w.consumers[0].client, "t", w.id, 0, lane, logStart)
		require.True(t, ok, name)
		require.GreaterOrEqual(t, reached, logStart, "so its member gets no OFFSET_OUT_OF_RANGE in %s", name)
	}
	require.Equal(t, 1, w.noticed(event.RecordsGone))
}

func TestALaneThatMayHaveBeenQuietGoesOnAtTheLogStart(t *testing.T) {
	w, logStart := overtaken(t, 1, false)
	require.Equal(t, 1, w.noticed(event.RecordsGone))
	for range 6 {
		for r := range w.part(0).Cut() {
			if low, _ := w.part(0).Frontier.Low(r); low.Offset < int64(len(w.keys))-10 {
				require.Equal(t, w.next(r, logStart)-1, low.Offset, "a client may resume after the committed offset")
			}
		}
		logStart += 7
		w.logOf("t", 0)[0] = logStart
		w.run(5 * time.Second)
	}
	low, _ := w.part(0).Frontier.Low(keyrange.Whole())
	require.Less(t, low.Offset, logStart+10)
}

// kafkajs answers OFFSET_OUT_OF_RANGE by a commit of -2 or -1, and stops for good if that is refused.
func TestAResetByANegativeCommitGoesOnAtTheLogStart(t *testing.T) {
	w, logStart := overtaken(t, 2, false)
	for i, c := range w.consumers {
		for number := range c.positions {
			c.commitOffsets(map[int32]int64{number: int64(-1 - i)})
			l, _ := w.table().Lane(number)
			low, _ := w.part(0).Frontier.Low(l.Range)
			require.GreaterOrEqual(t, low.Offset, logStart)
			require.LessOrEqual(t, low.Offset, w.next(l.Range, logStart))
		}
	}
}
