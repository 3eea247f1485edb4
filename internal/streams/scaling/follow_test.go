package scaling

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func inScaledWorld(t *testing.T, test func(*testing.T, *world)) {
	t.Helper()
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining, scale.Cut, scale.Copied, scale.Shown, scale.Open))
		w.with(func() { w.group.Inputs = []string{"orders"} })
		test(t, w)
	})
}

// after returns the record once the driver has seen a change of the world.
func (w *world) after(change func()) *scale.App {
	w.with(change)
	time.Sleep(2 * upkeepBackoff)
	synctest.Wait()
	return w.app()
}

func (w *world) grow() {
	w.group.Changed = []scale.Input{{Topic: "orders", ID: [16]byte{1}, Partitions: 3}}
}

func TestTasksAreLevelledBeforeTheyFollowAGrowth(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.with(func() { w.offsets = []scale.Offset{{Offset: 9}} })
		levelling := w.after(w.grow)
		require.Equal(t, scale.Input{Topic: "orders", ID: [16]byte{1}, Partitions: 3, Growths: 1, Levels: []scale.Level{{FormerCount: 1, End: 9}}}, levelling.Inputs[0])
		require.Equal(t, scale.Open, levelling.Phase)
		require.Same(t, levelling, w.after(func() { w.offsets = []scale.Offset{{Offset: 8}, {Partition: 3, Offset: 12}} }))

		draining := w.after(func() {
			w.offsets = []scale.Offset{{Offset: 9}, {Partition: 3, Offset: 12}}
			w.group.Undrained = "a member has a task"
		})
		require.Equal(t, scale.Draining, draining.Phase)
		require.Equal(t, levelling.Inputs, draining.Inputs)

		grown := w.after(func() { w.group.Undrained = "" })
		require.Equal(t, scale.Input{Topic: "orders", ID: [16]byte{1}, Partitions: 3, Growths: 1}, grown.Inputs[0])
		require.Equal(t, scale.Open, grown.Phase)
	})
}

func TestAGrowthThatCannotBeFollowedNamesItsRemedy(t *testing.T) {
	for remedy, obstacle := range map[string]func(*world){
		"streams undo billing":         func(w *world) { w.internal = []string{"sums"} },
		"coordinatord cluster members": func(w *world) { w.down = errDown },
	} {
		inScaledWorld(t, func(t *testing.T, w *world) {
			before := w.after(func() { obstacle(w) })
			require.Same(t, before, w.after(w.grow))
			require.Contains(t, w.Withheld(before), remedy)
			grown := w.after(func() {
				w.internal = nil
				w.down = nil
			})
			require.EqualValues(t, 3, grown.Inputs[0].Partitions)
			require.Empty(t, w.Withheld(grown))
		})
	}
}

func TestARecreatedRepartitionTopicIsFollowed(t *testing.T) {
	const name = "billing-x-repartition"
	topic := func(id byte, partitions int32) []scale.Input {
		return []scale.Input{{Topic: name, ID: [16]byte{id}, Partitions: partitions, Repartition: true}}
	}
	inScaledWorld(t, func(t *testing.T, w *world) {
		require.Nil(t, w.after(func() { w.group.Unlisted, w.down = topic(3, 1), errDown }).Input(name), "that daemon would serve it whole")
		listed := w.after(func() { w.down = nil })
		require.Same(t, listed, w.after(func() { w.group.Unlisted, w.group.Changed = nil, topic(4, 1) }), "a broker may lag")
		require.Equal(t, &topic(4, 1)[0], w.after(func() { w.gone = true }).Input(name))
		require.True(t, w.after(func() { w.group.Changed = topic(5, 2) }).ReadsWhole(name))
	})
}

func TestAnUnusedSourceLeavesTheRecord(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.after(func() { w.group.Unlisted = []scale.Input{{Topic: "sales", ID: [16]byte{3}, Partitions: 1}} })
		require.Nil(t, w.after(func() { w.group.Unused = []string{"orders"} }).Input("orders"))
	})
}

