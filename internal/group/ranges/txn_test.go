package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// txn is the open transaction of the client's producer.
func (c *client) txn() image.Txn {
	return image.Txn{TransactionalID: c.name, ProducerID: int64(c.name[0])}
}

// txnCommit is a TxnOffsetCommit of all that the client holds of partition 0.
func (c *client) txnCommit(offset int64) *event.TxnCommit {
	e := &event.TxnCommit{Commit: c.commitOf(0), Txn: c.txn()}
	e.Version, e.Topics[0].Partitions[0].Offset = 4, offset
	if !c.plain {
		e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: c.entries(0, offset, false, all)}}
	}
	return e
}

func (w *rangeWorld) stage(e *event.TxnCommit) image.Code {
	w.do(e)
	return w.replies[e.Req].(*event.CommitResult).Code
}

func (c *client) mustStage(offset int64) {
	c.w.T.Helper()
	require.Equal(c.w.T, image.None, c.w.stage(c.txnCommit(offset)))
}

func (c *client) endTxn(v image.Verdict) {
	c.w.do(event.TxnsEnded{Decisions: []image.Decision{{Txn: c.txn(), Verdict: v}}})
}

// startAt returns where the client was told to begin in a slot of partition 0; -1 if the slot is not the client's.
func (c *client) startAt(slot uint32) int64 {
	offset := int64(-1)
	c.entries(0, 0, false, func(r image.AssignedRange) bool {
		for _, s := range r.Steps {
			if r.Range.Has(slot) && s.Lo <= slot {
				offset = s.Position.Offset
			}
		}
		return false
	})
	return offset
}

func (c *client) firstSlot() uint32 { return c.held()[0].Range.Lo }

func (w *rangeWorld) frontierAt(slot uint32) int64 { return w.part(0).Frontier.At(slot).Offset }

func (w *rangeWorld) fetchStable() event.FetchedPartition {
	f := event.Fetch{Req: w.Request("fetch"), RequireStable: true, Groups: []event.FetchGroup{{
		Group: w.group, MemberEpoch: -1, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}},
	}}}
	w.do(f)
	return w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0]
}

// halvesAtTen is a partition that the static member a shares with b, committed up to offset 10.
func halvesAtTen(t *testing.T, cfg group.Config) (w *rangeWorld, a, b *client) {
	t.Helper()
	w = newRangeWorld(t, cfg, 1)
	a, b = w.worker("a"), w.worker("b")
	a.instance = &a.name
	a.rejoin()
	a.mustCommit(0, a.entries(0, 10, false, all))
	b.rejoin()
	w.settle(a, b)
	return w, a, b
}

// eachVerdict runs a test that stages offset 50 over 10, with the offset that the verdict leaves.
func eachVerdict(t *testing.T, test func(t *testing.T, v image.Verdict, want int64)) {
	t.Helper()
	for v, want := range []int64{image.TxnAborted: 10, image.TxnCommitted: 50, image.TxnUnknown: 10} {
		t.Run(image.Verdict(v).String(), func(t *testing.T) { test(t, image.Verdict(v), want) })
	}
}

func TestX2OnlyTheFineFormIsStaged(t *testing.T) {
	w, a, _ := halvesAtTen(t, rangeConfig())
	for name, spoil := range map[string]func(*event.PartitionRanges){
		"release":    func(f *event.PartitionRanges) { f.Entries[0].Release = true },
		"reset":      func(f *event.PartitionRanges) { f.Entries[0].Reset = true },
		"coarse":     func(f *event.PartitionRanges) { *f = event.PartitionRanges{Form: image.CommitCoarse, Worker: "a"} },
		"plain":      func(f *event.PartitionRanges) { *f = event.PartitionRanges{} },
		"unreadable": func(f *event.PartitionRanges) { f.Bad = "cut short" },
	} {
		e := a.txnCommit(50)
		spoil(&e.Ranges[0])
		require.Equal(t, image.InvalidRequest, w.stage(e), name)
		require.Nil(t, w.image().Staged, name)
	}
}

