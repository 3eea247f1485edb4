package image

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// requireSame compares an image with the model, slot by slot.
func (g *modelGroup) requireSame(t *testing.T, seed uint64, im *Group) {
	s := im.Ranges
	if s == nil {
		s = &Ranges{im: im}
	}
	require.Equal(t, g.active, s.active)
	require.Equal(t, g.sequence, im.Sequence)
	require.Equal(t, []any{g.generation, g.epoch, g.clock}, []any{im.Generation, s.Generation, s.clock})
	require.Len(t, im.Members, len(g.members))
	for i, mb := range g.members {
		require.Equal(t, mb.id, im.Members[i].MemberID)
		if g.active {
			got := &s.Members[i]
			require.Equal(t, []any{mb.plain, mb.epoch, mb.applied}, []any{got.Plain, got.Generation, got.Applied}, mb.id)
			require.Len(t, got.Workers, len(mb.workers))
			for j := range mb.workers {
				require.Equal(t, mb.workers[j], got.Workers[j])
			}
		}
	}
	require.Len(t, s.Partitions, len(g.parts))
	for n, want := range g.parts {
		p := s.Partition("t", TopicID{}, n)
		require.NotNil(t, p, "partition %d", n)
		require.Equal(t, []int64{want.lowSince, want.plainAt}, []int64{p.LowSince, p.PlainAt}, "partition %d", n)
		for i, c := range want.cells {
			slot := uint32(i)
			_, owner := p.Owners.At(slot)
			got := modelCell{at: p.Frontier.At(slot), owner: owner}
			for _, d := range p.Drains {
				if d.Range.Has(slot) {
					got.draining, got.returning, got.since, got.until = true, d.Returning, d.Since, d.Until
				}
			}
			require.Equal(t, c, got, "seed %d, partition %d, slot %d", seed, n, i)
		}
	}
	place, ok := im.TopicIndex("t", TopicID{})
	if !ok {
		require.Empty(t, g.views)
		return
	}
	require.Equal(t, len(g.views), im.Topics[place].count)
	for n, want := range g.views {
		o, ok := im.Topics[place].Get(n)
		require.True(t, ok, "partition %d", n)
		metadata, _ := im.Topics[place].Extra(o)
		require.Equal(t, want, modelView{o.Offset, metadata, o.CommitTime}, "partition %d", n)
	}
}

// sharedDraw draws records that often fit what is there.
type sharedDraw struct {
	r *rand.Rand
	g *modelGroup
}

func (d sharedDraw) n(least, most int) int { return least + d.r.IntN(most-least+1) }

// once in so many times.
func (d sharedDraw) once(in int) bool { return d.r.IntN(in) == 0 }

func oneOf[T any](d sharedDraw, from ...T) T { return from[d.r.IntN(len(from))] }

func (d sharedDraw) slots() keyrange.Range {
	r := keyrange.Range{Lo: uint32(d.n(0, cellCount-1)), Hi: uint32(d.n(0, cellCount-1))}
	if r.Lo > r.Hi && !d.once(10) {
		r.Lo, r.Hi = r.Hi, r.Lo
	}
	if d.once(5) {
		r = keyrange.Range{Hi: cellCount - 1}
	}
	if r.Hi == cellCount-1 && !r.Empty() {
		r.Hi = math.MaxUint32
	}
	return r
}

func (d sharedDraw) place() keyrange.Position {
	return keyrange.Position{Offset: int64(d.n(0, 12)), LeaderEpoch: keyrange.NoLeaderEpoch}
}

// arc is a range as it is held, or any other.
func (d sharedDraw) arc(partition int32, of *modelMember) (keyrange.Range, keyrange.Owner) {
	r := d.slots()
	p := d.g.parts[partition]
	if p == nil {
		return r, keyrange.Owner{}
	}
	if mine := p.first(func(c *modelCell) bool { return of != nil && of.has(c.owner.Worker) }); mine >= 0 && !d.once(5) {
		r.Lo = uint32(mine)
	} else if draining := p.first(func(c *modelCell) bool { return c.draining }); draining >= 0 && !d.once(3) {
		r.Lo = uint32(draining)
	} else if held := p.first(func(c *modelCell) bool { return !c.owner.Free() }); held >= 0 && !d.once(3) {
		r.Lo = uint32(held)
	}
	owner := p.cells[r.Lo].owner
	if !d.once(4) {
		for r.Lo > 0 && p.cells[r.Lo-1].owner == owner && d.once(2) {
			r.Lo--
		}
		hi := r.Lo
		for hi+1 < cellCount && p.cells[hi+1].owner == owner && !d.once(4) {
			hi++
		}
		if r.Hi = hi; hi == cellCount-1 {
			r.Hi = math.MaxUint32
		}
	}
	return r, owner
}

