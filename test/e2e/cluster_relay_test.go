package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestEveryDaemonServesEveryGroup: a consumer that is given any one daemon works, and goes on where one left off that was
// given another. Each daemon shows the operator all groups.
func TestEveryDaemonServesEveryGroup(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var extra []string
			if secure {
				extra = certificates(t)
			}
			everyDaemonServesEveryGroup(t, newCluster(t, 3, 1, extra...))
		})
	}
}

func everyDaemonServesEveryGroup(t *testing.T, c *testCluster) {
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	for i, d := range c.nodes {
		produce(t, d.Bootstrap, "orders", 10*i, 10*i+10)
		require.Len(t, consumeGroup(t, d.Bootstrap, "g", "orders", 10), 10)
	}
	for _, path := range []string{"/v1/groups", "/v1/groups?limit=1", "/v1/groups/g", "/v1/groups/g/key?topic=orders&key=k", "/v1/groups/none", "/v1/groups/g/key"} {
		lab.Await(t, func(a *lab.Attempt) { // requests get 503 during an election
			status, body := c.node(1).get(path)
			require.NotEqual(a, 503, status, body)
			for _, d := range c.nodes[1:] {
				s, b := d.get(path)
				require.Equal(a, status, s, path)
				require.Equal(a, body, b, path)
			}
		})
	}
}

// TestKilledLeaderCostsNoMember: the members of a classic group commit through another daemon before and after the leader is killed.
// They keep their ids, and the coordinator demands no rebalance.
func TestKilledLeaderCostsNoMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	survivor := c.node(c.awaitAdvertised([]int{1, 2, 3}, func(owners []int) bool { return owners[0] != 0 })[0])
	leader := others(survivor.ID)[0]
	produce(t, survivor.Bootstrap, "orders", 0, 30)
	undisturbed := c.startSteady()

	members := make([]*kgo.Client, 3)
	for i := range members {
		members[i] = kafkaClient(t, survivor.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
			kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(250*time.Millisecond), kgo.SessionTimeout(2*lab.Timeout))
	}
	stableMembers := func() (ids []string) {
		lab.Await(t, func(a *lab.Attempt) {
			g := survivor.group("g")
			require.Equal(a, "Stable", g.State)
			require.Len(a, g.Members, len(members))
			ids = nil
			for _, m := range g.Members {
				if len(m.Assignment) > 0 {
					ids = append(ids, m.MemberID)
				}
			}
			require.Len(a, ids, len(members))
		})
		return ids
	}
	commitAll := func(offset int64) {
		for i, m := range members {
			lab.Await(t, func(a *lab.Attempt) {
				require.NoError(a, m.CommitRecords(testContext(t), &kgo.Record{Topic: "orders", Partition: int32(i), Offset: offset - 1}))
			})
			require.Equal(t, offset, survivor.group("g").Offsets[i].Offset)
		}
	}
	before := stableMembers()
	commitAll(1)

	c.transfer(survivor.ID, leader)
	c.node(leader).Kill()
	commitAll(2)
	undisturbed()
	require.ElementsMatch(t, before, stableMembers())
}