func TestX3LeasesAreCheckedInTheOrderOfTheLog(t *testing.T) {
	w, a, _ := halvesAtTen(t, rangeConfig())
	release, e := a.commitOf(0), a.txnCommit(50)
	release.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: a.entries(0, 10, true, all)}}
	w.Hold = true
	w.do(&release)
	w.do(e)
	require.Len(t, w.Pending, 2)
	for _, p := range w.Pending {
		w.Land(p)
	}
	require.Equal(t, &event.CommitResult{Code: image.IllegalGeneration}, w.replies[e.Req])
	require.Nil(t, w.image().Staged)
}

func TestX4OneRefusalRefusesAll(t *testing.T) {
	w, a, b := halvesAtTen(t, rangeConfig())
	for name, c := range map[string]struct {
		spoil func(*event.TxnCommit)
		want  image.Code
	}{
		"a neighbour's range": {func(e *event.TxnCommit) {
			e.Ranges[0].Entries = append(e.Ranges[0].Entries, b.entries(0, 50, false, all)...)
		}, image.IllegalGeneration},
		"another lease":      {func(e *event.TxnCommit) { e.Ranges[0].Entries[0].Lease++ }, image.IllegalGeneration},
		"another generation": {func(e *event.TxnCommit) { e.Generation += 9 }, image.IllegalGeneration},
		"no member":          {func(e *event.TxnCommit) { e.Generation, e.MemberID, e.InstanceID = -1, "", nil }, image.UnknownMemberID},
		"beyond the log":     {func(e *event.TxnCommit) { e.Ends[0] = 49 }, image.OffsetOutOfRange},
		"log end unknown":    {func(e *event.TxnCommit) { e.Ends = nil }, image.CoordinatorLoadInProgress},
	} {
		e, before := a.txnCommit(50), w.Leader.Hash()
		c.spoil(e)
		require.Equal(t, c.want, w.stage(e), name)
		require.Equal(t, before, w.Leader.Hash(), name)
	}
}

func TestX4StepsAreNeverMerged(t *testing.T) {
	cfg := rangeConfig()
	cfg.MaxSteps = 4
	w, a, b := halvesAtTen(t, cfg)
	islands := func(c *client, n uint32) image.Code { // each adds two steps
		e := c.txnCommit(50)
		entry := e.Ranges[0].Entries[0]
		e.Ranges[0].Entries = nil
		for i := range n {
			slot := c.firstSlot() + 1 + 2*i
			entry.Range = keyrange.Range{Lo: slot, Hi: slot}
			e.Ranges[0].Entries = append(e.Ranges[0].Entries, entry)
		}
		return w.stage(e)
	}
	require.Equal(t, image.TransactionAbortable, islands(a, 2))
	require.Equal(t, image.None, islands(a, 1))
	require.Equal(t, image.None, islands(a, 1), "a repeated request adds no step")
	require.Equal(t, image.TransactionAbortable, islands(b, 1), "both transactions may commit")
	a.endTxn(image.TxnAborted)
	require.Equal(t, image.None, islands(b, 1))
}

func TestX5WithheldUntilTheVerdict(t *testing.T) {
	for name, disturb := range map[string]func(*rangeWorld){
		"one leader": func(*rangeWorld) {},
		"election":   func(w *rangeWorld) { w.Failover(false) },
		"restart from the copy": func(w *rangeWorld) {
			copied := make(grouptest.Copy)
			grouptest.Materialise(w.Leader, copied)
			w.Replica = grouptest.Rebuilt(copied, w.Config)
			w.Failover(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
				w, a, b := halvesAtTen(t, rangeConfig())
				slot := a.firstSlot()
				a.mustStage(50)
				a.leave()
				disturb(w)
				b.rejoin()
				w.settle(b)
				require.EqualValues(t, -1, b.startAt(slot))
				require.Equal(t, image.UnstableOffsetCommit, w.fetchStable().Code)
				a.endTxn(v)
				require.Equal(t, image.RebalanceInProgress, b.beat())
				b.rejoin()
				require.Equal(t, want, b.startAt(slot))
			})
		})
	}
}

