package consumer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestADeletedTopicLeavesTheAssignmentAndKeepsItsOffsets(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=2", owns(0, 1, 2, 3))
	require.Equal(t, image.None, a.Commit(2, 0))
	w.topic("t", 1, 0)
	w.restart()
	a.Beat("e=2 none")
	a.Beat("e=3", owns())
	require.Len(t, w.Leader.Image().Group("g").Topics, 1)

	w.topic("t", 1, 4) // the broker was wrong
	a.Beat("e=4 t[0 1 2 3]")
	w.topic("t", 1, 0)
	a.Beat("e=5 none")
	w.Step(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}})
	a.Beat("e=5")
}

func TestALateDeletionSparesTheNewTopic(t *testing.T) {
	w := newWorld(t)
	w.topic("t", 2, 2)
	w.topic("t", 1, 0)
	w.consumer("a").Join("e=2 t[0 1]")
}

func TestNoAnswerHasADeadTopicID(t *testing.T) {
	for name, partitions := range map[string]struct {
		id    byte
		count int32
	}{"deleted": {1, 0}, "recreated": {2, 4}} {
		t.Run(name+" during a revocation", func(t *testing.T) {
			w := newWorld(t)
			a, _ := w.revoking()
			w.topic("t", partitions.id, partitions.count)
			a.Beat("e=2 none", full(0, 1, 2, 3))
		})
		t.Run(name+" while the target is delayed", func(t *testing.T) {
			w := newWorld(t, func(c *group.Config) { c.Consumer.AssignmentInterval = time.Second })
			a := w.static("a")
			a.Join("e=2 t[0 1 2 3]")
			w.topic("t", partitions.id, partitions.count)
			a.Beat("e=2 none", full(0, 1, 2, 3))
			a.Beat("e=-2", away)
			w.static("b").Join("e=2 none")
		})
	}
}

func TestOnlyItsHolderWaitsForADeadTopicID(t *testing.T) {
	w := newWorld(t)
	a, b := w.consumer("a"), w.consumer("b")
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=2", owns(0, 1, 2, 3))
	w.topic("t", 2, 4)
	b.Join("e=3 t[2 3]")
	a.Beat("e=2 none")
	a.Beat("e=2") // without this step a client carries its position over to the new topic
	a.Beat("e=3 t[0 1]", owns())
}

// A client that could not resolve an id has nothing to give up, and so sends no new report.
func TestADeadTopicIDThatWasNeverReportedIsNotAwaited(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	w.topic("t", 2, 2)
	a.Beat("e=3 t[0 1]")
}

// A commit names its topic, so the caller gives it the id that the name has now.
func TestAPositionInADeletedTopicIsNotCommittedToItsSuccessor(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=2", owns(0, 1, 2, 3))
	w.topic("t", 2, 4)
	commit := func(offset int64) (fetched int64) {
		topic := image.OffsetTopic{Name: "t", ID: image.TopicID{15: 2}, Partitions: []image.OffsetPartition{{Offset: offset}}}
		req := w.Request("commit")
		w.Step(&event.Commit{Req: req, Version: 9, Group: "g", MemberID: "a", Generation: a.Epoch, Retention: -1, Topics: []image.OffsetTopic{topic}})
		require.Equal(t, image.None, w.replies[req].(*event.CommitResult).Code)
		im := w.Leader.Image().Group("g")
		if at, ok := im.TopicIndex("t", topic.ID); ok {
			stored, _ := im.Topics[at].Get(0)
			return stored.Offset
		}
		return -1
	}
	require.EqualValues(t, -1, commit(5))
	a.Beat("e=2 none")
	require.EqualValues(t, -1, commit(6), "on revocation")
	a.Beat("e=3 t[0 1 2 3]", owns())
	require.EqualValues(t, 7, commit(7))
}
