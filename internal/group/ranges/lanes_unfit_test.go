package ranges_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// besideAView returns a world with two members on lanes, in which v is a view of another topic, and t.x2 one of theirs.
func besideAView(t *testing.T) *laneWorld {
	w := newLaneWorld(t, func(cfg *group.Config) {
		views := map[string]string{"v": "other", "t.x2": "t"}
		cfg.IsView = func(name string) bool { return views[name] != "" }
		cfg.TopicOfView = func(name string) string { return views[name] }
	})
	w.add(1)
	w.run(2 * time.Second)
	w.add(1)
	w.run(8 * time.Second)
	return w
}

func stoppedUneven(t *testing.T) *laneWorld {
	w := besideAView(t)
	w.rate, w.slowKey = 100, 7
	w.run(25 * time.Second)
	w.rate, w.slowKey = 1, -1
	w.keep(0)
	w.run(15 * time.Second)
	require.Positive(t, w.image().LaneSpread())
	return w
}

// tryJoin returns the code of a new member's join; none if it waits for a rebalance.
func (w *laneWorld) tryJoin(assignor string, topics ...string) image.Code {
	w.joins++
	req := w.Request("join")
	w.do(event.Join{
		Req: req, Version: 3, Group: w.group, Client: image.Client{ID: "new", Host: "/h"}, SessionTimeout: 45 * time.Second,
		RebalanceTimeout: time.Minute, ProtocolType: "consumer", FreshID: fmt.Sprint(w.joins), Subscription: &event.Subscription{Topics: topics},
		Protocols: []image.Protocol{{Name: assignor, Metadata: grouptest.Subscription(0, topics...)}},
	})
	r, _ := w.replies[req].(event.JoinResult)
	return r.Code
}

func (w *laneWorld) requireToldWhy(t *testing.T, pattern string) {
	t.Helper()
	require.Regexp(t, pattern, fmt.Sprint(w.describe().Lanes.Notes))
	require.True(t, slices.ContainsFunc(w.told, func(n event.Notice) bool {
		return n.Kind == event.LanesWithheld && slices.Contains(w.describe().Lanes.Notes, n.Reason)
	}), "it is logged as a warning")
}

func TestAMemberThatCannotHoldLanesRepeatsNothingWithoutConsent(t *testing.T) {
	t.Run("the former members level the lanes", func(t *testing.T) {
		w := stoppedUneven(t)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t", "v"))
		w.requireToldWhy(t, fmt.Sprint("view v.* up to ", w.image().LaneSpread(), " records.*lanes disable"))
		w.setMode(lane.Off)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t", "v"))
		w.add(2)
		w.awaitWhole()
		require.Zero(t, w.finish())
		w.keep(0)
		require.Equal(t, image.None, w.tryJoin("range", "t", "v"))
		require.Empty(t, w.describe().Lanes.Notes)
	})
	t.Run("an operator consents", func(t *testing.T) {
		w := stoppedUneven(t)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("own", "t"))
		w.requireToldWhy(t, "own assignor.*--force")
		w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
		require.Equal(t, image.None, w.tryJoin("own", "t"))
	})
	t.Run("a view of the same topic", func(t *testing.T) {
		w := stoppedUneven(t)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t.x2"))
		w.requireToldWhy(t, "view t.x2.*--force")
		w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
		require.Equal(t, image.None, w.tryJoin("range", "t.x2"))
	})
	t.Run("the consumer protocol", func(t *testing.T) {
		w := stoppedUneven(t)
		req := w.Request("heartbeat")
		w.do(&event.ConsumerHeartbeat{Req: req, Version: 1, Group: w.group, MemberID: "a", RebalanceTimeout: 60000, Topics: []string{"t", "v"}, Owned: []event.TopicPartitions{}})
		require.Equal(t, image.InvalidRequest, w.replies[req].(*event.ConsumerHeartbeatResult).Code)
		w.requireToldWhy(t, "view v")
	})
	t.Run("another member reads the view", func(t *testing.T) {
		w := stoppedUneven(t)
		w.topics = []string{"v"}
		w.add(1)
		require.NotEqual(t, image.None, w.tryJoin("range", "t"), "the first is still joining")
		w.run(10 * time.Second)
		require.Len(t, w.image().Members, 1, "it does not read the uneven topic")
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t"))
	})
	t.Run("a key is parked", func(t *testing.T) {
		w := besideAView(t)
		w.park(badKey)
		w.run(20 * time.Second)
		w.keep(0)
		w.run(15 * time.Second)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t", "v"))
		w.requireToldWhy(t, "parked key")
		require.Len(t, w.describe().Parked, 1)
	})
	t.Run("everything was processed", func(t *testing.T) {
		w := besideAView(t)
		w.rate = 0
		w.run(laneStep)
		for _, c := range w.consumers {
			require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
		}
		w.keep(0)
		require.Equal(t, image.CoordinatorLoadInProgress, w.tryJoin("range", "t", "v"))
		w.run(5 * time.Second)
		require.Equal(t, image.None, w.tryJoin("range", "t", "v"))
	})
	t.Run("a rolling deploy", func(t *testing.T) {
		w := besideAView(t)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t", "v"))
		w.requireToldWhy(t, "view v.*lanes disable")
		w.setMode(lane.Off)
		w.awaitWhole()
		w.run(time.Minute)
		require.Equal(t, image.InconsistentGroupProtocol, w.tryJoin("range", "t", "v"))
		w.requireToldWhy(t, "view v.*stop them")
		w.keep(0)
		require.Equal(t, image.None, w.tryJoin("range", "t", "v"))
	})
}
