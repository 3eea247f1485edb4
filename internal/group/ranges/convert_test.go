package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// classicGroup is a classic group of plain members that the first one, its leader, has given one partition each.
func classicGroup(t *testing.T, w *rangeWorld, protocol string, names ...string) []*client {
	t.Helper()
	var list []*client
	var joins []event.ReqID
	for _, name := range names {
		c := w.plainClient(name, protocol)
		list = append(list, c)
		j := c.joinEvent()
		j.ProtocolType = consumerproto.Type
		joins = append(joins, j.Req)
		w.do(j)
	}
	w.pass(time.Second)
	for i, c := range list {
		r, ok := w.replies[joins[i]].(event.JoinResult)
		require.True(t, ok, "the join of %s is answered", c.name)
		require.Equal(t, image.None, r.Code)
		c.id, c.generation, c.protocol = r.MemberID, r.Generation, *r.ProtocolName
	}
	classicSync(t, w, list)
	return list
}

// classicSync gives member i partition i.
func classicSync(t *testing.T, w *rangeWorld, list []*client) {
	t.Helper()
	for _, c := range slices.Backward(list) {
		s := c.syncEvent()
		if c.id == w.image().Leader {
			for k, c := range list {
				s.Assignments = append(s.Assignments, image.Assignment{
					MemberID: c.id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{int32(k)}}}),
				})
			}
		}
		w.do(s)
	}
	for _, c := range list {
		require.Equal(t, image.None, c.beat())
	}
}

func TestClassicGroupBecomesRange(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	list := classicGroup(t, w, "range", "p", "q")
	p, q := list[0], list[1]
	require.Equal(t, image.None, p.commitPlain(0, 11))
	generation := p.generation
	a := w.worker("a")
	a.rejoin()
	assert.Greater(t, a.generation, generation)
	assert.Empty(t, a.has.Topics)
	assert.Equal(t, 1, w.noticed(event.RangeGroupBegun))
	assert.Equal(t, int64(11), w.part(0).Frontier.LowWatermark().Offset)
	assert.Equal(t, int64(0), w.part(1).Frontier.LowWatermark().Offset, "asked of Kafka, as q has not committed yet")
	assert.Equal(t, image.None, p.commitPlain(0, 12), "plain members run on in their generation")
	assert.Equal(t, generation, p.generation)
	codes := []image.Code{p.beat(), q.beat()}
	assert.Contains(t, codes, image.RebalanceInProgress, "one has to give its partition up")
	assert.Contains(t, codes, image.None, "the other runs on")
	w.settle(p, q, a)
	assert.Equal(t, allSlots, a.slots(0)+a.slots(1))
	assert.Equal(t, 1, w.part(0).Owners.Len(), "and the other has it whole")
	assert.Equal(t, 1, w.part(1).Owners.Len())
}

func TestConversionWaitsForStable(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	p := w.plainClient("p", "range")
	j := p.joinEvent()
	w.do(j)
	a := w.worker("a")
	ja := a.joinEvent()
	w.do(ja)
	require.Nil(t, w.replies[ja.Req])
	w.pass(time.Second)
	r := w.replies[j.Req].(event.JoinResult)
	p.id, p.generation, p.protocol = r.MemberID, r.Generation, *r.ProtocolName
	require.Nil(t, w.replies[ja.Req], "the assignment is awaited")
	s := p.syncEvent()
	s.Assignments = []image.Assignment{{MemberID: p.id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}})}}
	w.do(s)
	assert.Equal(t, image.None, w.replies[s.Req].(event.SyncResult).Code)
	require.NotNil(t, w.replies[ja.Req])
	assert.Equal(t, image.None, w.replies[ja.Req].(event.JoinResult).Code)
	assert.True(t, w.image().IsRange())
}

func TestConversionIsRefused(t *testing.T) {
	for name, assignments := range map[string][]image.Assignment{
		"overlapping": {{Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0}}})}, {Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}})}},
		"unparsable":  {{Bytes: []byte{0, 0, 0, 0, 0, 1}}, {}},
		"twice":       {{Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 0}}})}, {}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRangeWorld(t, rangeConfig(), 2)
			list := classicGroup(t, w, "range", "p", "q")
			im := w.image()
			for i := range list {
				im.Members[i].Assignment = assignments[i].Bytes
				w.Replica.Image().Group("g").Members[i].Assignment = assignments[i].Bytes
			}
			a := w.worker("a")
			assert.Equal(t, image.InconsistentGroupProtocol, a.send(a.joinEvent()).Code)
			assert.False(t, w.image().IsRange())
			assert.Equal(t, 1, w.noticed(event.RequestRefused))
			assert.Equal(t, image.None, list[0].beat())
		})
	}
}

func TestOtherAssignorsRefuseRangeMembers(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	list := classicGroup(t, w, "stream", "p")
	a := w.worker("a")
	assert.Equal(t, image.InconsistentGroupProtocol, a.send(a.joinEvent()).Code)
	assert.Equal(t, image.None, list[0].beat())
}

