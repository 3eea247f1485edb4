package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/keyrange"
)

// has tells whether a client holds a partition whole.
func (c *client) hasWhole(partition int32) bool { return c.slots(partition) == allSlots }

func TestPlainMemberGetsAWholePartition(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 4)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	w.settle(a, b)
	for p := range int32(4) {
		w.logOf("t", p)[1] = 500
		for _, c := range []*client{a, b} {
			if e := c.entries(p, 100, false, all); len(e) > 0 {
				c.mustCommit(p, e)
			}
		}
	}
	p := w.plainClient("p", "range", "roundrobin")
	p.rejoin()
	assert.Equal(t, "range", p.protocol)
	assert.False(t, p.has.Range)
	assert.Empty(t, p.has.Topics)
	w.settle(a, b, p)
	n := 0
	for q := range int32(4) {
		if p.hasWhole(q) {
			n++
			assert.Equal(t, image.None, p.commitPlain(q, 120))
			assert.Equal(t, int64(120), w.part(q).Frontier.LowWatermark().Offset)
		}
	}
	assert.Equal(t, 1, n)
	assert.Equal(t, image.None, p.beat())
	assert.NotZero(t, w.noticed(event.HandOverDone))
	p.leave()
	w.settle(a, b)
	for q := range int32(4) {
		assert.Equal(t, allSlots, a.slots(q)+b.slots(q))
	}
}

func TestPlainMemberGetsNothingOfTheOnlyPartition(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	p := w.plainClient("p", "range")
	p.rejoin()
	w.settle(a, b, p)
	assert.Empty(t, p.has.Topics)
	assert.Equal(t, allSlots, a.slots(0)+b.slots(0))
}

func TestPlainMemberTakesTheOnlyPartition(t *testing.T) {
	cfg := rangeConfig()
	cfg.PlainJoin = group.PlainTake
	w, a, b := pair(t, cfg)
	p := w.plainClient("p", "range")
	p.rejoin()
	w.settle(a, b, p)
	q := w.plainClient("q", "range")
	q.rejoin()
	w.settle(a, b, p, q)
	assert.NotNil(t, w.image().Ranges)
	a.leave()
	b.leave()
	assert.False(t, w.image().IsRange())
}

func TestPlainMemberIsRejected(t *testing.T) {
	cfg := rangeConfig()
	cfg.PlainJoin = group.PlainReject
	w, _, _ := pair(t, cfg)
	p := w.plainClient("p", "range")
	assert.Equal(t, image.InconsistentGroupProtocol, p.send(p.joinEvent()).Code)
	assert.Equal(t, 1, w.noticed(event.RequestRefused))
}

// aligning is a group of three range members on two partitions and a plain one that waits for one of them, which several
// range members share at different offsets.
func aligning(t *testing.T, cfg group.Config) (w *rangeWorld, ranged []*client, p *client, part int32) {
	t.Helper()
	w = newRangeWorld(t, cfg, 2)
	for _, id := range []string{"a", "b", "c"} {
		c := w.worker(id)
		c.rejoin()
		ranged = append(ranged, c)
	}
	w.settle(ranged...)
	for q := range int32(2) {
		for i, c := range ranged {
			if e := c.entries(q, 100+50*int64(i), false, all); len(e) > 0 {
				c.mustCommit(q, e)
			}
		}
	}
	w.pass(w.Config.RebalancePause)
	p = w.plainClient("p", "range")
	p.rejoin()
	require.Empty(t, p.has.Topics)
	part = awake(w.Leader).HandedOver()
	require.NotEqual(t, int32(-1), part, "a hand-over has begun")
	require.Greater(t, w.part(part).Owners.Len(), 1)
	return w, ranged, p, part
}

func TestAlignBringsAllRangesToOneOffset(t *testing.T) {
	w, ranged, p, part := aligning(t, rangeConfig())
	high, _ := w.part(part).Frontier.High(keyrange.Whole())
	require.Less(t, w.part(part).Frontier.LowWatermark().Offset, high.Offset)
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
		}
		for _, tp := range c.has.Topics[0].Partitions {
			for _, r := range tp.Ranges {
				if tp.Partition == part {
					require.True(t, r.Draining)
					require.Equal(t, high.Offset, r.Until)
				}
			}
		}
		if w.part(part).Owners.Len() > 0 {
			require.Equal(t, image.None, p.beat(), "it waits")
		}
		if e := c.entries(part, high.Offset, true, draining); len(e) > 0 {
			c.mustCommit(part, e)
			c.forget(part)
		}
	}
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.rejoin()
	require.True(t, p.hasWhole(part))
	assert.Equal(t, []keyrange.Step{{Lo: 0, Position: keyrange.Position{Offset: high.Offset}}}, p.has.Topics[0].Partitions[0].Ranges[0].Steps)
}

