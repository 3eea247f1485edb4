package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// closedWorld has the closed group g, whose member has not been removed yet.
type closedWorld struct {
	*grouptest.World
	replies map[event.ReqID]event.Result
	member  grouptest.Consumer
}

func newClosedWorld(t *testing.T) *closedWorld {
	t.Helper()
	w := &closedWorld{World: grouptest.NewWorld(t, group.DefaultConfig()), replies: map[event.ReqID]event.Result{}}
	w.OnReply = func(r event.Reply) { w.replies[r.Req] = r.Result }
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.member = grouptest.Consumer{World: w.World, Replies: w.replies, ID: "m"}
	joined := w.member.Send(grouptest.Full())
	w.Advance(5 * time.Second)
	require.Contains(t, w.member.Hear(joined), "e=")
	w.Step(event.Release{Req: w.Request("close"), Group: "g", Step: event.ReleaseClose})
	return w
}

// assertGets sends each kind of request of a member that a closed group refuses.
func (w *closedWorld) assertGets(id string, want image.Code) {
	w.T.Helper()
	commit := event.Commit{Req: w.Request("commit"), Version: 9, Group: "g", MemberID: id, Generation: w.member.Epoch}
	w.Step(&commit)
	assert.Equal(w.T, want, w.replies[commit.Req].(*event.CommitResult).Code, "OffsetCommit")
	commit.Req, commit.Version = w.Request("txn"), 4
	w.Step(&event.TxnCommit{Commit: commit, Txn: image.Txn{TransactionalID: "tx", ProducerID: 1}})
	assert.Equal(w.T, want, w.replies[commit.Req].(*event.CommitResult).Code, "TxnOffsetCommit")
	for _, epoch := range []int32{w.member.Epoch, event.EpochLeave} {
		consumer := &event.ConsumerHeartbeat{Req: w.Request("consumer"), Group: "g", MemberID: id, Epoch: epoch}
		w.Step(consumer)
		assert.Equal(w.T, want, w.replies[consumer.Req].(*event.ConsumerHeartbeatResult).Code, "ConsumerGroupHeartbeat in epoch %d", epoch)
		streams := &event.StreamsHeartbeat{Req: w.Request("streams"), Group: "g", MemberID: id, Epoch: epoch, Lists: event.NoLists()}
		w.Step(streams)
		assert.Equal(w.T, want, w.replies[streams.Req].(*event.StreamsHeartbeatResult).Code, "StreamsGroupHeartbeat in epoch %d", epoch)
	}
}

func TestClosedGroupFencesAnExpiredMember(t *testing.T) {
	w := newClosedWorld(t)
	w.Advance(time.Minute)
	w.assertGets("m", image.UnknownMemberID)
	w.member.Beat(image.CoordinatorLoadInProgress.String(), grouptest.Full(), grouptest.Epoch(event.EpochJoin))
}

func TestClosedGroupFencesAMemberOnceItsRemovalIsStored(t *testing.T) {
	w := newClosedWorld(t)
	w.assertGets("m", image.CoordinatorLoadInProgress)
	w.assertGets("other", image.UnknownMemberID)
	w.Hold = true
	w.Step(event.Leave{Req: w.Request("leave"), Version: 5, Group: "g", Members: []event.LeaveMember{{MemberID: "m"}}})
	w.assertGets("m", image.CoordinatorLoadInProgress)
	w.Release()
	w.assertGets("m", image.UnknownMemberID)
}

func TestClosedGroupFencesNoMemberOfKafka(t *testing.T) {
	w := newClosedWorld(t)
	w.Step(event.Replicate{Req: w.Request("home"), Records: []image.Record{&image.Home{Group: "g", Phase: home.OnKafka, Epoch: 1}}})
	w.assertGets("other", image.CoordinatorLoadInProgress)
}