func TestX5NeighboursAreNotHeldUp(t *testing.T) {
	w, a, b := halvesAtTen(t, rangeConfig())
	ofA, ofB := a.firstSlot(), b.firstSlot()
	a.mustStage(50)
	a.leave()
	b.mustStage(70)
	b.endTxn(image.TxnCommitted)
	require.EqualValues(t, 70, w.frontierAt(ofB))

	c := w.worker("c")
	c.rejoin()
	b.leave()
	w.settle(c)
	require.EqualValues(t, 70, c.startAt(ofB), "although one target covers both halves")
	require.EqualValues(t, -1, c.startAt(ofA))
}

func TestX5StaticReplacementWaits(t *testing.T) {
	eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
		w, a, b := halvesAtTen(t, rangeConfig())
		a.mustStage(50)
		next := w.worker("a")
		next.instance, next.joins = a.instance, 100
		next.rejoin()
		w.settle(next, b)
		require.Zero(t, next.slots(0))
		require.Equal(t, image.FencedInstanceID, w.stage(a.txnCommit(60)))
		a.endTxn(v)
		w.settle(next, b)
		require.Equal(t, want, next.startAt(a.firstSlot()))
	})
}

func TestX6ReleaseBeforeTheMarkerIsRead(t *testing.T) {
	w, a, b := halvesAtTen(t, rangeConfig())
	slot := a.firstSlot()
	a.mustStage(50)
	a.mustCommit(0, a.entries(0, 60, true, all))
	a.leave()
	a.endTxn(image.TxnCommitted)
	w.settle(b)
	require.EqualValues(t, 60, b.startAt(slot), "a verdict lowers no range")
}

func TestX7LastMemberIsGoneBeforeTheVerdict(t *testing.T) {
	eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
		for _, joinsFirst := range []bool{false, true} {
			w, a, b := halvesAtTen(t, rangeConfig())
			ofA, ofB, c := a.firstSlot(), b.firstSlot(), w.worker("c")
			a.mustStage(50)
			a.leave()
			b.leave()
			require.False(t, w.image().IsRange())
			if joinsFirst {
				c.rejoin()
				require.EqualValues(t, -1, c.startAt(ofA))
			}
			a.endTxn(v)
			require.EqualValues(t, 10, w.fetchStable().Offset)
			c.rejoin()
			require.Equal(t, []int64{want, 10}, []int64{c.startAt(ofA), c.startAt(ofB)})
		}
	})
}

func TestX7ClassicToRange(t *testing.T) {
	eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
		w := newRangeWorld(t, rangeConfig(), 1)
		p, a := classicGroup(t, w, "range", "p")[0], w.worker("a")
		require.Equal(t, image.None, p.commitPlain(0, 10))
		p.mustStage(50)
		a.rejoin()
		p.leave()
		w.settle(a)
		require.Zero(t, a.slots(0))
		p.endTxn(v)
		w.settle(a)
		require.Equal(t, want, a.startAt(0))
	})
}

func TestX7RangeToClassic(t *testing.T) {
	eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
		w, a, b := halvesAtTen(t, rangeConfig())
		a.mustStage(50)
		b.mustCommit(0, b.entries(0, 50, false, all))
		w.plainClient("p", "range").rejoin()
		a.leave()
		b.leave()
		require.False(t, w.image().IsRange())
		require.Equal(t, image.UnstableOffsetCommit, w.fetchStable().Code)
		a.endTxn(v)
		require.Equal(t, want, w.fetchStable().Offset)
	})
}