// A range that had gone further than was known when the others were told is caught up with.
func TestAlignCatchesUpWithWhoeverWasFurthest(t *testing.T) {
	w, ranged, p, part := aligning(t, rangeConfig())
	known, _ := w.part(part).Frontier.High(keyrange.Whole())
	var owners []*client
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
		}
		if len(c.entries(part, 0, true, draining)) > 0 {
			owners = append(owners, c)
		}
	}
	require.Greater(t, len(owners), 1)
	further := known.Offset + 40
	for i, c := range owners {
		offset := known.Offset
		if i == 0 {
			offset = further
		}
		c.mustCommit(part, c.entries(part, offset, true, draining))
		c.forget(part)
	}
	require.Equal(t, 0, w.part(part).Owners.Len())
	require.Equal(t, image.None, p.beat(), "it waits")
	require.Equal(t, image.None, owners[0].beat(), "it is there already")
	for _, c := range owners[1:] {
		require.Equal(t, image.RebalanceInProgress, c.beat())
		c.rejoin()
		e := c.entries(part, further, true, draining)
		require.NotEmpty(t, e)
		c.mustCommit(part, e)
		c.forget(part)
	}
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.rejoin()
	require.True(t, p.hasWhole(part))
	assert.Equal(t, []keyrange.Step{{Lo: 0, Position: keyrange.Position{Offset: further}}}, p.has.Topics[0].Partitions[0].Ranges[0].Steps)
}

func TestLWStopsAtOnce(t *testing.T) {
	cfg := rangeConfig()
	cfg.PlainJoin = group.PlainLW
	w, ranged, p, part := aligning(t, cfg)
	low := w.part(part).Frontier.LowWatermark()
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
		}
		for _, e := range c.entries(part, 0, true, draining) {
			require.Equal(t, int64(-1), w.part(part).Drains[0].Until)
			e.Position = w.part(part).Frontier.At(e.Range.Lo)
			c.mustCommit(part, []keyrange.CommitRange{e})
		}
		c.forget(part)
	}
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.rejoin()
	require.True(t, p.hasWhole(part))
	assert.Equal(t, low, w.part(part).Frontier.LowWatermark())
}

func TestHandOverWithAStuckKeyGoesBack(t *testing.T) {
	w, ranged, p, part := aligning(t, rangeConfig())
	high, _ := w.part(part).Frontier.High(keyrange.Whole())
	var stuck *client
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
		}
		e := c.entries(part, high.Offset, true, draining)
		if len(e) == 0 {
			continue
		}
		if stuck == nil { // one slot of it hangs
			stuck = c
			e[0].Range.Lo++
		}
		c.mustCommit(part, e)
		c.forget(part)
	}
	require.NotNil(t, stuck)
	everyone := append([]*client{p}, ranged...)
	for range 25 {
		w.pass(3 * time.Second)
		for _, c := range everyone {
			if code := c.beat(); code == image.RebalanceInProgress && w.noticed(event.HandOverTimedOut) > 0 {
				c.rejoin()
			}
		}
	}
	require.Equal(t, 1, w.noticed(event.HandOverTimedOut))
	assert.Empty(t, p.has.Topics)
	assert.Empty(t, w.part(part).Drains, "every range goes back")
	free := uint64(0)
	for r, o := range w.part(part).Owners.All() {
		if o.Free() {
			free += r.Size()
		}
	}
	assert.Zero(t, free)
	for range 30 {
		w.pass(3 * time.Second)
		for _, c := range everyone {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
			}
		}
	}
	assert.GreaterOrEqual(t, w.noticed(event.HandOverBegun), 2, "it is tried again later")
}

func TestPlainMemberGivesBackEagerly(t *testing.T) {
	testPlainGivesBack(t, "range")
}

func TestPlainMemberGivesBackCooperatively(t *testing.T) {
	testPlainGivesBack(t, "cooperative-sticky")
}