func TestUnfitRangeMembersAreRefused(t *testing.T) {
	w, _, _ := pair(t, rangeConfig())
	for name, spoil := range map[string]func(*event.Join){
		"unreadable frame": func(j *event.Join) { j.Range, j.RangeBad = nil, "hash id 2" },
		"no worker":        func(j *event.Join) { j.Range.Workers = nil },
		"worker twice":     func(j *event.Join) { j.Range.Workers = append(j.Range.Workers, j.Range.Workers[0]) },
		"empty worker-id":  func(j *event.Join) { j.Range.Workers[0].ID = "" },
		"long worker-id":   func(j *event.Join) { j.Range.Workers[0].ID = string(make([]byte, 300)) },
		"no subscription":  func(j *event.Join) { j.Subscription = nil },
		"other type":       func(j *event.Join) { j.ProtocolType = "connect" },
	} {
		c := w.worker("x")
		j := c.joinEvent()
		spoil(&j)
		assert.Equal(t, image.InconsistentGroupProtocol, c.send(j).Code, name)
	}
	assert.Len(t, w.image().Members, 2)
}

func TestRangesAreNotEnabled(t *testing.T) {
	cfg := rangeConfig()
	cfg.Assign = nil
	w := newRangeWorld(t, cfg, 1)
	a := w.worker("a")
	assert.Equal(t, image.InconsistentGroupProtocol, a.send(a.joinEvent()).Code)
}

func TestRangeGroupBecomesClassicWhenItsLastRangeMemberLeaves(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, p, q := w.worker("a"), w.plainClient("p", "range"), w.plainClient("q", "range")
	a.rejoin()
	p.rejoin()
	q.rejoin()
	w.settle(a, p, q)
	a.leave()
	require.False(t, w.image().IsRange())
	assert.Equal(t, 1, w.noticed(event.RangeGroupEnded))
	before := w.image().Generation
	for _, c := range []*client{p, q} {
		assert.Equal(t, image.RebalanceInProgress, c.beat(), "in its own generation")
		for _, part := range c.partitions() {
			assert.Equal(t, image.None, c.commitPlain(part, 33), "its last commits are taken")
		}
	}
	jp, jq := p.joinEvent(), q.joinEvent()
	w.do(jp)
	w.do(jq)
	for _, c := range []struct {
		c   *client
		req event.ReqID
	}{{p, jp.Req}, {q, jq.Req}} {
		r, ok := w.replies[c.req].(event.JoinResult)
		require.True(t, ok)
		require.Equal(t, image.None, r.Code)
		assert.Greater(t, r.Generation, before, "exceeds those of the range group")
		c.c.generation, c.c.protocol = r.Generation, *r.ProtocolName
	}
	classicSync(t, w, []*client{p, q})
	assert.Equal(t, image.None, p.commitPlain(0, 40))
	a.id, a.has, a.applied = "", nil, 0
	a.rejoin()
	assert.True(t, w.image().IsRange(), "and back again")
	assert.Equal(t, int64(40), w.part(0).Frontier.LowWatermark().Offset)
}

func TestFrontiersSurviveConversion(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	a.mustCommit(0, a.entries(0, 100, false, all))
	b.mustCommit(0, b.entries(0, 200, false, all))
	a.leave()
	b.leave()
	require.False(t, w.image().IsRange())
	assert.Equal(t, 1, w.noticed(event.GroupEmptied))
	assert.Nil(t, w.Leader.Volatile("g"), "the group is idle")
	c := w.worker("c")
	c.rejoin()
	require.Equal(t, allSlots, c.slots(0))
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(100), w.part(0).Frontier.LowWatermark().Offset)
	assert.Equal(t, int64(200), high.Offset)
	assert.Greater(t, c.generation, b.generation)
}

func TestAdminCommitsToTheEmptyGroup(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	a.mustCommit(0, a.entries(0, 100, false, all))
	b.mustCommit(0, b.entries(0, 200, false, all))
	admin := w.plainClient("admin")
	admin.generation = -1
	assert.Equal(t, image.UnknownMemberID, admin.commitPlain(0, 5), "while it has members")
	a.leave()
	b.leave()
	assert.Equal(t, image.None, admin.commitPlain(0, 5))
	c := w.worker("c")
	c.rejoin()
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(5), high.Offset)
}

func TestFramesInAClassicGroupAreRefusedAlone(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	p := classicGroup(t, w, "range", "p", "q")[0]
	e := p.commitOf(0)
	e.Topics[0].Partitions = append(e.Topics[0].Partitions, image.OffsetPartition{Partition: 1, Offset: 3}, image.OffsetPartition{Partition: 0, Offset: 4, Metadata: "KR1:xyz"})
	e.Ranges = []event.PartitionRanges{{Form: image.CommitFine}, {}, {Form: image.CommitFine}}
	w.do(&e)
	assert.Equal(t, []image.Code{image.InvalidRequest, image.None, image.None}, w.replies[e.Req].(*event.CommitResult).Partitions)
	f := event.Fetch{Req: w.Request("fetch"), Groups: []event.FetchGroup{{Group: "g", Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}}}}}
	w.do(f)
	got := w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions
	assert.Equal(t, "KR1:xyz", got[0].Metadata, "a string is whatever its client means by it")
	assert.Equal(t, int64(3), got[1].Offset)
}
