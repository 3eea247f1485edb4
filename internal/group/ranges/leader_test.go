package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestLeaderChangeWhileARangeDrains(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	since := w.part(0).Drains[0].Since
	w.pass(5 * time.Second)
	w.Failover(false)
	w.answer()
	assert.Equal(t, since, w.part(0).Drains[0].Since)
	require.Equal(t, image.None, a.beat(), "it knows what it has to give")
	require.Equal(t, image.None, b.beat())
	a.release(0, 10)
	getsIt(t, w, b)
}

func TestLeaderChangeGivesFullSessions(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	w.pass(29 * time.Second)
	w.Failover(false)
	w.pass(29 * time.Second)
	require.Equal(t, image.None, a.beat())
	w.pass(2 * time.Second)
	assert.Len(t, w.image().Members, 1, "b has had its session")
	assert.Equal(t, image.UnknownMemberID, b.beat())
}

func TestLeaderChangeWhileAHandOverIsPrepared(t *testing.T) {
	w, ranged, p, part := aligning(t, rangeConfig())
	high, _ := w.part(part).Frontier.High(keyrange.Whole())
	var told *client
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
			told = c
			break
		}
	}
	require.NotNil(t, told)
	w.Failover(false)
	w.answer()
	for range 20 {
		for _, c := range append([]*client{p}, ranged...) {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
			}
			for _, r := range w.part(part).Drains {
				require.Equal(t, high.Offset, r.Until, "it goes on to the same offset")
			}
			if e := c.entries(part, high.Offset, true, draining); !c.plain && len(e) > 0 {
				c.mustCommit(part, e)
				c.forget(part)
			}
		}
		w.pass(time.Second)
	}
	require.True(t, p.hasWhole(part))
	assert.Equal(t, high.Offset, w.part(part).Frontier.LowWatermark().Offset)
	assert.Equal(t, 1, w.part(part).Frontier.Len())
}

func TestLeaderChangeInTheMiddleOfAJoin(t *testing.T) {
	w, a, _ := pair(t, rangeConfig())
	c := w.worker("c")
	w.Hold = true
	j := c.joinEvent()
	w.do(j)
	w.Failover(true) // the record is committed, the answer is not
	require.Equal(t, image.NotCoordinator, w.replies[j.Req].(event.JoinResult).Code)
	require.Len(t, w.image().Members, 3)
	w.Hold = false
	c.rejoin() // it simply sends again, as a new member
	assert.Equal(t, 1, w.noticed(event.WorkerFenced), "its first self is fenced")
	require.Len(t, w.image().Members, 3)
	a.beat()
	for range 8 {
		w.pass(4 * time.Second)
		a.beat()
		c.beat()
	}
	assert.Len(t, w.image().Members, 2, "b has been silent")
}

func TestProposalThatFailsIsDecidedAnew(t *testing.T) {
	w, a, _ := pair(t, rangeConfig())
	w.Hold = true
	c := w.worker("c")
	j := c.joinEvent()
	w.do(j)
	require.Len(t, w.Pending, 1)
	lost := w.Pending[0]
	w.Pending = nil
	w.do(event.ProposalFailed{Token: lost.Token, Err: image.CoordinatorNotAvailable})
	require.Equal(t, image.CoordinatorNotAvailable, w.replies[j.Req].(event.JoinResult).Code)
	w.Apply(lost.Record) // it is committed all the same
	w.Hold = false
	require.NotEqual(t, image.UnknownMemberID, a.beat())
	require.Len(t, awake(w.Leader).Members, 3, "the members are those of the image")
	c.rejoin()
	require.Len(t, w.image().Members, 3)
}

// A process that was replaced is to end. If it were told that it is not known it would replace the new one, and so on.
func TestStaticMemberReplacedByAProposalTakenForFailedIsFenced(t *testing.T) {
	for _, request := range []string{"heartbeat", "sync"} {
		t.Run(request, func(t *testing.T) {
			w := newRangeWorld(t, rangeConfig(), 1)
			a, b := w.worker("a"), w.worker("a")
			a.instance, b.instance = new("i"), new("i")
			b.joins = 10 // its ids are its own
			a.rejoin()
			if request == "sync" {
				a.join()
			}
			w.Hold = true
			w.do(b.joinEvent())
			lost := w.Pending[0]
			w.Pending = nil
			w.do(event.ProposalFailed{Token: lost.Token, Err: image.CoordinatorNotAvailable})
			w.Apply(lost.Record)
			w.Hold = false
			if request == "sync" {
				s := a.syncEvent()
				w.do(s)
				assert.Equal(t, image.FencedInstanceID, w.replies[s.Req].(event.SyncResult).Code)
				return
			}
			assert.Equal(t, image.FencedInstanceID, a.beat())
		})
	}
}