func TestX7HandOverToAPlainMember(t *testing.T) {
	eachVerdict(t, func(t *testing.T, v image.Verdict, want int64) {
		w := newRangeWorld(t, rangeConfig(), 1)
		w.topic("u", 2, 1)
		a, other, p := w.worker("a"), w.worker("other"), w.plainClient("p", "range")
		other.topics = []string{"u"} // keeps the group a range group
		a.rejoin()
		other.rejoin()
		a.mustCommit(0, a.entries(0, 10, false, all))
		a.mustStage(50)
		a.leave()
		p.rejoin()
		w.settle(p)
		require.False(t, p.hasWhole(0))
		require.Equal(t, image.IllegalGeneration, w.stage(p.txnCommit(60)))
		a.endTxn(v)
		w.settle(p)
		require.True(t, p.hasWhole(0))
		require.Equal(t, want, w.fetchStable().Offset)

		p.mustStage(80)
		require.Equal(t, image.None, p.commitPlain(0, 70))
		p.endTxn(image.TxnCommitted)
		require.EqualValues(t, 70, w.fetchStable().Offset, "the later commit wins")
	})
}

func TestTruncationLowersStagedRanges(t *testing.T) {
	for _, end := range []int64{5, 30} { // below the frontier, and below the staged position alone
		w, a, _ := halvesAtTen(t, rangeConfig())
		a.mustStage(50)
		slot := a.firstSlot()
		w.epochs["t-0"], w.epochEnd = 1, end
		w.Now = w.Now.Add(w.Config.LogCheck)
		w.round()
		a.endTxn(image.TxnCommitted)
		require.Equal(t, end, w.frontierAt(slot))
	}
}

func TestResetLowersOnlyItsOwnStagedSlots(t *testing.T) {
	w, a, _ := halvesAtTen(t, rangeConfig())
	a.mustStage(50)
	slot, reset := a.firstSlot()+1, a.entries(0, 5, false, all)[:1]
	reset[0].Reset, reset[0].Range = true, keyrange.Range{Lo: slot, Hi: slot}
	a.mustCommit(0, reset)
	a.endTxn(image.TxnCommitted)
	require.Equal(t, []int64{50, 5, 50}, []int64{w.frontierAt(slot - 1), w.frontierAt(slot), w.frontierAt(slot + 1)})
}

func TestRefusedResetLeavesStagedRanges(t *testing.T) {
	w, a, b := halvesAtTen(t, rangeConfig())
	a.mustStage(50)
	foreign := a.entries(0, 5, false, all)[0]
	foreign.Reset = true
	require.NotNil(t, b.commit(0, append(b.entries(0, 20, false, all), foreign)).Refused)
	a.endTxn(image.TxnCommitted)
	require.EqualValues(t, 50, w.frontierAt(a.firstSlot()))
}

func TestOperatorsResetWinsOverStagedRanges(t *testing.T) {
	w, a, b := halvesAtTen(t, rangeConfig())
	slot, operator, c := a.firstSlot(), w.plainClient("operator"), w.worker("c")
	a.mustStage(50)
	a.leave()
	b.leave()
	operator.generation = -1
	require.Equal(t, image.None, operator.commitPlain(0, 3))
	c.rejoin()
	require.EqualValues(t, 3, c.startAt(slot), "the verdict can change nothing, so nothing is withheld")
	a.endTxn(image.TxnCommitted)
	require.EqualValues(t, 3, w.frontierAt(slot))
}

func TestX6RejoinWithNothingHeldWaitsForTheVerdict(t *testing.T) {
	for _, unheardLease := range []bool{false, true} {
		w := newRangeWorld(t, rangeConfig(), 1)
		a, b := w.worker("a"), w.worker("b")
		a.rejoin()
		b.rejoin()
		w.pass(2 * w.Config.RebalancePause)
		a.rejoin()
		slot := a.entries(0, 0, false, draining)[0].Range.Lo
		a.mustStage(50)
		b.leave()
		if unheardLease { // the range returns under a new lease, and the answer is lost
			a.join()
			w.do(a.syncEvent())
		}
		a.has = nil
		a.rejoin()
		require.EqualValues(t, -1, a.startAt(slot), "unheard lease: %t", unheardLease)
		a.endTxn(image.TxnCommitted)
		w.settle(a)
		require.EqualValues(t, 50, a.startAt(slot))
	}
}
