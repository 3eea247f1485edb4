package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// stoppedApart returns groups whose last member has left a partition at several offsets.
func stoppedApart(t *testing.T) map[string]*laneWorld {
	worlds := map[string]*laneWorld{"a parked key": parkedWorld(t, 1), "lanes off": parkedWorld(t, 1), "a slow lane": behind(t, 2*time.Second)}
	for _, w := range worlds {
		w.keep(0)
	}
	w := worlds["lanes off"]
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
	return worlds
}

func (w *laneWorld) fetchAllAs(clientID *string) event.ReqID {
	req := w.Request("fetch")
	w.do(event.Fetch{Req: req, ClientID: clientID, Groups: []event.FetchGroup{{Group: w.group, All: true}}})
	return req
}

func (w *laneWorld) fetchedGroup(req event.ReqID) event.FetchedGroup {
	return w.replies[req].(event.FetchResult).Groups[0]
}

func TestOneOffsetIsBelowTheLogStartOnlyIfAllLanesAre(t *testing.T) {
	for name, w := range stoppedApart(t) {
		low := w.committed(0)
		high := low + w.part(0).Spread()
		require.Greater(t, high, low+1, name)
		for _, row := range [][2]int64{{low, low}, {low + 1, low + 1}, {high, high}, {high + 1, low}} {
			w.logOf("t", 0)[0] = row[0]
			require.Equal(t, row[1], w.committed(0), "%s, log start %d", name, row[0])
			require.Equal(t, row[1], w.fetchedGroup(w.fetchAllAs(nil)).Topics[0].Partitions[0].Offset, name)
		}
	}
}

func TestNoClientGetsOneOffsetOfLanesWithoutALogStart(t *testing.T) {
	w := stoppedApart(t)["a parked key"]
	start := w.committed(0) + 10
	w.logOf("t", 0)[0] = start
	w.silent = true
	interrupted := w.fetchAllAs(new("c"))
	w.Failover(true)
	require.Equal(t, image.NotCoordinator, w.fetchedGroup(interrupted).Code)

	refused := w.fetchAllAs(new("c"))
	w.pass(3 * time.Second)
	require.Equal(t, event.FetchedGroup{Group: w.group, Code: image.CoordinatorLoadInProgress}, w.fetchedGroup(refused))

	w.silent = false
	w.answer()
	w.silent = true
	retried := w.fetchAllAs(new("c"))
	w.pass(3 * time.Second)
	require.Equal(t, start, w.fetchedGroup(retried).Topics[0].Partitions[0].Offset, "a late result serves the retry")

	w.pass(time.Minute)
	outdated := w.fetchAllAs(new("c"))
	w.pass(3 * time.Second)
	require.Equal(t, image.CoordinatorLoadInProgress, w.fetchedGroup(outdated).Code)
}

func TestAFailedLookupOfTheLogStartIsRepeated(t *testing.T) {
	w := stoppedApart(t)["a parked key"]
	start := w.committed(0) + 10
	w.logOf("t", 0)[0] = start
	w.silent = true
	req := w.fetchAllAs(nil)
	w.Step(event.OffsetsListed{Group: w.group, Answers: []event.ListedOffset{{Ask: w.asked[0], Offset: -1, Code: image.CoordinatorNotAvailable}}})
	w.asked, w.silent = nil, false
	w.pass(time.Second)
	require.Equal(t, start, w.fetchedGroup(req).Topics[0].Partitions[0].Offset)
}

func TestTheReaderOfAMergedPartitionGetsThePresentLogStart(t *testing.T) {
	w := parkedWorld(t, 1)
	w.consumers[0].silent = true
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
	w.run(15 * time.Second)
	w.requireWhole()
	start := w.committed(0) + 10
	w.logOf("t", 0)[0] = start
	require.Equal(t, start, w.committed(0))
}