func TestStaleProposalIsDecidedAnew(t *testing.T) {
	w, _, _ := pair(t, rangeConfig())
	w.Hold = true
	c, d := w.worker("c"), w.worker("d")
	jc := c.joinEvent()
	w.do(jc)
	lost := w.Pending[0]
	w.Pending = nil
	w.do(event.ProposalFailed{Token: lost.Token, Err: image.CoordinatorNotAvailable})
	jd := d.joinEvent()
	w.do(jd) // decided on the image without c
	w.Apply(lost.Record)
	w.Hold = false
	p := w.Pending[0]
	w.Pending = nil
	w.Land(p)
	w.answer()
	r := w.replies[jd.Req].(event.JoinResult)
	require.Equal(t, image.None, r.Code)
	require.Len(t, w.image().Members, 4)
}

func TestJoinsAndSyncsShareARecord(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	w.Hold = true
	var reqs []event.ReqID
	for _, id := range []string{"c", "d", "e", "f"} {
		j := w.worker(id).joinEvent()
		w.do(j)
		reqs = append(reqs, j.Req)
	}
	require.Len(t, w.Pending, 1)
	first := w.Pending[0]
	w.Pending = nil
	w.Land(first)
	require.Len(t, w.Pending, 1, "all that came meanwhile")
	require.Len(t, w.Pending[0].Record.(*image.RangeUpdate).Members, 3)
	second := w.Pending[0]
	w.Pending = nil
	w.Land(second)
	generations := make(map[int32]bool)
	for _, req := range reqs {
		r := w.replies[req].(event.JoinResult)
		require.Equal(t, image.None, r.Code)
		generations[r.Generation] = true
	}
	assert.Len(t, generations, 4, "each has a generation of its own")
	w.Hold = false
	assert.NotEqual(t, image.UnknownMemberID, a.beat())
	assert.NotEqual(t, image.UnknownMemberID, b.beat())
}

func TestDescribeRangeGroup(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	d := event.Describe{Req: w.Request("describe"), Groups: []string{"g"}}
	w.do(d)
	g := w.replies[d.Req].(event.DescribeResult).Groups[0]
	assert.Equal(t, "Stable", g.State)
	assert.Equal(t, image.RangeProtocol, g.Protocol)
	require.Len(t, g.Members, 2)
	assert.NotNil(t, g.Members[0].Shared)
	require.Len(t, g.Shared.Partitions, 1)
	p := g.Shared.Partitions[0]
	require.Len(t, p.Ranges, 2)
	var states []event.RangeState
	for _, r := range p.Ranges {
		states = append(states, r.State)
		if r.State == event.RangeDraining {
			assert.Equal(t, "a", r.Worker)
			assert.Equal(t, "b", r.Target)
			assert.Contains(t, r.Reason, "waiting for a to release it since 20")
		}
		assert.NotZero(t, r.Since)
	}
	assert.ElementsMatch(t, []event.RangeState{event.RangeDraining, event.RangeOwned}, states)
	a.release(0, 10)
	w.do(event.Describe{Req: w.Request("again"), Groups: []string{"g"}})
	g = w.replies[event.ReqID(len(w.Labels))].(event.DescribeResult).Groups[0]
	free := 0
	for _, r := range g.Shared.Partitions[0].Ranges {
		if r.State == event.RangeFree {
			free++
			assert.Equal(t, "free: b gets it when it joins again", r.Reason)
		}
	}
	assert.Equal(t, 1, free)
	b.rejoin()
	l := event.List{Req: w.Request("list")}
	w.do(l)
	assert.Equal(t, []event.ListedGroup{{Group: "g", ProtocolType: "consumer", State: "Stable", Type: "classic", IsRange: true}}, w.replies[l.Req].(event.ListResult).Groups)
	del := event.DeleteGroups{Req: w.Request("delete"), Groups: []string{"g"}}
	w.do(del)
	assert.Equal(t, image.NonEmptyGroup, w.replies[del.Req].(event.DeleteGroupsResult).Groups[0].Code)
}

func TestFetchShowsTheLowWatermarkAndProgress(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	a.mustCommit(0, a.entries(0, 100, false, all))
	b.mustCommit(0, b.entries(0, 60, false, all))
	f := event.Fetch{Req: w.Request("fetch"), Groups: []event.FetchGroup{{Group: "g", Progress: true, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}}}}
	w.do(f)
	p := w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0]
	assert.Equal(t, int64(60), p.Offset)
	assert.Empty(t, p.Metadata)
	require.NotNil(t, p.Progress)
	assert.Len(t, p.Progress.Steps, 2)
	assert.Len(t, p.Workers, 2)
	f = event.Fetch{Req: w.Request("fetch"), Groups: []event.FetchGroup{{Group: "g", All: true}}}
	w.do(f)
	p = w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0]
	assert.Equal(t, int64(60), p.Offset)
	assert.Nil(t, p.Progress)
}