// someMember is mostly one that there is.
func (d sharedDraw) someMember() string {
	if n := len(d.g.members); n > 0 && !d.once(12) {
		return d.g.members[d.r.IntN(n)].id
	}
	return d.memberID()
}

func (d sharedDraw) memberID() string { return oneOf(d, "a", "b", "c", "d") }

func (d sharedDraw) member() RangeMember {
	mb := RangeMember{Member: MemberImage{MemberID: d.memberID()}, Generation: int32(d.n(1, 4)), Applied: keyrange.Lease(d.n(0, 200))}
	if old := d.g.member(mb.Member.MemberID); old != nil {
		mb.Applied = old.applied
	}
	if mb.Plain = d.once(4); mb.Plain {
		mb.Workers = []WorkerImage{{Weight: 1}}
	} else {
		for i := range d.n(0, 3) {
			mb.Workers = append(mb.Workers, WorkerImage{ID: fmt.Sprint("w", i), Weight: 1})
		}
	}
	if d.once(10) {
		mb.Replaces = d.memberID()
	}
	return mb
}

func (d sharedDraw) worker() keyrange.Worker {
	if len(d.g.members) > 0 && !d.once(10) {
		if ws := d.g.members[d.n(0, len(d.g.members)-1)].workers; len(ws) > 0 {
			return ws[d.n(0, len(ws)-1)].Number
		}
	}
	return keyrange.Worker(d.n(0, 5))
}

func (d sharedDraw) update(now int64) *RangeUpdate {
	r := &RangeUpdate{
		Group: "g", Sequence: d.g.sequence + 1, Time: now, Generation: int32(d.n(0, 4)), ProtocolType: "consumer", Protocol: "range",
		Begin: !d.g.active || d.once(20), End: d.once(30), Leader: d.memberID(),
	}
	if d.once(20) {
		r.Sequence += uint64(d.n(1, 2))
	}
	if d.once(10) {
		r.Removed = []string{d.memberID()}
	}
	for range d.n(0, 1) + d.n(0, 2)*(1-min(len(d.g.members), 1)) {
		r.Members = append(r.Members, d.member())
	}
	for range d.n(0, 4) {
		r.Changes = append(r.Changes, d.change())
	}
	for range d.n(0, 2) {
		r.Applied = append(r.Applied, d.someMember())
	}
	return r
}

func (d sharedDraw) change() RangeChange {
	kinds := []ChangeKind{
		ChangeOpen, ChangeOpen, ChangeOpen, ChangeGrant, ChangeGrant, ChangeGrant, ChangeGrant, ChangeGrant, ChangeDrain, ChangeDrain, ChangeDrain,
		ChangeReturn, ChangeReturn, ChangeRelet, ChangeRelet, ChangeFree, ChangeCarve, ChangeCarve, ChangeLower, ChangeRaise, ChangeClose,
	}
	c := RangeChange{
		Kind: oneOf(d, kinds...), Topic: "t", Partition: oneOf[int32](d, -1, 0, 0, 0, 0, 1, 1), Position: d.place(),
		Until: int64(d.n(-1, 20)), Worker: d.worker(),
	}
	c.Range = d.slots()
	if c.Kind != ChangeGrant && c.Kind != ChangeLower && c.Kind != ChangeRaise && !d.once(5) {
		var owner keyrange.Owner
		c.Range, owner = d.arc(c.Partition, nil)
		c.Worker = owner.Worker
		if d.once(2) {
			c.Lease = owner.Lease
		}
	}
	return c
}

func (d sharedDraw) commit(now int64) *RangeCommit {
	r := &RangeCommit{Group: "g", CommitTime: now, MaxSteps: 1000, Topics: []RangeTopic{{Name: "t"}}}
	r.Precondition.MemberID, r.Precondition.Generation = d.someMember(), int32(d.n(0, 4))
	if mb := d.g.member(r.Precondition.MemberID); mb != nil && !d.once(10) {
		r.Precondition.Generation = mb.epoch
	}
	for range d.n(1, 2) {
		c := RangePartition{
			Partition: oneOf[int32](d, -1, 0, 0, 0, 0, 1, 1), Form: CommitForm(d.n(0, 2)), Position: d.place(), Metadata: "m",
			End:    oneOf(d, EndUnknown, 6, 20, 20, 20),
			Worker: oneOf(d, "w0", "w1", "w2", ""), Applied: keyrange.Lease(d.n(0, 200)),
		}
		if d.once(20) {
			c.Position.Offset = -1
		}
		for range d.n(0, 3) {
			slots, owner := d.arc(c.Partition, d.g.member(r.Precondition.MemberID))
			e := keyrange.CommitRange{Range: slots, Lease: owner.Lease, Release: d.once(3), Reset: d.once(5), Position: d.place()}
			if d.once(10) {
				e.Lease = keyrange.Lease(d.n(0, 200))
			}
			c.Entries = append(c.Entries, e)
		}
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, c)
	}
	if len(r.Topics[0].Partitions) == 2 && r.Topics[0].Partitions[0].Partition == r.Topics[0].Partitions[1].Partition {
		r.Topics[0].Partitions = r.Topics[0].Partitions[:1]
	}
	return r
}

