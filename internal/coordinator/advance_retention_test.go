package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// commitAt commits a virtual partition as the member, or without one.
func (w *quietWorld) commitAt(partition int32, offset int64) {
	generation := w.generation
	if w.id == "" {
		generation = -1
	}
	require.Zero(w.t, commitCode(w.t, w.send(commitRequest("g", w.id, generation, orders.Name, partition, offset), 8)))
}

// inLog asks about a fetch of the virtual partition 1 in a log that starts at 300.
func (w *quietWorld) inLog(clientID string, offset int64) bool {
	return w.advancer.GroupInLog(ViewFetch{ClientID: clientID, View: orders.Name, Partition: 1, Offset: offset, LogStart: 300})
}

// stoppedAt adds a group without members that has committed one offset in the virtual partitions 0 and 1.
func (w *quietWorld) stoppedAt(offset int64) {
	for partition := range int32(2) {
		require.Zero(w.t, commitCode(w.t, w.send(commitRequest("stopped", "", -1, orders.Name, partition, offset), 8)))
	}
}

// makeStatic gives the member of g an instance id.
func (w *quietWorld) makeStatic() {
	w.loop.ReadImage(func(st *image.State) { st.Group("g").Members[0].InstanceID = new("pod-0") })
}

func TestAHealthyGroupHidesNoLossOfAnother(t *testing.T) {
	quietTest(t, "it has begun later", func(t *testing.T, w *quietWorld) {
		w.high = 400
		w.begin(350, 0, 1, 2)
		w.commitAt(0, 400)
		w.stoppedAt(100)
		require.False(t, w.inLog("client", 100), "its start is not stored yet")
		w.rounds(2)
		require.False(t, w.inLog("client", 100))
		require.False(t, w.inLog("client", 20), "a reader without a group")
		w.makeStatic()
		require.False(t, w.inLog("stranger", 20))
	})
	quietTest(t, "it has a static member", func(t *testing.T, w *quietWorld) {
		w.join()
		w.makeStatic()
		w.commitAt(0, 400)
		w.commitAt(1, 100)
		w.commitAt(3, 100)
		require.True(t, w.inLog("successor", 150))
		unowned := ViewFetch{ClientID: "successor", View: orders.Name, Partition: 3, Offset: 150, LogStart: 300}
		require.False(t, w.advancer.GroupInLog(unowned))
		w.stoppedAt(150)
		require.False(t, w.inLog("successor", 150))
		require.True(t, w.inLog("client", 150), "a stopped group must not make a member skip records")
	})
	quietTest(t, "it assigns itself only another virtual partition", func(t *testing.T, w *quietWorld) {
		w.commitAt(0, 400)
		w.rounds(2)
		require.False(t, w.inLog("any", 150))
	})
}

func TestWhetherTheGroupOfAFetchIsInsideTheLog(t *testing.T) {
	quietTest(t, "a member", func(t *testing.T, w *quietWorld) {
		require.False(t, w.inLog("client", 100), "there is no group")
		w.join()
		w.commitAt(1, 100)
		w.commitAt(0, 298)
		require.False(t, w.inLog("client", 100), "the log start has passed all commits")
		w.commitAt(0, 299)
		require.True(t, w.inLog("client", 100), "some clients commit their last processed offset")
		require.True(t, w.inLog("client", 150), "it has fetched beyond its commit")
		require.False(t, w.inLog("client", 99), "it has sought there, or is a namesake of another group")
		require.False(t, w.inLog("stranger", 150))
	})
	quietTest(t, "a consumer that assigns partitions itself", func(t *testing.T, w *quietWorld) {
		w.high = 400
		w.records = []int64{200}
		w.commitAt(1, 100)
		w.commitAt(0, 400)
		require.True(t, w.inLog("any", 100))
		require.True(t, w.inLog("any", 150), "it has fetched beyond its commit")
		require.False(t, w.inLog("any", 99))
		w.rounds(2)
		require.True(t, w.inLog("any", int64(w.told("any", 1))), "its offset has been advanced")
		require.True(t, w.inLog("any", 100))
		require.True(t, w.inLog("any", 250))
		w.stoppedAt(250)
		require.False(t, w.inLog("any", 250), "another group resumes there")
	})
	quietTest(t, "retention has passed a member's start before its first commit", func(t *testing.T, w *quietWorld) {
		w.high = 400
		w.begin(300, 0, 1, 2) // an earlier start is stored as the log start
		w.commitAt(0, 400)
		w.rounds(2)
		require.True(t, w.inLog("client", 100))
		require.False(t, w.inLog("stranger", 100))
	})
	quietTest(t, "a consumer that assigns partitions itself has a namesake that is stuck", func(t *testing.T, w *quietWorld) {
		w.join()
		w.commitAt(0, 100)
		w.commitAt(1, 100)
		for partition, offset := range []int64{400, 100} {
			require.Zero(t, commitCode(t, w.send(commitRequest("assigned", "", -1, orders.Name, int32(partition), offset), 8)))
		}
		require.True(t, w.inLog("client", 100))
	})
	quietTest(t, "the daemon has advanced a stopped group", func(t *testing.T, w *quietWorld) {
		w.high, w.records = 400, nil
		w.commitAt(0, 100)
		w.commitAt(1, 100)
		w.rounds(2)
		require.Equal(t, 400, w.offsetFor("tool"))
		w.join()
		require.False(t, w.inLog("client", 100))
	})
}
