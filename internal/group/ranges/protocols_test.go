package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// strangers are two plain members without an assignor in common, beside a range member.
func strangers(t *testing.T) (w *rangeWorld, a, p, q *client) {
	t.Helper()
	w = newRangeWorld(t, rangeConfig(), 6)
	a, p, q = w.worker("a"), w.plainClient("p", "range"), w.plainClient("q", "RoundRobinAssigner")
	a.rejoin()
	p.rejoin()
	q.rejoin()
	w.settle(a, p, q)
	return w, a, p, q
}

// wholly tells how many partitions each of the clients holds as a whole, and that no two hold one.
func (w *rangeWorld) wholly(partitions int32, clients ...*client) []int {
	out := make([]int, len(clients))
	for q := range partitions {
		holders := 0
		for i, c := range clients {
			if c.hasWhole(q) {
				out[i]++
				holders++
			}
		}
		assert.LessOrEqual(w.T, holders, 1, "partition %d", q)
	}
	return out
}

func TestPlainMembersNeedNoAssignorInCommon(t *testing.T) {
	w, a, p, q := strangers(t)
	assert.Equal(t, []int{2, 2, 2}, w.wholly(6, a, p, q))
	assert.Equal(t, []string{"keyrange", "range", "RoundRobinAssigner"}, []string{a.protocol, p.protocol, q.protocol})
}

func TestTheCoordinatorGoesOnAssigningForPlainMembersWithoutAnAssignorInCommon(t *testing.T) {
	w, a, p, q := strangers(t)
	a.leave()
	require.True(t, w.image().IsRange(), "none of the two could assign")
	w.settle(p, q)
	assert.Equal(t, []int{3, 3}, w.wholly(6, p, q))
	for i := range int32(6) {
		if p.hasWhole(i) {
			assert.Equal(t, image.None, p.commitPlain(i, 7))
		}
	}

	r := w.plainClient("r", "roundrobin")
	r.rejoin()
	w.settle(p, q, r)
	assert.Equal(t, []int{2, 2, 2}, w.wholly(6, p, q, r), "others may join")
	w.Failover(false)
	w.settle(p, q, r)
	assert.Equal(t, []int{2, 2, 2}, w.wholly(6, p, q, r), "a new leader knows it too")
	r.leave()

	w.pass(q.session + time.Second) // q is gone, and with it the reason
	require.False(t, w.image().IsRange())
}

func TestRangeGroupEndsWhenAPlainMemberLearnsTheAssignorOfTheOther(t *testing.T) {
	w, a, p, q := strangers(t)
	a.leave()
	w.settle(p, q)
	q.protocols = []string{"RoundRobinAssigner", "range"}
	jq := q.joinEvent()
	w.do(jq)
	require.False(t, w.image().IsRange())
	assert.Equal(t, "range", w.image().Protocol)
	assert.Equal(t, image.RebalanceInProgress, p.beat(), "a classic rebalance has begun")
	require.NotContains(t, w.replies, jq.Req, "q waits for p")
	jp := p.joinEvent()
	w.do(jp)
	for _, req := range []event.ReqID{jp.Req, jq.Req} {
		r, ok := w.replies[req].(event.JoinResult)
		require.True(t, ok)
		assert.Equal(t, image.None, r.Code)
		assert.Equal(t, "range", *r.ProtocolName)
	}
}

func TestARangeMemberComesBackToPlainMembersWithoutAnAssignorInCommon(t *testing.T) {
	w, a, p, q := strangers(t)
	a.leave()
	w.settle(p, q)
	b := w.worker("b")
	b.rejoin()
	w.settle(b, p, q)
	assert.Equal(t, []int{2, 2, 2}, w.wholly(6, b, p, q))
}
