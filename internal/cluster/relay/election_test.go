package relay

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

// decoded is an answer as a client reads it.
func decoded[R kmsg.Response](t testing.TB, a answer) R {
	t.Helper()
	resp := get(t, a)
	if e, ok := resp.(*wire.Encoded); ok {
		resp = e.Request.ResponseKind()
		require.NoError(t, resp.ReadFrom(e.Body))
	}
	out, ok := resp.(R)
	require.True(t, ok, "%T", resp)
	return out
}

func (c *client) join(name, id string) answer {
	return c.send(&kmsg.JoinGroupRequest{
		Group: name, MemberID: id, SessionTimeoutMillis: 30000, RebalanceTimeoutMillis: 30000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 1, 0, 0, 0, 0, 0, 0, 0, 0}}},
	}, 5)
}

func (c *client) sync(name, id string, generation int32, all ...string) answer {
	r := &kmsg.SyncGroupRequest{Group: name, MemberID: id, Generation: generation}
	for _, m := range all {
		r.GroupAssignment = append(r.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m, MemberAssignment: []byte("for " + m)})
	}
	return c.send(r, 3)
}

func (c *client) beat(name, id string, generation int32) answer {
	return c.send(&kmsg.HeartbeatRequest{Group: name, MemberID: id, Generation: generation}, 3)
}

// enter joins as a new member as far as the answer that a member with an id waits for.
func (c *client) enter(name string) (id string, joined answer) {
	c.t.Helper()
	first := decoded[*kmsg.JoinGroupResponse](c.t, c.join(name, ""))
	require.EqualValues(c.t, 79, first.ErrorCode)
	return first.MemberID, c.join(name, first.MemberID)
}

// TestParkedSyncOutlivesTheLeader: the generation goes on under the next one.
func TestParkedSyncOutlivesTheLeader(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(c *cluster, leader int){
		"handed over": func(c *cluster, _ int) { c.transfer() },
		"stands still": func(c *cluster, leader int) {
			c.freeze(leader, true)
			c.leader(leader)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				c := newCluster(t)
				leader := c.leader()
				a, b := c.client((leader+1)%3), c.client((leader+2)%3)
				defer a.ended()
				defer b.ended()
				one, joinedOne := a.enter("g")
				require.EqualValues(t, 1, decoded[*kmsg.JoinGroupResponse](t, joinedOne).Generation)
				decoded[*kmsg.SyncGroupResponse](t, a.sync("g", one, 1, one))
				two, joinedTwo := b.enter("g")
				bubble.Await(t, "REBALANCE_IN_PROGRESS", func() bool {
					return decoded[*kmsg.HeartbeatResponse](t, a.beat("g", one, 1)).ErrorCode == 27
				})
				second := decoded[*kmsg.JoinGroupResponse](t, a.join("g", one))
				require.EqualValues(t, 2, second.Generation)
				require.EqualValues(t, 2, decoded[*kmsg.JoinGroupResponse](t, joinedTwo).Generation)

				parked := b.sync("g", two, 2)
				parked.none(t)
				lose(c, leader)
				parked.none(t)
				mine := decoded[*kmsg.SyncGroupResponse](t, a.sync("g", one, 2, one, two))
				require.Zero(t, mine.ErrorCode)
				require.Equal(t, "for "+one, string(mine.MemberAssignment))
				theirs := decoded[*kmsg.SyncGroupResponse](t, parked)
				require.Zero(t, theirs.ErrorCode)
				require.Equal(t, "for "+two, string(theirs.MemberAssignment))
				require.Zero(t, decoded[*kmsg.HeartbeatResponse](t, b.beat("g", two, 2)).ErrorCode)

				// A join that waits for the other member is answered under a third leader, one generation later.
				rejoined := a.join("g", one)
				rejoined.none(t)
				if name == "handed over" {
					c.transfer()
				}
				bubble.Await(t, "REBALANCE_IN_PROGRESS", func() bool {
					return decoded[*kmsg.HeartbeatResponse](t, b.beat("g", two, 2)).ErrorCode == 27
				})
				require.EqualValues(t, 3, decoded[*kmsg.JoinGroupResponse](t, b.join("g", two)).Generation)
				third := decoded[*kmsg.JoinGroupResponse](t, rejoined)
				require.Zero(t, third.ErrorCode)
				require.EqualValues(t, 3, third.Generation)
			})
		})
	}
}

// committer commits rising offsets of one group, several at once, until stop. It returns those that were acknowledged.
func (c *client) committer(name string, stop *atomic.Bool) (acknowledged []int64, refused int) {
	const inFlight = 8
	type sent struct {
		offset int64
		answer answer
	}
	var under []sent
	for at := int64(1); !stop.Load() || len(under) > 0; {
		for ; len(under) < inFlight && !stop.Load(); at++ {
			under = append(under, sent{at, c.send(&kmsg.OffsetCommitRequest{
				Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
					Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: at, LeaderEpoch: -1}},
				}},
			}, 7)})
		}
		if len(under) == 0 {
			break
		}
		switch code := decoded[*kmsg.OffsetCommitResponse](c.t, under[0].answer).Topics[0].Partitions[0].ErrorCode; code {
		case 0:
			acknowledged = append(acknowledged, under[0].offset)
		case 16, 15:
			refused++
		default:
			c.t.Errorf("offset %d: code %d", under[0].offset, code)
		}
		under = under[1:]
	}
	return acknowledged, refused
}

// TestCommitsAcrossLeaders: under load, leaders change in order and by standing still. No acknowledged commit is lost, none
// is applied twice, and they take effect in their order.
func TestCommitsAcrossLeaders(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		c.leader()
		var stop atomic.Bool
		var committing sync.WaitGroup
		defer committing.Wait()
		defer stop.Store(true)
		const groups = 12
		acknowledged, refused := make([][]int64, groups), make([]int, groups)
		for i := range groups {
			committing.Go(func() {
				cl := c.client(i % 3)
				defer cl.ended()
				acknowledged[i], refused[i] = cl.committer(fmt.Sprint("g", i), &stop)
			})
		}
		progress := func() {
			sum := func() (n int) {
				m := c.members[c.leader()]
				m.mu.Lock()
				defer m.mu.Unlock()
				return len(m.commits)
			}
			before := sum()
			bubble.Await(t, "more commits", func() bool { return sum() > before+200 })
		}
		for range 3 {
			progress()
			c.transfer()
			progress()
			leader := c.leader()
			c.freeze(leader, true)
			c.leader(leader)
			progress()
			c.freeze(leader, false)
			bubble.Await(t, "the link to the old leader", func() bool { return c.members[leader].router.current.Load() != nil })
		}
		stop.Store(true)
		committing.Wait()
		leader := c.members[c.leader()]
		for i := range groups {
			name := fmt.Sprint("g", i)
			require.NotEmpty(t, acknowledged[i])
			last := acknowledged[i][len(acknowledged[i])-1]
			cl := c.client(i % 3)
			f := decoded[*kmsg.OffsetFetchResponse](t, cl.send(&kmsg.OffsetFetchRequest{
				Group: name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}},
			}, 7))
			cl.ended()
			require.GreaterOrEqual(t, f.Topics[0].Partitions[0].Offset, last, "%s: an older commit came behind the last one", name)
			t.Logf("%s: %d acknowledged, %d refused", name, len(acknowledged[i]), refused[i])
		}
		leader.mu.Lock()
		defer leader.mu.Unlock()
		for commit, times := range leader.commits {
			require.Equal(t, 1, times, commit)
		}
	})
}