func TestAPrefixIsNarrowedOnlyIfTheMembersStayInScope(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		const likeADefault = "till-7-0f8fad5b-d9cb-469f-a165-70867728950e-StreamThread-1-consumer"
		change := scale.Change{App: *w.after(func() { w.group.ClientIDs = []string{likeADefault} })}
		change.ClientIDs = []string{"till"}
		require.NoError(t, w.Change(t.Context(), &change, ""))
		require.True(t, w.after(func() { w.group.ClientIDs = nil }).InScope(likeADefault))
		require.True(t, w.after(func() { w.group.ClientIDs = []string{likeADefault} }).InScope(likeADefault))
		require.False(t, w.after(func() { w.group.ClientIDs = []string{"till-StreamThread-1-consumer"} }).InScope(likeADefault))
	})
}

func TestAPrefixStaysWideWhileTheApplicationIsStopped(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		const likeADefault = "till-7-0f8fad5b-d9cb-469f-a165-70867728950e-StreamThread-1-consumer"
		declare := func(prefix string, members ...string) {
			change := scale.Change{App: *w.after(func() { w.group.ClientIDs = members }).Clone()}
			change.ClientIDs = append(change.ClientIDs, prefix)
			require.NoError(t, w.Change(t.Context(), &change, ""))
		}
		declare("till", likeADefault)
		declare("till2")
		require.True(t, w.app().InScope(likeADefault))
	})
}

func TestEachPartitionIsLevelledByItself(t *testing.T) {
	in := scale.Input{Partitions: 3}
	follow := func(partitions int32, committed ...int64) []scale.Level {
		var offsets []scale.Offset
		for task, offset := range committed {
			offsets = append(offsets, scale.Offset{Partition: int32(task), Offset: offset})
		}
		in = in.Follow(partitions, 2, offsets, func(int32) int64 { return -1 })
		return in.Levels
	}
	slow := scale.Level{FormerCount: 3, End: 9}
	require.Equal(t, []scale.Level{slow, {Partition: 1, FormerCount: 3, End: 7}}, follow(4, 5, 7, -1, 9, 6, -1))
	require.Equal(t, []scale.Level{slow}, follow(4, 5, 7, -1, 0, 9, 8, 1, 4))
	require.Equal(t, []scale.Level{slow, {Partition: 3, FormerCount: 4, End: 4}}, follow(5, 5, 7, 1, 0, 9, 7, 1, 4))
}

func TestATaskWithoutACommitIsLevelOnlyIfItHasBegunBeyondTheEnd(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.with(func() { w.offsets = []scale.Offset{{Offset: 9}} })
		levelling := w.after(w.grow)
		require.Same(t, levelling, w.after(func() { w.starts = scale.Starts{0: 9, 3: 8} }))

		restarted := w.after(func() { w.starts = nil })
		require.Greater(t, restarted.Sequence, levelling.Sequence, "a pause lets the tasks begin again")
		require.Equal(t, levelling.Inputs, restarted.Inputs)
		require.Same(t, restarted, w.after(func() {}))

		require.Empty(t, w.after(func() { w.starts = scale.Starts{3: 9} }).Inputs[0].Levels)
	})
}

func TestASourceIsRetiredUntilMembersReadItAgain(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.after(func() { w.group.Unlisted = []scale.Input{{Topic: "sales", ID: [16]byte{3}, Partitions: 1}} })
		retired := func(members int, inputs ...string) bool {
			return w.after(func() { w.group.Members, w.group.Inputs = members, inputs }).Input("sales").Retired
		}
		require.False(t, retired(0, "orders"))
		require.True(t, retired(1, "orders"))
		require.True(t, retired(0, "orders", "sales"), "a stopped group shows the topics with offsets")
		require.False(t, retired(1, "orders", "sales"))
	})
}

// On Kafka, a repartition topic of fixed size lets the input before it grow.
func TestAGrowthIsFollowedIfAllStateIsInOtherPartsThatAreKept(t *testing.T) {
	const fixed = "billing-x-repartition"
	inScaledWorld(t, func(t *testing.T, w *world) {
		before := w.after(func() {
			w.group.Unlisted = []scale.Input{{Topic: fixed, ID: [16]byte{3}, Partitions: 4, Repartition: true, Kept: 1}}
			w.internal = []string{fixed, "sums"}
		})
		w.with(func() { w.group.Unlisted = nil })
		require.Same(t, before, w.after(w.grow))
		require.Contains(t, w.Withheld(before), "state in sums")
		require.Same(t, before, w.after(func() { w.group.Kept = []string{"sums", "orders"} }), "the input's own tasks have state")
		require.EqualValues(t, 3, w.after(func() { w.group.Kept = []string{"sums"} }).Input("orders").Partitions)
	})
}
