package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	// acceptableLag is above what a task writes in one transaction, and far below the size of its changelogs.
	acceptableLag = 200
	shortSession  = "streams.session.timeout.ms=6000"
	// Each task of the first sub-topology has so many records in its changelogs, of which a slow instance restores 250 a second.
	ordersOfATask, namesOfATask = 5_000, 20_000
)

// A scaleOut is a ledger whose first instance has all tasks and so much state that a second one has to warm up.
type scaleOut struct {
	*ledger
	owner, next *questioned
	table       string // the changelog of the names
}

// newScaleOut starts the first instance, and fills its stores. Settings that begin with "streams." are group configs.
func newScaleOut(t *testing.T, l *Lab, name string, tasks int, onViews bool, settings ...string) *scaleOut {
	t.Helper()
	// Small fetches, so that a warm-up meets what happens to a changelog, instead of having it all in its buffer.
	g := &scaleOut{ledger: newLedgerOf(t, l, name, tasks, onViews, streamsProtocol, exactlyOnce,
		"restore.consumer.max.partition.fetch.bytes=16384", "restore.consumer.max.poll.records=100")}
	for _, s := range append(settings, fmt.Sprint("streams.acceptable.recovery.lag=", acceptableLag)) {
		if strings.HasPrefix(s, "streams.") {
			l.configure(t, g.name, s)
		} else {
			g.settings = append(g.settings, s)
		}
	}
	g.owner = g.start(1)
	g.advances("at the start")
	g.burst(tasks * ordersOfATask)
	// The names of customers who never order survive compaction.
	names := make([]*kgo.Record, tasks*namesOfATask)
	for n := range names {
		names[n] = &kgo.Record{Key: fmt.Append(nil, "visitor-", n), Value: []byte("a name")}
	}
	require.NoError(t, produce(t.Context(), l.cluster.Bootstrap(), name+"-names", names))
	g.describe("the table has a changelog", func(group *httpapi.Group) bool {
		for _, topic := range group.Streams.Subtopologies[0].Changelogs {
			if strings.Contains(topic, "-names") {
				g.table = topic
			}
		}
		return g.table != ""
	})
	until(t, "the names are in it", func(ctx context.Context) (bool, error) {
		stored, err := l.records(ctx, g.table)
		return stored >= int64(len(names)), err
	})
	g.advances("the stores are filled")
	return g
}

// startSlow starts an instance whose warm-ups last until it is asked to "release" them, or for over a minute.
func (g *scaleOut) startSlow(number int) *questioned {
	g.t.Helper()
	usual := g.settings
	defer func() { g.settings = usual }()
	g.settings = append(slices.Clone(usual), "warmup.rate=250")
	return g.start(number)
}

// describe waits for the group as the leader's HTTP API shows it, until that is accepted.
func (g *scaleOut) describe(what string, accept func(*httpapi.Group) bool) {
	g.t.Helper()
	var last []byte
	defer func() {
		if g.t.Failed() {
			g.t.Logf("the members were last: %s", last)
		}
	}()
	until(g.t, what, func(ctx context.Context) (bool, error) {
		leader, err := g.lab.daemon.Leader(ctx)
		if err != nil {
			return false, err
		}
		status, body, err := leader.Get(ctx, "/v1/groups/"+g.name)
		if err != nil || status == http.StatusServiceUnavailable { // the latter during an election
			return false, err
		}
		var group httpapi.Group
		if err := json.Unmarshal(body, &group); err != nil {
			return false, err
		}
		last, err = json.Marshal(group.Members)
		return accept(&group), err
	})
}

// tasksOf returns the tasks that the threads of an instance are assigned in a role.
func tasksOf(group *httpapi.Group, i *questioned, role string) (list []httpapi.Task) {
	for _, m := range group.Members {
		for _, task := range m.Streams.Tasks {
			if m.Streams.Endpoint == "127.0.0.1:"+i.port && task.Role == role && task.State == httpapi.TaskAssigned {
				list = append(list, task)
			}
		}
	}
	return list
}

// warming waits for a warm-up of the first sub-topology that has begun and is far from its end, while the task is active at its owner.
func (g *scaleOut) warming(when string) (warmup httpapi.Task) {
	g.t.Helper()
	g.describe(when+": a warm-up is under way", func(group *httpapi.Group) bool {
		active := tasksOf(group, g.owner, httpapi.RoleActive)
		for _, warmup = range tasksOf(group, g.next, httpapi.RoleWarmup) {
			if warmup.Subtopology == "0" && warmup.Lag != nil && *warmup.Offset > 0 && *warmup.Lag > 10*acceptableLag &&
				slices.ContainsFunc(active, func(t httpapi.Task) bool { return t.Task == warmup.Task }) {
				return true
			}
		}
		return false
	})
	g.t.Logf("%s: the warm-up of %s has restored %d of %d", when, warmup.Task, *warmup.Offset, *warmup.EndOffset)
	return warmup
}

// stillWarming checks that results have come, and that no task with much state has moved ahead of its warm-up.
func (g *scaleOut) stillWarming(when string) {
	g.t.Helper()
	g.advances(when)
	g.warming(when)
	for _, task := range g.next.AskList("tasks") {
		require.NotEqual(g.t, "0_", task[:2], when)
	}
}

// balances lets the warm-ups end, and waits until each instance runs half of the tasks.
func (g *scaleOut) balances() {
	g.t.Helper()
	g.next.AskList("release")
	g.describe("each instance has half of the tasks", func(group *httpapi.Group) bool {
		return group.State == "Stable" && len(group.Members) == 4 && !slices.ContainsFunc([]*questioned{g.owner, g.next}, func(i *questioned) bool {
			return len(tasksOf(group, i, httpapi.RoleActive)) != g.tasks || len(tasksOf(group, i, httpapi.RoleWarmup)) > 0 || len(i.AskList("tasks")) != g.tasks
		})
	})
	g.advances("the tasks have moved")
}

