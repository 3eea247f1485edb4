package streams

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var killRounds = flag.Int("rounds", 4, "rounds of kills in TestStreamsGroupUnderKills")

const (
	streamsProtocol = "group.protocol=streams"
	exactlyOnce     = "processing.guarantee=exactly_once_v2"
)

// replicated is a lab of three daemons beside the Kafka of all tests.
func replicated(t *testing.T, flags ...string) *Lab {
	t.Helper()
	return startLab(t, testbed.Options{Daemons: 3, Args: flags})
}

// request sends a request to a group's coordinator, or to any broker.
func request(t *testing.T, brokers string, req kmsg.Request) kmsg.Response {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...))
	require.NoError(t, err)
	defer client.Close()
	resp, err := client.Request(t.Context(), req)
	require.NoError(t, err)
	return resp
}

// configure sets group configs, given as NAME=VALUE.
func (l *Lab) configure(t *testing.T, group string, configs ...string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	resp := request(t, l.daemon.Bootstrap(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
	require.Zero(t, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode, configs)
}

// killLeader kills the leading daemon and returns it. The clients are connected to it, or else to a follower that relays to it.
func (l *Lab) killLeader(t *testing.T, connected bool) *lab.Node {
	t.Helper()
	leader := l.elect(t, connected)
	leader.Kill()
	return leader
}

// elect hands leadership to the daemon that the clients are connected to, or else to another one, and returns it.
func (l *Lab) elect(t *testing.T, connected bool) *lab.Node {
	t.Helper()
	leader, err := l.daemon.Advertised(t.Context(), int32(l.cluster.Brokers()[0].ID))
	require.NoError(t, err)
	if !connected {
		leader = l.daemon.Others(leader)[0]
	}
	require.NoError(t, l.daemon.Transfer(t.Context(), leader))
	return leader
}

// An application with a join, a repartition, standbys and transactions has every result once, while its instances and the leader are killed.
func TestStreamsGroupUnderKills(t *testing.T) {
	for _, row := range []struct {
		name    string
		onViews bool
		rounds  int
	}{{"brief", true, 1}, {"topics", false, *killRounds}, {"views", true, *killRounds}} {
		t.Run(row.name, func(t *testing.T) {
			l := replicated(t)
			g := newLedger(t, l, "killed-"+row.name, row.onViews, streamsProtocol, exactlyOnce)
			// With so small a lag, an instance that comes back has to warm up.
			l.configure(t, g.name, "streams.num.standby.replicas=1", "streams.session.timeout.ms=6000", "streams.acceptable.recovery.lag=100")
			instances := []*questioned{g.start(1), g.start(2)}
			g.advances("at the start")
			for round := range row.rounds {
				g.shared(instances)
				victim := round % 2
				instances[victim].Kill()
				dead := l.killLeader(t, round%4 < 2)
				g.advances("an instance and the leader are killed")
				require.NoError(t, dead.Start(t.Context()))
				if row.name == "brief" {
					instances = instances[1:]
					break
				}
				if round%2 == 0 {
					require.NoError(t, os.RemoveAll(g.dir(victim+1)))
				}
				instances[victim] = g.start(victim + 1)
				until(t, "the instance has tasks again", func(context.Context) (bool, error) {
					return slices.ContainsFunc(slices.Concat(instances[victim].AskList("standbys"), instances[victim].AskList("tasks")), isTask), nil
				})
				dead = l.killLeader(t, round%4 >= 2)
				g.advances("the leader is killed while tasks move back")
				require.NoError(t, dead.Start(t.Context()))
			}
			if len(instances) == 2 {
				g.shared(instances)
			}
			g.drains()
			g.answersQueries(instances)
			g.ends(instances...)
		})
	}
}

// The application needs no restart after an instance has been frozen past its session, or after all daemons or Kafka have been away.
func TestStreamsGroupOutlastsOutages(t *testing.T) {
	l := replicated(t)
	g := newLedger(t, l, "outages", true, streamsProtocol, exactlyOnce)
	l.configure(t, g.name, "streams.num.standby.replicas=1", "streams.session.timeout.ms=6000")
	instances := []*questioned{g.start(1), g.start(2)}
	g.advances("at the start")
	g.shared(instances)

	require.NoError(t, instances[0].Signal(syscall.SIGSTOP))
	g.advances("an instance is frozen")
	require.NoError(t, instances[0].Signal(syscall.SIGCONT))
	g.shared(instances)
	g.advances("it has woken up")

	l.daemon.Kill(l.daemon.Nodes...)
	require.NoError(t, l.daemon.Start(t.Context()))
	g.advances("all daemons were killed")

	// Kafka 4.4 skips the marker of a transaction for a partition without a leader, and a task then never gets past that transaction.
	g.whileIdle(func() {
		leader, err := l.daemon.Leader(t.Context())
		require.NoError(t, err)
		broker := l.cluster.Brokers()[0]
		stopped := broker.Stop(t.Context())
		leader.Kill()
		_, err = l.daemon.Leader(t.Context())
		require.NoError(t, errors.Join(stopped, err, broker.Start(t.Context())))
	})
	g.advances("a leader was elected while Kafka was away")

	g.shared(instances)
	g.drains()
	g.answersQueries(instances)
	g.ends(instances...)
}

func isTask(word string) bool { return len(word) == 3 && word[1] == '_' }

// shared waits until each of two instances runs half of the tasks, and has standbys of the others.
func (g *ledger) shared(instances []*questioned) {
	g.t.Helper()
	until(g.t, "each instance has half of the tasks, and standbys of the others", func(context.Context) (bool, error) {
		first, second := instances[0].AskList("tasks"), instances[1].AskList("tasks")
		return len(first) == ledgerTasks && len(second) == ledgerTasks &&
			slices.Equal(first, instances[1].AskList("standbys")) && slices.Equal(second, instances[0].AskList("standbys")), nil
	})
}

// answersQueries waits until every instance sends a query for each customer to the one that has the right count.
func (g *ledger) answersQueries(instances []*questioned) {
	g.t.Helper()
	until(g.t, "queries find every count", func(context.Context) (bool, error) {
		counts := map[string][]string{}
		for _, i := range instances {
			counts[i.port] = i.AskList("counts")
		}
		for _, i := range instances {
			ports := i.AskList("owners " + strings.Join(g.customers, " "))
			for n, c := range g.customers {
				if len(ports) != len(g.customers) || !slices.Contains(counts[ports[n]], fmt.Sprintf("%s=%d", c, g.orders()/len(g.customers))) {
					return false, nil
				}
			}
		}
		return true, nil
	})
}

// An application keeps its id, offsets and state when it changes the protocol. One on topics begins as a streams group of Kafka's own.
func TestProtocolChangesAndBack(t *testing.T) {
	for name, onViews := range map[string]bool{"topics": false, "views": true} {
		t.Run(name, func(t *testing.T) {
			l := replicated(t, "--adopt-offsets")
			g := newLedger(t, l, "changed-"+name, onViews)
			steps := []string{"classic", "streams", "classic"}
			if onViews {
				g.settings = append(g.settings, exactlyOnce)
			} else {
				steps = slices.Concat([]string{"streams on Kafka", "streams"}, steps)
			}
			var instance *questioned
			for _, step := range steps {
				if instance != nil {
					require.NoError(t, instance.StopWithin(stopPatience))
					g.gone()
				}
				protocol, direct := strings.CutSuffix(step, " on Kafka")
				brokers := l.daemon.Bootstrap()
				if direct {
					brokers = l.cluster.Bootstrap()
				}
				g.settings = append(g.settings, "group.protocol="+protocol, "bootstrap.servers="+brokers)
				instance = g.start(1)
				g.advances(step)
				require.Equal(t, protocol, g.listed().GroupType)
			}
			g.drains()
			g.ends(instance)
		})
	}
}

// The client reports no end offset for a task with an empty store. Its warm-up has to end all the same.
func TestTasksWithAnEmptyStoreMove(t *testing.T) {
	for name, each := range map[string]int{"all-empty": 0, "one-empty": 1000} {
		t.Run(name, func(t *testing.T) {
			l, names := open(t), name+"-names"
			require.NoError(t, l.CreateTopic(t.Context(), names, 4))
			produceNames(t, names, Customers(4, each))
			app := newApplication(t, name+"-app", "join-count", view(t, name, 1, 4), "table="+names, streamsProtocol, "num.stream.threads=1")
			l.configure(t, app.name, "streams.acceptable.recovery.lag=100")
			for n, tasks := range []int{4, 2} {
				instance, begin := app.start(n+1), time.Now()
				until(t, "the instance has its share", func(context.Context) (bool, error) {
					return len(instance.AskList("tasks")) == tasks && instance.AskList("state")[0] == "RUNNING", nil
				})
				until(t, "the table is in its changelog", func(ctx context.Context) (bool, error) {
					topics, err := l.kafka.ListTopics(ctx)
					for topic := range topics {
						if strings.HasPrefix(topic, app.name+"-"+names) {
							stored, err := l.records(ctx, topic)
							return stored >= int64(4*each), err
						}
					}
					return false, err
				})
				t.Logf("instance %d has %d tasks after %v", n+1, tasks, time.Since(begin).Round(100*time.Millisecond))
			}
		})
	}
}

// listed is the application's group in the daemon's ListGroups.
func (a *application) listed() kmsg.ListGroupsResponseGroup {
	a.t.Helper()
	for _, g := range request(a.t, a.lab.daemon.Bootstrap(), &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups {
		if g.Group == a.name {
			return g
		}
	}
	return kmsg.ListGroupsResponseGroup{}
}

// An application without state moves to a view under its own id: its empty group takes the new topology.
func TestAStatelessStreamsGroupMovesToAView(t *testing.T) {
	const topic = "copied"
	shown := view(t, topic, 1, 8)
	app := newApplication(t, "copier", "copy", topic, streamsProtocol)
	orders := Rounds(Customers(8, 25), 4)
	half := len(orders) / 2
	instance := app.start(1)
	require.NoError(t, orders.Produce(t.Context(), app.lab.cluster.Bootstrap(), topic, 0, half))
	app.results(half)
	args := []string{"--group", app.name, "--to", shown}
	requireRefusal(t, "member", args...)
	require.NoError(t, instance.StopWithin(stopPatience))
	app.gone()
	require.NoError(t, orders.Produce(t.Context(), app.lab.cluster.Bootstrap(), topic, half, len(orders)))
	move(t, args...)
	app.settings = append(app.settings, "topic="+shown)
	instance = app.start(1)
	app.committed(orders, shown)
	require.NoError(t, instance.StopWithin(stopPatience))
	var want, got []string
	for n := range orders {
		want = append(want, fmt.Sprint("order ", n))
	}
	for _, r := range app.results(len(orders)) {
		got = append(got, string(r.Value))
	}
	require.ElementsMatch(t, want, got)
}

// A view that has grown has its keys in other partitions than the table beside it, so a join would miss them.
func TestAJoinStopsWhenItsViewHasGrown(t *testing.T) {
	const topic, names = "outgrown", "outgrown-names"
	l, customers := open(t), Customers(4, 10)
	require.NoError(t, l.CreateTopic(t.Context(), names, 4))
	produceNames(t, names, customers)
	app := newApplication(t, "outgrown-app", "join", view(t, topic, 1, 4), "table="+names, streamsProtocol)
	instance, orders := app.start(1), Rounds(customers, 2)
	require.NoError(t, orders.Produce(t.Context(), l.cluster.Bootstrap(), topic, 0, len(orders)))
	requireJoined(t, orders, 0, app.results(len(orders)))
	grown, err := l.kafka.UpdatePartitions(t.Context(), 2, topic)
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	until(t, "the application stops", func(context.Context) (bool, error) { return slices.Contains(instance.AskList("state"), "ERROR"), nil })
	require.Contains(t, instance.Log(), "is no longer co-partitioned with "+names)
}