func testPlainGivesBack(t *testing.T, protocol string) {
	w := newRangeWorld(t, rangeConfig(), 4)
	a, p := w.worker("a"), w.plainClient("p", protocol)
	a.rejoin()
	p.rejoin()
	w.settle(a, p)
	before := len(p.partitions())
	require.Equal(t, 2, before)
	for _, q := range p.partitions() {
		require.Equal(t, image.None, p.commitPlain(q, 60))
	}
	others := []*client{a, p}
	for _, id := range []string{"b", "c", "d", "e", "f"} {
		c := w.worker(id)
		c.rejoin()
		others = append(others, c)
	}
	w.settle(others...)
	assert.Less(t, len(p.partitions()), before)
	for q := range int32(4) {
		sum := uint64(0)
		for _, c := range others {
			sum += c.slots(q)
		}
		assert.Equal(t, allSlots, sum)
	}
	n := 0
	for q := range int32(4) {
		if w.part(q).Frontier.LowWatermark().Offset == 60 {
			n++
		}
	}
	assert.Equal(t, 2, n, "what was committed stays")
}

func TestPlainCommitRewinds(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, p := w.worker("a"), w.plainClient("p", "range")
	a.rejoin()
	p.rejoin()
	w.settle(a, p)
	require.Len(t, p.partitions(), 1)
	q := p.partitions()[0]
	require.Equal(t, image.None, p.commitPlain(q, 300))
	require.Equal(t, image.None, p.commitPlain(q, 200))
	assert.Equal(t, int64(200), w.part(q).Frontier.LowWatermark().Offset)
	require.Equal(t, image.None, p.commitPlain(q, 250))
	assert.Equal(t, int64(250), w.part(q).Frontier.LowWatermark().Offset)
	assert.Equal(t, image.RebalanceInProgress, p.commitPlain(1-q, 10), "it does not hold that one")
	e := p.commitOf(q)
	e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: []keyrange.CommitRange{{Range: keyrange.Whole(), Lease: 1, Position: keyrange.Position{Offset: 900}}}}}
	e.Topics[0].Partitions[0].Metadata = "KR1:AAAA"
	w.do(&e)
	assert.Equal(t, []image.Code{image.InvalidRequest}, w.replies[e.Req].(*event.CommitResult).Partitions, "a plain member commits no frames")
}

func TestPlainMemberStartsAtTheLogStart(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, p := w.worker("a"), w.plainClient("p", "range")
	a.rejoin()
	w.logOf("t", 0)[0], w.logOf("t", 1)[0] = 700, 700
	w.pass(10 * time.Second)
	p.rejoin()
	w.settle(a, p)
	require.Len(t, p.partitions(), 1)
	q := p.partitions()[0]
	assert.Equal(t, int64(700), w.part(q).Frontier.LowWatermark().Offset)
	assert.GreaterOrEqual(t, w.noticed(event.RecordsGone), 1)
	f := event.Fetch{Req: w.Request("fetch"), Groups: []event.FetchGroup{{Group: "g", Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{q}}}}}}
	w.do(f)
	assert.Equal(t, int64(700), w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0].Offset)
}

func TestKafkaThatDoesNotAnswerHoldsUpNoPlainMember(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, p := w.worker("a"), w.plainClient("p", "range")
	a.rejoin()
	w.silent = true
	w.pass(time.Minute / 10)
	p.rejoin()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	require.True(t, a.giveBack())
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.join()
	s := p.syncEvent()
	w.do(s)
	require.Nil(t, w.replies[s.Req], "the log start is asked for")
	w.pass(ranges.SyncTimeout)
	p.take(s.Req)
	assert.Len(t, p.partitions(), 1)
}

// An operator sees what a partition waits for that is to go to a plain member.
func TestDescribeAHandOver(t *testing.T) {
	w, ranged, p, part := aligning(t, rangeConfig())
	reasons := func() map[string]int {
		d := event.Describe{Req: w.Request("describe"), Groups: []string{"g"}}
		w.do(d)
		out := make(map[string]int)
		for _, r := range w.replies[d.Req].(event.DescribeResult).Groups[0].Shared.Partitions[part].Ranges {
			if r.State == event.RangeFree {
				assert.Equal(t, p.id, r.Target)
				out[r.Reason]++
			}
		}
		return out
	}
	left := w.part(part).Owners.Len()
	for _, c := range ranged {
		if c.beat() == image.RebalanceInProgress {
			c.rejoin()
		}
		if !c.giveBack() {
			continue
		}
		if left--; left > 0 {
			assert.Equal(t, map[string]int{"kept for a plain member until all of the partition is free": 1}, reasons())
		}
	}
	require.Zero(t, w.part(part).Owners.Len())
	assert.Equal(t, map[string]int{"kept for a plain member, who takes it when it joins again": 1}, reasons())
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.rejoin()
	assert.Empty(t, reasons())
}
