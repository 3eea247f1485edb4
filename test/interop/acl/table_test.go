// Package acl sends one table of users and requests to Kafka and to the daemon: both must grant and refuse the same, in the
// same words.
package acl

import (
	"strconv"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

// kafka is a broker that knows the users and their permissions, with the topics.
type kafka struct {
	*realkafka.Cluster
	ids topics
}

// start starts Kafka with the permissions of some users, and a cluster of daemons. With free, a name without a rule is open to all.
func start(t *testing.T, users []user, free bool, daemons int) (*kafka, *lab.Cluster) {
	t.Helper()
	c := testbed.StartWithACLs(t, kafkaOptions(free), namesOf(users)...)
	k, b := populate(t, users, testbed.Options{Kafka: c, Daemons: daemons, DaemonUser: gateway})
	return k, b.Daemons
}

func namesOf(users []user) (names []string) {
	for _, u := range users {
		names = append(names, u.name)
	}
	return names
}

func kafkaOptions(free bool) realkafka.Options {
	return realkafka.Options{Heap: "512m", Properties: map[string]string{
		"allow.everyone.if.no.acl.found":           strconv.FormatBool(free),
		"group.streams.initial.rebalance.delay.ms": "0",
		"group.streams.assignment.interval.ms":     "0",
	}}
}

// populate creates the users' ACLs and the topics at o.Kafka, and starts the daemons.
func populate(t *testing.T, users []user, o testbed.Options) (*kafka, *testbed.Bed) {
	t.Helper()
	c := o.Kafka
	resp, err := as(t, c.Bootstrap(), super).ask(acls(users))
	require.NoError(t, err)
	for _, r := range resp.(*kmsg.CreateACLsResponse).Results {
		require.Zero(t, r.ErrorCode)
	}
	o.Name, o.User = orders, super
	b := testbed.New(t, o)
	b.CreateTopic(payments, testbed.Topic{})
	listed, err := b.Admin().ListTopics(t.Context(), orders, payments)
	require.NoError(t, err)
	require.NoError(t, listed.Error())
	b = b.WithOtherDaemons(testbed.Options{Daemons: o.Daemons, Replicated: true, DaemonUser: o.DaemonUser, Args: []string{
		"--authorization-cache", cache.String(), "--transaction-version", "2",
		"--group.streams.initial.rebalance.delay.ms", "0", "--group.streams.assignment.interval.ms", "0",
		"--adopt-offsets=false", // the tables play the same groups on Kafka and on the daemons
	}})
	return &kafka{c, topics{orders: listed[orders].ID, payments: listed[payments].ID}}, b
}

func as(t *testing.T, addr, name string) *client {
	t.Helper()
	c := new(client)
	var err error
	if m := mutualPorts[addr]; m != nil {
		c.Conn, err = load.DialTLS(addr, m.Config(t, name))
	} else {
		c, err = login(addr, name, name)
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// target is where the table's requests go.
type target struct {
	t     *testing.T
	addr  string
	admin *client
	ids   topics
}

func newTarget(t *testing.T, addr string, ids topics) *target {
	g := &target{t, addr, as(t, addr, super), ids}
	// Kafka makes its topic of offsets at the first question, and loads it; a client would wait as well.
	await(t, "the group coordinator", func() bool {
		resp, err := g.admin.ask(heartbeat(4, own)(ids))
		require.NoError(t, err)
		found, err := g.admin.ask(find(4, own, other, missing)(ids))
		require.NoError(t, err)
		ready := resp.(*kmsg.HeartbeatResponse).ErrorCode == 25 // unknown member: the group's coordinator is there
		for _, c := range found.(*kmsg.FindCoordinatorResponse).Coordinators {
			ready = ready && c.ErrorCode == 0
		}
		return ready
	})
	g.awaitTransactions()
	return g
}

// reset gives both groups the same offsets and no member.
func (g *target) reset() {
	for _, name := range []string{own, other} {
		_, err := g.admin.ask(commit(9, name, orders, payments)(g.ids))
		require.NoError(g.t, err)
	}
}

// answer asks as a user, and undoes what was allowed.
func (g *target) answer(c *client, q question) string {
	g.reset()
	resp, err := c.ask(q.make(g.ids))
	if q.all {
		sortTopics(resp)
	}
	text := show(resp, err)
	if joined, ok := resp.(*kmsg.JoinGroupResponse); ok && joined.MemberID != "" {
		quit := leave(1, own)(g.ids).(*kmsg.LeaveGroupRequest)
		quit.MemberID = joined.MemberID
		_, err := g.admin.ask(quit)
		require.NoError(g.t, err)
	}
	return text
}

// cache is short, so that the tests of what is remembered need not wait for long.
const cache = 2 * time.Second

// TestACLs needs Kafka and three daemons, which its parts share.
func TestACLs(t *testing.T) {
	k, c := start(t, users, false, 3)
	leader, err := c.Leader(t.Context())
	require.NoError(t, err)
	follower := c.Others(leader)[0]
	plain := newTarget(t, k.Bootstrap(), k.ids)
	ways := map[string]*lab.Node{"through a follower": follower}
	if !testing.Short() {
		ways["through the leader"] = leader
	}
	for name, node := range ways {
		t.Run(name, func(t *testing.T) {
			through := newTarget(t, node.Bootstrap, k.ids)
			for _, u := range users {
				compare(t, u.name, plain, through)
			}
		})
	}
	t.Run("a transaction", func(t *testing.T) { transactionWithLeastPermissions(t, newTarget(t, follower.Bootstrap, k.ids)) })
	t.Run("consumer groups", func(t *testing.T) { consumerGroups(t, plain, newTarget(t, follower.Bootstrap, k.ids)) })
	t.Run("streams groups", func(t *testing.T) { streamsGroups(t, plain, newTarget(t, follower.Bootstrap, k.ids)) })
	t.Run("internal topics", func(t *testing.T) {
		internalTopics(t, plain, "kafka")
		internalTopics(t, newTarget(t, follower.Bootstrap, k.ids), "daemon")
	})
	t.Run("a regex", func(t *testing.T) { regexFollowsACLs(t, newTarget(t, follower.Bootstrap, k.ids)) })
	t.Run("lanes", func(t *testing.T) { laneCommands(t, follower) })
	t.Run("check", func(t *testing.T) { checkVerdicts(t, follower) })
	t.Run("a login that is repeated", func(t *testing.T) { repeated(t, k.Bootstrap(), follower.Bootstrap) })
	t.Run("while the leader is killed", func(t *testing.T) { refusedThroughout(t, k, c, leader, follower) })
	t.Run("taken away and given back", func(t *testing.T) { revoked(t, k, follower) })
	if !testing.Short() {
		t.Run("while Kafka is away", func(t *testing.T) { kafkaAway(t, k, follower) })
	}
}

// TestResourcesWithoutACLs is the same table at a Kafka with allow.everyone.if.no.acl.found=true. Every user is new to each group
// there, so the daemon cannot answer from a rule that it has seen.
func TestResourcesWithoutACLs(t *testing.T) {
	if testing.Short() {
		t.Skip("the other table has each of the daemon's questions")
	}
	users := freeUsers()
	k, c := start(t, users, true, 1)
	plain, through := newTarget(t, k.Bootstrap(), k.ids), newTarget(t, c.Nodes[0].Bootstrap, k.ids)
	stranger := as(t, through.addr, "nobody")
	require.Equal(t, int16(refused), beat(t, stranger, own))
	require.Equal(t, codeStranger, beat(t, stranger, other), "no rule is about it")
	for _, u := range users {
		compare(t, u.name, plain, through)
	}
}

// compare asks everything as a user, at both.
func compare(t *testing.T, user string, plain, through *target) {
	t.Helper()
	atKafka, atDaemon := as(t, plain.addr, user), as(t, through.addr, user)
	for _, q := range questions {
		if want, got := plain.answer(atKafka, q), through.answer(atDaemon, q); want != got {
			t.Errorf("%s asks %s\nKafka:  %s\ndaemon: %s", user, q.name, want, got)
		}
	}
}