// TestRangeRecordsMatchTheModel applies random records to a group and to the model of it, and after each compares them
// slot by slot, checks the invariants, and rebuilds the group from its copy.
func TestRangeRecordsMatchTheModel(t *testing.T) {
	reached := map[string]int{}
	runs := uint64(400)
	if testing.Short() {
		runs = 100
	}
	for seed := range runs {
		m := New(nil)
		g := &modelGroup{parts: map[int32]*modelPart{}, views: map[int32]modelView{}}
		d := sharedDraw{rand.New(rand.NewPCG(seed, 4)), g}
		index := uint64(0)
		for step := range 60 {
			index += uint64(d.n(0, 3))
			now := int64(step)
			var r Record
			var want Outcome
			switch op := d.n(0, 19); {
			case op < 11:
				u := d.update(now)
				r, want = u, g.shared(index, u)
			case op < 17 && g.active:
				c := d.commit(now)
				r, want = c, g.commit(c)
				reached["commit "+want.Code.String()]++
				for i := range c.Topics[0].Partitions {
					if want.Code == None && want.Partitions == nil {
						reached["partition NONE"]++
					} else if want.Code == None {
						reached["partition "+want.Partitions[i].String()]++
					}
				}
				for _, refused := range want.Refused {
					for _, r := range refused {
						reached["range "+r.Code.String()]++
					}
				}
			default:
				at := d.place()
				c := &OffsetCommit{Group: "g", CommitTime: now, ExpireTime: -1, Topics: []OffsetTopic{{Name: "t", Partitions: []OffsetPartition{{
					Partition: int32(d.n(0, 1)), Offset: at.Offset, LeaderEpoch: -1, Metadata: "c",
				}}}}}
				if c.Precondition.Simple = d.once(3); !c.Precondition.Simple {
					c.Precondition.MemberID, c.Precondition.Generation = d.someMember(), g.generation
					if mb := g.member(c.Precondition.MemberID); mb != nil && g.active {
						c.Precondition.Generation = mb.epoch
					}
				} else {
					c.Precondition.MemberID = ""
				}
				r, want = c, g.classic(c)
			}
			got := m.ApplyAt(index, r)
			require.Equal(t, want, got, "seed %d: %+v", seed, r)
			require.NoError(t, m.Check(), "seed %d: %+v", seed, r)
			if !g.exists {
				continue
			}
			g.requireSame(t, seed, m.groups["g"])
			g.count(reached)
			copied := make(map[Key]Record)
			m.MarkAllDirty()
			materialise(m, copied)
			again := rebuilt(copied)
			require.NoError(t, again.Check())
			require.Equal(t, m.Hash(), again.Hash())
			if d.once(10) {
				m = again
			}
		}
	}
	for _, what := range []string{
		"draining", "returning", "held by a plain member", "kept in a classic group", "several steps", "commit NONE", "commit UNKNOWN_MEMBER_ID",
		"commit ILLEGAL_GENERATION", "partition NONE", "partition REBALANCE_IN_PROGRESS", "partition OFFSET_OUT_OF_RANGE",
		"partition COORDINATOR_LOAD_IN_PROGRESS", "range ILLEGAL_GENERATION", "range REBALANCE_IN_PROGRESS", "range OFFSET_OUT_OF_RANGE",
	} {
		require.Positive(t, reached[what], what)
	}
	t.Log(reached)
}

// count notes what the model has come to, so that the test tells when it no longer gets anywhere.
func (g *modelGroup) count(reached map[string]int) {
	for _, p := range g.parts {
		if !g.active {
			reached["kept in a classic group"]++
		} else if !p.uniform() {
			reached["several steps"]++
		}
		if p.plainAt >= 0 {
			reached["held by a plain member"]++
		}
		for _, c := range p.cells {
			if c.draining {
				reached["draining"]++
			}
			if c.returning {
				reached["returning"]++
			}
		}
	}
}