// finishes checks that the tasks move, and that all results and counts are exact.
func (g *scaleOut) finishes() {
	g.t.Helper()
	g.balances()
	g.drains()
	g.answersQueries([]*questioned{g.owner, g.next})
	g.ends(g.owner, g.next)
}

// Instances are killed in the middle of a warm-up, and come back with what they have left on disk.
func TestInstancesAreKilledInAWarmUp(t *testing.T) {
	g := newScaleOut(t, replicated(t), "warm-instances", ledgerTasks, true, shortSession)
	g.next = g.startSlow(2)
	g.warming("before the kill of the warming instance")
	g.next.Kill()
	g.next = g.startSlow(2) // with the same process id, usually within the session of the former threads
	g.advances("the warming instance is killed")
	until(t, "it runs again", func(context.Context) (bool, error) { return len(g.next.AskList("standbys")) > 0, nil })
	g.stillWarming("before the kill of the owner")
	g.owner.Kill()
	g.advances("the owner is killed")
	g.owner = g.start(1)
	g.finishes()
}

// A new leader knows nothing of the progress of a warm-up. It must neither end it early nor wait for ever.
func TestLeadersFailInAWarmUp(t *testing.T) {
	l := startLab(t, testbed.Options{Daemons: 3, Faults: []lab.Fault{lab.Cuttable}})
	g := newScaleOut(t, l, "warm-leaders", ledgerTasks, false)
	g.next = g.startSlow(2)
	g.warming("before the first kill")
	for _, connected := range []bool{true, false} {
		dead := l.killLeader(t, connected)
		g.stillWarming("the leader is killed")
		require.NoError(t, dead.Start(t.Context()))
	}
	heal := l.daemon.CutOff(l.elect(t, true))
	g.advances("the leader is cut off")
	heal()
	g.stillWarming("it is back")
	g.finishes()
}

// An owner wakes up after its tasks have gone to the warming instance, and before its transaction has timed out. Only the daemon can fence it.
func TestAFrozenOwnerReturns(t *testing.T) {
	g := newScaleOut(t, replicated(t), "warm-zombie", ledgerTasks, true, shortSession, "transaction.timeout.ms=120000")
	g.next = g.startSlow(2)
	g.warming("before the owner is frozen")
	for range 2 { // the second time it has half of the tasks
		g.freezeInATransaction(g.owner)
		g.describe("the other instance has all tasks", func(group *httpapi.Group) bool {
			return len(tasksOf(group, g.next, httpapi.RoleActive)) == 2*g.tasks
		})
		require.NoError(t, g.owner.Signal(syscall.SIGCONT))
		g.advances("the owner has woken up")
		g.balances()
	}
	g.finishes()
}

// freezeInATransaction stops an instance at a moment when it has written to a changelog in an open transaction.
func (g *scaleOut) freezeInATransaction(i *questioned) {
	g.t.Helper()
	changelog, tasks := g.name+"-counts-changelog", i.AskList("tasks")
	until(g.t, "a transaction is open", func(ctx context.Context) (open bool, err error) {
		require.NoError(g.t, i.Signal(syscall.SIGSTOP))
		ends, endErr := g.lab.kafka.ListEndOffsets(ctx, changelog)
		stable, err := g.lab.kafka.ListCommittedOffsets(ctx, changelog)
		for p, end := range ends[changelog] {
			open = open || slices.Contains(tasks, fmt.Sprint("0_", p)) && stable[changelog][p].Offset < end.Offset
		}
		if !open {
			require.NoError(g.t, i.Signal(syscall.SIGCONT))
		}
		return open, errors.Join(err, endErr)
	})
}

// The clients of a frozen leader send no heartbeats to its successor, which removes them all. Then they return with the former leader.
func TestAFrozenLeaderReturns(t *testing.T) {
	l := replicated(t)
	// Each connection to the frozen daemon costs a request timeout. With its default backoff, a consumer without a position dials that
	// daemon again before it may ask another for Metadata, any number of times. It does the same to a frozen broker of Kafka.
	g := newScaleOut(t, l, "warm-frozen", ledgerTasks, true, shortSession, "request.timeout.ms=15000",
		"reconnect.backoff.ms=2000", "reconnect.backoff.max.ms=2000")
	g.next = g.startSlow(2)
	leader := l.elect(t, true)
	g.warming("before the leader is frozen")
	require.NoError(t, leader.Hang())
	g.describe("members are removed", func(group *httpapi.Group) bool { return len(group.Members) < 4 })
	require.NoError(t, leader.Wake())
	g.advances("the leader has woken up")
	g.balances()

	// This time it returns, with the requests that it has received, after the clients have gone on without it.
	leader = l.elect(t, true)
	require.NoError(t, leader.Hang())
	g.advances("the leader is frozen again")
	require.NoError(t, leader.Wake())
	g.finishes()
}

// With ten times the tasks and the state, the owner and the leader are killed in the middle of eight warm-ups.
func TestManyTasksWarmUp(t *testing.T) {
	l := replicated(t)
	g := newScaleOut(t, l, "warm-many", 10*ledgerTasks, true, "streams.session.timeout.ms=15000", "streams.num.warmup.replicas=8")
	g.next = g.startSlow(2)
	g.warming("before the kills")
	g.owner.Kill()
	dead := l.killLeader(t, true)
	g.advances("the owner and the leader are killed")
	require.NoError(t, dead.Start(t.Context()))
	g.owner = g.start(1)
	g.finishes()
}
