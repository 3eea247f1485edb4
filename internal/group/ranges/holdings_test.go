package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// hold reports that the guard member holds these partitions of t.
func (w *rangeWorld) hold(starts []image.Position, partitions ...int32) {
	w.T.Helper()
	for range 3 {
		req := w.Request("hold")
		w.do(event.Hold{Req: req, Group: w.group, Starts: starts, Holdings: event.Holdings{Topics: map[string]event.Held{"t": {ID: w.id, Partitions: partitions}}}})
		if !w.replies[req].(event.HoldResult).Pending {
			return
		}
	}
	w.T.Fatal("the starts are not stored")
}

// A reader lets the only member of a group follow its coordinator for a while, and returns its partitions of t.
type reader func() []int32

func classicReader(w *rangeWorld) reader {
	c, seen := w.plainClient("p", "range"), int32(0)
	var has []int32
	return func() []int32 {
		count := w.Leader.Image().Topic("t").Partitions
		all := []image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1, 2, 3}[:count]}}
		if seen == count && c.beat() == image.None {
			return has
		}
		j := c.joinEvent()
		j.Protocols[0].Metadata = grouptest.Subscription(0, "t")
		w.do(j)
		w.pass(time.Second)
		r := w.replies[j.Req].(event.JoinResult)
		c.id, c.generation, c.protocol = r.MemberID, r.Generation, *r.ProtocolName
		s := c.syncEvent()
		s.Assignments = []image.Assignment{{MemberID: c.id, Bytes: consumerproto.EncodeAssignment(all)}}
		w.do(s)
		seen, has = count, nil
		if sets, _ := consumerproto.ReadAssignment(w.replies[s.Req].(event.SyncResult).Assignment); len(sets) > 0 {
			has = sets[0].Partitions
		}
		return has
	}
}

func consumerReader(w *rangeWorld) reader {
	c := w.consumer("c")
	var has []int32
	return func() []int32 {
		for range 3 {
			req := c.Send(grouptest.Full(has...))
			w.pass(2 * time.Second)
			require.Contains(w.T, c.Hear(req), "e=")
			has = nil
			for _, t := range w.replies[req].(*event.ConsumerHeartbeatResult).Assignment {
				has = t.Partitions
			}
		}
		return has
	}
}

func workerReader(w *rangeWorld) reader {
	c := w.worker("a")
	c.rejoin()
	return func() []int32 {
		w.settle(c)
		return slices.Sorted(slices.Values(c.partitions()))
	}
}

// forEachKind runs a test with a guarded group whose member has the only partition of t.
func forEachKind(t *testing.T, test func(*testing.T, *rangeWorld, reader)) {
	for name, newReader := range map[string]func(*rangeWorld) reader{"classic": classicReader, "consumer": consumerReader, "range": workerReader} {
		t.Run(name, func(t *testing.T) {
			w := newRangeWorld(t, rangeConfig(), 1)
			w.do(event.Replicate{Req: w.Request("home"), Records: []image.Record{&image.Home{Group: w.group, Phase: home.Guarded, Epoch: 1}}})
			w.hold(nil, 0)
			read := newReader(w)
			require.Equal(t, []int32{0}, read())
			test(t, w, read)
		})
	}
}

func TestMembersGetOnlyWhatTheGuardMemberHolds(t *testing.T) {
	forEachKind(t, func(t *testing.T, w *rangeWorld, read reader) {
		w.topic("t", 1, 4)
		require.Equal(t, []int32{0}, read())
		w.hold(nil, 0, 2)
		require.Equal(t, []int32{0, 2}, read())
		generation := w.image().Generation
		w.hold(nil, 0, 2)
		read()
		require.Equal(t, generation, w.image().Generation, "a repeated report has caused a rebalance")
		w.hold(nil, 0, 1, 2, 3)
		require.Equal(t, []int32{0, 1, 2, 3}, read())
	})
}

func TestANewLeaderAssignsNoNewPartitionUntilItKnowsTheHoldings(t *testing.T) {
	forEachKind(t, func(t *testing.T, w *rangeWorld, read reader) {
		w.topic("t", 1, 2)
		require.Equal(t, []int32{0}, read())
		w.Failover(true)
		w.topic("t", 1, 4)
		require.Subset(t, []int32{0}, read())
		w.hold(nil, 0)
		require.Equal(t, []int32{0}, read())
		w.Failover(true)
		w.hold(nil, 0)
		require.Equal(t, []int32{0}, read())
		w.hold(nil, 0, 1, 2, 3)
		require.Equal(t, []int32{0, 1, 2, 3}, read())
	})
}

func TestAWithheldPartitionBeginsAtItsStart(t *testing.T) {
	forEachKind(t, func(t *testing.T, w *rangeWorld, read reader) {
		w.topic("t", 1, 2)
		w.logOf("t", 1)[1] = 100
		read()
		w.hold([]image.Position{{Topic: "t", ID: w.id, Partition: 1, Start: 7, Resume: 7, Exact: true}}, 0)
		w.Failover(true)
		w.hold(nil, 0, 1)
		require.Equal(t, []int32{0, 1}, read())
		req := w.Request("fetch")
		w.do(event.Fetch{Req: req, ClientID: &w.image().Members[0].Client.ID, Groups: []event.FetchGroup{
			{Group: w.group, MemberEpoch: -1, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{1}}}},
		}})
		require.EqualValues(t, 7, w.replies[req].(event.FetchResult).Groups[0].Topics[0].Partitions[0].Offset)
	})
}

func TestAGroupWithoutAGuardMemberAssignsAll(t *testing.T) {
	forEachKind(t, func(t *testing.T, w *rangeWorld, read reader) {
		w.topic("t", 1, 2)
		read()
		w.do(event.Hold{Req: w.Request("hold"), Group: w.group, Holdings: event.Holdings{Open: true}})
		require.Equal(t, []int32{0, 1}, read())
	})
}

// The member is idle because it has no partition yet, and not because too many members share one.
func TestAMemberOfAWithheldTopicIsNotReportedAsOneTooMany(t *testing.T) {
	w := newLaneWorld(t)
	w.add(2)
	w.run(time.Minute)
	require.NotNil(t, w.part(0).Lanes)
	w.do(event.Replicate{Req: w.Request("home"), Records: []image.Record{&image.Home{Group: w.group, Phase: home.Guarded, Epoch: 1}}})
	w.hold(nil, 0)
	w.do(event.TopicSeen{Name: "u", ID: image.TopicID{9}, Partitions: 1})
	w.topics = []string{"u"}
	w.add(1)
	require.NotContains(t, w.notes(), "at most share a partition")
}
