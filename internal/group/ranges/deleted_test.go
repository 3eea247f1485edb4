package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func TestADeletedTopicIsTakenFromWorkersAndKeepsItsFrontier(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	a.mustCommit(0, a.entries(0, 300, false, all))
	w.topic("t", 1, 0)
	w.settle(a)
	require.Empty(t, a.partitions())

	w.topic("t", 1, 1) // the broker was wrong
	w.settle(a)
	require.Equal(t, allSlots, a.slots(0))
	require.EqualValues(t, 300, w.part(0).Frontier.LowWatermark().Offset)
}

// besideAWorker returns a range group in which a consumer-protocol member holds partition 0.
func besideAWorker(t *testing.T) (*rangeWorld, *grouptest.Consumer, *client) {
	w, a := consumerGroup(t, nil)
	worker := w.worker("w")
	worker.rejoin()
	a.Beat("e=2 t[0]")
	a.Beat("e=2 t[0]", grouptest.Owns(0))
	w.settle(worker)
	return w, a, worker
}

func TestADeletedTopicIsTakenFromAConsumerProtocolMember(t *testing.T) {
	w, a, _ := besideAWorker(t)
	w.topic("t", 1, 0)
	a.Beat("e=2 none")
}

// A client that is given a partition of the same name in one step keeps its position.
func TestAConsumerProtocolMemberGivesUpARecreatedTopicFirst(t *testing.T) {
	for name, end := range map[string]func(*rangeWorld) []grouptest.Field{
		"it reports": func(*rangeWorld) []grouptest.Field { return []grouptest.Field{grouptest.Owns()} },
		"the old topic is dropped": func(w *rangeWorld) []grouptest.Field {
			w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}})
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, a, worker := besideAWorker(t)
			w.topic("t", 2, 2)
			w.settle(worker)
			a.Beat("e=2 none")
			a.Beat("e=2 none")
			req := a.Send(end(w)...)
			w.answer()
			require.Regexp(t, `^e=2 t\[[01]\]$`, a.Hear(req))
		})
	}
}

func TestACooperativeMemberGivesUpARecreatedTopicFirst(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	worker, plain := w.worker("w"), w.plainClient("p", "cooperative-sticky")
	worker.rejoin()
	plain.rejoin()
	w.settle(worker, plain)
	require.Len(t, plain.partitions(), 1)
	w.topic("t", 2, 2)
	w.settle(worker)
	require.Equal(t, image.RebalanceInProgress, plain.beat())
	plain.join()
	plain.sync()
	require.Empty(t, plain.partitions())
	w.settle(worker, plain)
	require.Len(t, plain.partitions(), 1)
}
