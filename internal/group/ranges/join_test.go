package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// sendWithIssuedID joins as newer clients do: the first JoinGroup asks for an id.
func (c *client) sendWithIssuedID() event.JoinResult {
	c.w.T.Helper()
	j := c.joinEvent()
	j.Version = 5
	c.w.do(j)
	r := c.w.replies[j.Req].(event.JoinResult)
	require.Equal(c.w.T, image.MemberIDRequired, r.Code)
	c.id = r.MemberID
	j = c.joinEvent()
	j.Version = 5
	return c.send(j)
}

func TestIssuedIDs(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	require.Equal(t, image.None, a.sendWithIssuedID().Code, "into a group that does not exist")
	a.sync()
	require.Equal(t, image.None, b.sendWithIssuedID().Code, "into a range group")
	b.sync()
	w.settle(a, b)
	assert.Equal(t, allSlots/2, b.slots(0))

	c := w.worker("c")
	j := c.joinEvent()
	j.Version = 5
	w.do(j)
	c.id = w.replies[j.Req].(event.JoinResult).MemberID
	l := event.Leave{Req: w.Request("leave"), Version: 3, Group: "g", Members: []event.LeaveMember{{MemberID: c.id}}}
	w.do(l)
	assert.Equal(t, image.None, w.replies[l.Req].(event.LeaveResult).Members[0].Code, "an id may be given back")
	assert.Equal(t, image.UnknownMemberID, c.send(c.joinEvent()).Code)
}

func TestIssuedIDOfARangeMemberHoldsUpNoRebalance(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	list := classicGroup(t, w, "range", "p")
	p, a := list[0], w.worker("a")
	j := a.joinEvent()
	j.Version = 5
	w.do(j)
	a.id = w.replies[j.Req].(event.JoinResult).MemberID
	jp := p.joinEvent()
	w.do(jp) // its leader joins again: a rebalance, which waits for the issued id as in Kafka
	require.Nil(t, w.replies[jp.Req])
	ja := a.joinEvent()
	ja.Version = 5
	w.do(ja)
	require.NotNil(t, w.replies[jp.Req], "a range member is not part of a classic generation")
	require.Nil(t, w.replies[ja.Req])
	p.generation = w.replies[jp.Req].(event.JoinResult).Generation
	s := p.syncEvent()
	s.Assignments = []image.Assignment{{MemberID: p.id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0}}})}}
	w.do(s)
	assert.Equal(t, image.None, w.replies[ja.Req].(event.JoinResult).Code)
}

func TestRangeGroupIsFull(t *testing.T) {
	cfg := rangeConfig()
	cfg.MaxSize = 2
	w, a, _ := pair(t, cfg)
	c := w.worker("c")
	assert.Equal(t, image.GroupMaxSizeReached, c.send(c.joinEvent()).Code)
	a.rejoin()
	a.leave()
	assert.Equal(t, image.None, c.send(c.joinEvent()).Code)
}

func TestSessionTimeoutIsBounded(t *testing.T) {
	w, _, _ := pair(t, rangeConfig())
	c := w.worker("c")
	c.session = time.Second
	assert.Equal(t, image.InvalidSessionTimeout, c.send(c.joinEvent()).Code)
}

func TestSyncIsCheckedPerMember(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 4)
	a, p := w.worker("a"), w.plainClient("p", "mine", "roundrobin")
	a.rejoin()
	p.join()
	assert.Equal(t, "roundrobin", p.protocol, "one that the member offers and that needs nobody to lead")
	other := image.RangeProtocol
	s := p.syncEvent()
	s.ProtocolName = &other
	w.do(s)
	assert.Equal(t, image.InconsistentGroupProtocol, w.replies[s.Req].(event.SyncResult).Code)
	s = p.syncEvent()
	s.Generation--
	w.do(s)
	assert.Equal(t, image.IllegalGeneration, w.replies[s.Req].(event.SyncResult).Code)
	p.sync()
	assert.NotEqual(t, image.UnknownMemberID, a.beat())
}

func TestNeighboursMergeWithTheirOwnersSync(t *testing.T) {
	cfg := rangeConfig()
	cfg.MaxRanges = 8
	w := newRangeWorld(t, cfg, 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	e := a.entries(0, 0, true, draining)[0]
	for i := range uint32(6) { // it comes in parts, each of which is granted under a lease of its own
		part := e
		part.Range.Lo += i << 28
		part.Range.Hi = part.Range.Lo + 1<<28 - 1
		a.mustCommit(0, []keyrange.CommitRange{part})
		require.Equal(t, image.RebalanceInProgress, b.beat())
		b.rejoin()
		assert.LessOrEqual(t, w.part(0).Owners.Len(), cfg.MaxRanges/2+2)
	}
	assert.Equal(t, uint64(6)<<28, b.slots(0))
	for _, r := range b.has.Topics[0].Partitions[0].Ranges {
		assert.LessOrEqual(t, r.Lease, b.applied)
	}
}

func TestGrantsToEagerMembersComeInBatches(t *testing.T) {
	cfg := rangeConfig()
	cfg.PlainJoin = group.PlainLW
	w := newRangeWorld(t, cfg, 6)
	a, p := w.worker("a"), w.plainClient("p", "range")
	a.rejoin()
	p.rejoin()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	stops := 0
	for _, q := range a.partitions() {
		if e := a.entries(q, 0, true, draining); len(e) > 0 {
			a.mustCommit(q, e)
		}
		if p.beat() == image.RebalanceInProgress {
			stops++
			p.rejoin()
		}
	}
	assert.Equal(t, 1, stops, "the first partition comes at once, as it holds nothing that a grant could stop")
	w.pass(cfg.RebalancePause)
	require.Equal(t, image.RebalanceInProgress, p.beat())
	p.rejoin()
	assert.Len(t, p.partitions(), 3)
}

// What is read, of transactions, is one setting of the group: each member is told the same with its assignment.
func TestIsolationIsThatOfTheGroup(t *testing.T) {
	for _, committed := range []bool{false, true} {
		cfg := rangeConfig()
		cfg.ReadCommitted = committed
		_, a, b := pair(t, cfg)
		assert.Equal(t, committed, a.has.ReadCommitted)
		assert.Equal(t, committed, b.has.ReadCommitted)
	}
}
