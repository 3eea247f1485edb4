package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// TestEveryDaemonServesEveryGroup: a consumer that is given any one daemon works, and goes on where one left off that was
// given another. Each daemon shows the operator all groups.
func TestEveryDaemonServesEveryGroup(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			var extra []string
			if secure {
				extra = certificates(t)
			}
			everyDaemonServesEveryGroup(t, newTrio(t, 3, extra...))
		})
	}
}

func everyDaemonServesEveryGroup(t *testing.T, c *trio) {
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	for i, d := range c.daemons {
		produce(t, d.bootstrap, "orders", 10*i, 10*i+10)
		require.Len(t, consumeGroup(t, d.bootstrap, "g", "orders", 10), 10)
	}
	for _, path := range []string{"/v1/groups", "/v1/groups/g", "/v1/groups/g/key?topic=orders&key=k", "/v1/groups/none", "/v1/groups/g/key"} {
		status, body := c.daemons[0].get(path)
		require.NotEqual(t, 503, status, body)
		for _, d := range c.daemons[1:] {
			s, b := d.get(path)
			require.Equal(t, status, s, path)
			require.Equal(t, body, b, path)
		}
	}
}

// group is what the operator sees of a group; ok is false while nobody can tell.
func (c *trio) group(id int, name string) (g httpapi.Group, ok bool) {
	c.t.Helper()
	status, body := c.daemons[id-1].get("/v1/groups/" + name)
	if status != 200 {
		return g, false
	}
	require.NoError(c.t, json.Unmarshal([]byte(body), &g))
	return g, true
}

// advertised is the node whose address clients are told for the one broker that there is.
func (c *trio) advertised(id int) (node int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		req := kmsg.NewPtrMetadataRequest()
		resp, err := req.RequestWith(testContext(c.t), kafkaClient(c.t, c.daemons[id-1].bootstrap))
		require.NoError(c.t, err)
		for i, args := range c.args {
			if len(resp.Brokers) == 1 && strings.HasPrefix(flagOf(args, "--broker-ports"), fmt.Sprint(resp.Brokers[0].Port)) {
				node = i + 1
			}
		}
		return node != 0
	}, 30*time.Second, 10*time.Millisecond)
	return node
}

// TestKilledLeaderCostsNoMember: a plain group commits all the time while the leader is killed, through another daemon. Its
// members go on, in the same generation.
func TestKilledLeaderCostsNoMember(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.start(1, 2, 3)
	left := c.advertised(c.leader(1, 2, 3))
	if c.leader(1, 2, 3) == left {
		r := c.cluster(left, "transfer", fmt.Sprint(left%3+1))
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Eventually(t, func() bool { return c.leader(1, 2, 3) != left }, 30*time.Second, 10*time.Millisecond)
	}
	leader := c.leader(1, 2, 3)
	produce(t, c.daemons[left-1].bootstrap, "orders", 0, 300)
	// The leader is no seed. franz-go gives up a heartbeat, and joins again, when two lookups in a row meet a dead address: here
	// the leader's spare, and then its seed (docs/clients.md#failover).
	var seeds []string
	for i, d := range c.daemons {
		if i+1 != leader {
			seeds = append(seeds, d.bootstrap)
		}
	}

	const members = 3
	stop := make(chan struct{})
	committed := make([]chan struct{}, members) // one token for each commit
	var consuming sync.WaitGroup
	for i := range members {
		committed[i] = make(chan struct{}, 1)
		client := kafkaClient(t, seeds[0], kgo.SeedBrokers(seeds...), kgo.ClientID(fmt.Sprint("member-", i)), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"),
			kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.RequestTimeoutOverhead(10*time.Second))
		consuming.Go(func() {
			defer client.CloseAllowingRebalance()
			ctx := testContext(t)
			var last *kgo.Record
			for {
				select {
				case <-stop:
					return
				default:
				}
				if last == nil {
					if records := client.PollRecords(ctx, 1).Records(); len(records) > 0 {
						last = records[0]
					}
					continue
				}
				if client.CommitRecords(ctx, last) == nil {
					select {
					case committed[i] <- struct{}{}:
					default:
					}
				}
			}
		})
	}
	all := func() {
		t.Helper()
		for _, ch := range committed {
			for range 3 { // one may be from before
				select {
				case <-ch:
				case <-time.After(60 * time.Second):
					t.Fatal("a member commits no more")
				}
			}
		}
	}
	all()
	ids := func(g httpapi.Group) (ids []string) {
		for _, m := range g.Members {
			ids = append(ids, m.MemberID)
		}
		slices.Sort(ids)
		return ids
	}
	var before httpapi.Group
	require.Eventually(t, func() bool {
		var ok bool
		before, ok = c.group(left, "g")
		return ok && before.State == "Stable" && len(before.Members) == members
	}, 60*time.Second, 10*time.Millisecond)
	all()

	killed := time.Now()
	c.daemons[leader-1].kill()
	all()
	t.Logf("all members have committed again %v after the kill", time.Since(killed).Round(time.Millisecond))
	after, ok := c.group(left, "g")
	require.True(t, ok)
	require.Equal(t, before.Generation, after.Generation)
	require.Equal(t, ids(before), ids(after))
	close(stop)
	consuming.Wait()
}
