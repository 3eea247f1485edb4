package ranges_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Each of these is one sentence of what a range group promises.

// No client takes itself for the leader: by its member id, or, as some do, by an id that begins with its instance id and a dash.
func TestNobodyLeads(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	for _, c := range []*client{w.worker("a"), w.worker("b"), w.plainClient("p", "range")} {
		if c.name != "a" {
			c.instance = new("(coordinator)")
		}
		if c.name == "p" {
			c.instance = new("(")
		}
		j := c.joinEvent()
		w.do(j)
		r := w.replies[j.Req].(event.JoinResult)
		require.Equal(t, image.None, r.Code)
		assert.NotEqual(t, r.MemberID, r.Leader)
		assert.Empty(t, r.Members)
		if c.instance != nil {
			assert.False(t, strings.HasPrefix(r.Leader, *c.instance+"-"))
		}
	}
}

// Clients hold back their commits while they join and sync, so waiting for a drain would hold up the release.
func TestJoinAndSyncWaitForNoDrain(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	c, p := w.worker("c"), w.plainClient("p", "range")
	for _, joiner := range []*client{b, c, p, a} { // a has not released anything
		joiner.rejoin() // which demands that both are answered at once
	}
	require.NotEmpty(t, w.part(0).Drains)
	assert.Zero(t, c.slots(0))
}

// Whoever crashes loses what it had not committed, and nothing else.
func TestRangesOfACrashedWorkerGoOnFromTheCommittedFrontier(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	lost := b.entries(0, 0, false, all)[0].Range
	b.mustCommit(0, b.entries(0, 77, false, all))
	for range 8 {
		w.pass(4 * time.Second)
		a.beat()
	}
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	require.Equal(t, allSlots, a.slots(0))
	for _, r := range a.has.Topics[0].Partitions[0].Ranges {
		for _, s := range r.Steps {
			want := int64(0)
			if lost.Has(s.Lo) {
				want = 77
			}
			assert.Equal(t, want, s.Position.Offset, "from slot %08x on", s.Lo)
		}
	}
}

// A range of its own for a slot is a matter of boundaries: nothing drains, and nobody's progress changes.
func TestACarveMovesNothing(t *testing.T) {
	w, a, _ := pair(t, rangeConfig())
	a.mustCommit(0, a.entries(0, 30, false, all))
	mine := a.entries(0, 0, false, all)[0].Range
	before, steps := w.part(0).Frontier.Clone(), w.part(0).Frontier.Len()
	_, owner := w.part(0).Owners.At(mine.Lo)
	awake(w.Leader).Carve("t", w.id, mine.Lo+5)
	a.rejoin()
	r, now := w.part(0).Owners.At(mine.Lo + 5)
	assert.Equal(t, keyrange.Range{Lo: mine.Lo + 5, Hi: mine.Lo + 5}, r)
	assert.Equal(t, owner.Worker, now.Worker)
	assert.Empty(t, w.part(0).Drains)
	assert.Equal(t, steps, w.part(0).Frontier.Len())
	assert.Equal(t, before.At(r.Lo), w.part(0).Frontier.At(r.Lo))
	assert.Equal(t, mine.Size(), a.slots(0))
}

// A commit whose answer was lost is sent again.
func TestACommitMayBeRepeated(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	e := a.entries(0, 10, true, draining)
	a.mustCommit(0, a.entries(0, 20, false, keeping))
	a.mustCommit(0, a.entries(0, 20, false, keeping))
	a.mustCommit(0, a.entries(0, 15, false, keeping))
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(20), high.Offset, "a lower offset does nothing")
	a.mustCommit(0, e)
	again := a.commit(0, e)
	assert.Equal(t, []image.Code{image.RebalanceInProgress}, again.Partitions)
	assert.Equal(t, [][]image.RefusedRange{{{Index: 0, Code: image.IllegalGeneration}}}, again.Refused, "it was given back the first time")
	a.forget(0)
	getsIt(t, w, b)
}

// Whoever knows no ranges is told the lowest offset, with the leader epoch that belongs to it, and no frame.
func TestFetchTellsTheLeaderEpochOfTheLowWatermark(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	w.epochs["t-0"] = 7
	for _, c := range []struct {
		*client
		offset int64
		epoch  int32
	}{{a, 100, 7}, {b, 60, 4}} {
		e := c.entries(0, c.offset, false, all)
		for i := range e {
			e[i].Position.LeaderEpoch = c.epoch
		}
		c.mustCommit(0, e)
	}
	f := event.Fetch{Req: w.Request("fetch"), Groups: []event.FetchGroup{{Group: "g", All: true}}}
	w.do(f)
	p := w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0]
	assert.Equal(t, int64(60), p.Offset)
	assert.Equal(t, int32(4), p.LeaderEpoch)
	assert.Empty(t, p.Metadata)
}

// The frontiers go with their group.
func TestADeletedGroupBeginsAnew(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	for _, c := range []*client{a, b} {
		c.mustCommit(0, c.entries(0, 50, false, all))
		c.leave()
	}
	del := event.DeleteGroups{Req: w.Request("delete"), Groups: []string{"g"}}
	w.do(del)
	require.Equal(t, image.None, w.replies[del.Req].(event.DeleteGroupsResult).Groups[0].Code)
	c := w.worker("c")
	c.rejoin()
	require.Equal(t, allSlots, c.slots(0))
	assert.Equal(t, int64(0), c.has.Topics[0].Partitions[0].Ranges[0].Steps[0].Position.Offset)
}
