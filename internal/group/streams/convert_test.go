package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (w *world) joinClassic() event.ReqID {
	req := w.Request("classic")
	w.Step(event.Join{
		Req: req, Version: 3, Group: "g", FreshID: "x", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []image.Protocol{{Name: "stream", Metadata: grouptest.Subscription(0, "t")}},
	})
	w.Advance(0) // ends the join phase
	return req
}

func (w *world) leaveClassic(id string) image.Code {
	return ask[event.LeaveResult](w, func(req event.ReqID) event.Event {
		return event.Leave{Req: req, Version: 5, Group: "g", Members: []event.LeaveMember{{MemberID: id}}}
	}).Members[0].Code
}

func TestAnEmptyGroupChangesItsProtocolAndKeepsItsOffsets(t *testing.T) {
	w := newWorld(t)
	require.Equal(t, image.None, w.commit("", -1, 0))
	classic := w.replies[w.joinClassic()].(event.JoinResult)
	a := w.thread("a").join("69 Group g is not a streams group.")
	require.Equal(t, "Group g is not a streams group.", w.describe().Message)
	require.Equal(t, image.None, w.leaveClassic(classic.MemberID))
	a.beat("69 Group g is not a streams group.", epoch(1))

	a.join("e=2 {a0 a1}")
	require.Equal(t, int64(7), w.offset())
	require.Equal(t, image.InconsistentGroupProtocol, w.replies[w.joinClassic()].(event.JoinResult).Code)
	require.Equal(t, image.UnknownMemberID, w.leaveClassic("a"))
	require.Equal(t, image.UnknownMemberID, ask[event.HeartbeatResult](w, func(req event.ReqID) event.Event {
		return event.Heartbeat{Req: req, Group: "g", MemberID: "a", Generation: 2}
	}).Code)
	require.Equal(t, image.UnknownMemberID, ask[event.SyncResult](w, func(req event.ReqID) event.Event {
		return event.Sync{Req: req, Group: "g", MemberID: "a", Generation: 2}
	}).Code)

	a.leave()
	require.Equal(t, image.None, w.replies[w.joinClassic()].(event.JoinResult).Code)
	require.Nil(t, w.Leader.Image().Group("g").Streams)
	require.Equal(t, int64(7), w.offset())
}

func TestOfTwoProtocolsThatJoinAtOnceTheFirstWins(t *testing.T) {
	w := newWorld(t)
	w.Hold = true
	a := w.thread("a")
	first, second := a.send(a.joining), w.joinClassic()
	w.Release()
	require.Equal(t, "e=2 {a0 a1}", a.hear(first))
	require.Equal(t, image.InconsistentGroupProtocol, w.replies[second].(event.JoinResult).Code)

	w.Hold = true
	a.send(epoch(event.EpochLeave))
	first, second = w.joinClassic(), a.send(a.joining)
	w.Release()
	w.Advance(0)
	require.Equal(t, image.None, w.replies[first].(event.JoinResult).Code)
	require.Equal(t, "69 Group g is not a streams group.", a.hear(second))
}

func TestConsumerGroupsAndStreamsGroupsRefuseEachOther(t *testing.T) {
	w := newWorld(t)
	consumer := &grouptest.Consumer{World: w.World, Replies: w.replies, ID: "c"}
	w.thread("a").join("e=2 {a0 a1}").leave()
	consumer.Join("GROUP_ID_NOT_FOUND")
	require.Equal(t, "Group g is not a consumer group.", ask[event.DescribeResult](w, func(req event.ReqID) event.Event {
		return event.DescribeConsumers{Req: req, Groups: []string{"g"}}
	}).Groups[0].Message)

	w.Step(event.DeleteGroups{Req: w.Request("delete"), Groups: []string{"g"}})
	consumer.Join("e=2 t[0 1]")
	consumer.Beat("e=-1", grouptest.Epoch(event.EpochLeave))
	w.thread("a").join("69 Group g is not a streams group.")
}

func TestAStreamsGroupGetsNoLanes(t *testing.T) {
	w := newWorld(t, func(c *group.Config) {
		c.Lanes.Enabled, c.Lanes.Groups = true, func(string) bool { return true }
	})
	w.pair(nil, nil)
	w.thread("c").join("e=4 {}")
	w.Advance(5 * time.Second)
	w.shows("Reconciling 4 4")
	require.Len(t, w.noticed(event.LanesWithheld), 1)
	refusal := ask[event.SetLanesResult](w, func(req event.ReqID) event.Event { return event.SetLanes{Req: req, Group: "g", Mode: lane.On} })
	require.Equal(t, image.InvalidConfig, refusal.Code)
	require.Contains(t, refusal.Message, "it is a streams group")
}

func TestAnEmptyGroupBecomesARangeGroupAndBack(t *testing.T) {
	w := newWorld(t)
	joinRanges := func() event.JoinResult {
		return ask[event.JoinResult](w, func(req event.ReqID) event.Event {
			return event.Join{
				Req: req, Version: 3, Group: "g", FreshID: "x", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute, ProtocolType: "consumer",
				Protocols:    []image.Protocol{{Name: image.RangeProtocol, Metadata: grouptest.Subscription(0, "t")}},
				Subscription: &event.Subscription{Topics: []string{"t"}},
				Range:        &event.RangeSubscription{Workers: []keyrange.DeclaredWorker{{ID: "w", Weight: 1}}},
			}
		})
	}
	a := w.thread("a").join("e=2 {a0 a1}")
	w.commit("a", 2, 0, 1)
	require.Equal(t, image.InconsistentGroupProtocol, joinRanges().Code)
	a.leave()

	worker := joinRanges()
	require.Equal(t, image.None, worker.Code)
	require.True(t, w.Leader.Image().Group("g").IsRange())
	a.join("69 Group g is not a streams group.")
	require.Equal(t, image.None, w.leaveClassic(worker.MemberID))
	a.join("e=2 {a0 a1}")
	require.Equal(t, int64(7), w.offset())
}
