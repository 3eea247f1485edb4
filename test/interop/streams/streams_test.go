package streams

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var allTasks = strings.Fields("0_0 0_1 0_2 0_3 0_4 0_5 0_6 0_7")

// Two instances share the tasks of a view of one real partition, count everything once, and know where each key is.
func TestInstancesShareAView(t *testing.T) {
	shown := view(t, "shared", 1, 8)
	app := newApplication(t, "sharing", "count", shown)
	instances := []*questioned{app.start(1), app.start(2)}
	until(t, "each has half of the tasks", func(context.Context) (bool, error) {
		first, second := instances[0].AskList("tasks"), instances[1].AskList("tasks")
		all := slices.Sorted(slices.Values(slices.Concat(first, second)))
		return len(first) == 4 && slices.Equal(all, allTasks), nil
	})
	customers := Customers(8, 125)
	orders := Rounds(customers, 12)
	require.NoError(t, orders.Produce(t.Context(), app.lab.cluster.Bootstrap(), "shared", 0, len(orders)))
	app.counted(orders)
	topics, err := app.lab.kafka.ListTopics(t.Context(), "sharing-counts-changelog", "shared")
	require.NoError(t, err)
	require.Len(t, topics["sharing-counts-changelog"].Partitions, 8)
	require.Len(t, topics["shared"].Partitions, 1)

	has := map[string][]string{}
	for _, i := range instances {
		has[i.port] = i.AskList("keys")
	}
	require.Len(t, slices.Concat(slices.Collect(maps.Values(has))...), len(customers), "each key is in one place")
	for _, i := range instances {
		ports := i.AskList("owners " + strings.Join(customers, " "))
		require.Len(t, ports, len(customers))
		for n, c := range customers {
			require.Contains(t, has[ports[n]], c)
		}
	}
}

// State comes back from the changelog when an instance is killed and loses its disk, and from a standby.
func TestInstancesDie(t *testing.T) {
	for name, standbys := range map[string]int{"restored": 0, "standby": 1} {
		t.Run(name, func(t *testing.T) {
			shown := view(t, name, 1, 8)
			app := newApplication(t, name+"-app", "count", shown, fmt.Sprintf("num.standby.replicas=%d", standbys))
			instances := []*questioned{app.start(1), app.start(2)}
			var orders Orders
			more := func() {
				t.Helper()
				from := len(orders)
				orders = append(orders, Rounds(Customers(8, 50), 5)...)
				require.NoError(t, orders.Produce(t.Context(), app.lab.cluster.Bootstrap(), name, from, len(orders)))
				app.counted(orders)
			}
			has := func(i *questioned, question string, tasks int) {
				t.Helper()
				until(t, fmt.Sprintf("an instance has %d %s", tasks, question), func(context.Context) (bool, error) {
					return len(i.AskList(question)) == tasks, nil
				})
			}
			more()
			has(instances[0], "tasks", 4)
			has(instances[0], "standbys", 4*standbys)
			app.committed(orders, shown) // what was not would be counted again, at least once
			instances[0].Kill()
			require.NoError(t, os.RemoveAll(app.dir(1)))
			has(instances[1], "tasks", 8)
			more()
			back := app.start(1)
			has(back, "tasks", 4)
			more()
		})
	}
}

// A topic for another key is a real one, with as many partitions as the view: the application reads both in one request.
func TestRepartition(t *testing.T) {
	app := newApplication(t, "repartition-app", "repartition", view(t, "repartition", 2, 4))
	app.start(1)
	orders := Rounds(Customers(8, 10), 25)
	require.NoError(t, orders.Produce(t.Context(), app.lab.cluster.Bootstrap(), "repartition", 0, len(orders)))
	counts, err := countsOf(app.results(len(orders)))
	require.NoError(t, err)
	requireByDigit(t, orders, counts)
	for topic, partitions := range map[string]int{"repartition-app-counts-repartition": 8, "repartition-app-counts-changelog": 8} {
		listed, err := app.lab.kafka.ListTopics(t.Context(), topic)
		require.NoError(t, err)
		require.Len(t, listed[topic].Partitions, partitions)
	}
}

// requireByDigit checks counts of orders by their last digit.
func requireByDigit(t *testing.T, orders Orders, counts []count) {
	t.Helper()
	last, want := map[string]int64{}, map[string]int64{}
	for _, c := range counts {
		last[c.key] = c.n
	}
	for n := range orders {
		want[fmt.Sprint(n%10)]++
	}
	require.Equal(t, want, last)
}

// A view joins a real topic with as many partitions, and another view: each order finds its customer, also where most
// virtual partitions have nothing.
func TestJoin(t *testing.T) {
	lab := open(t)
	require.NoError(t, lab.CreateTopic(t.Context(), "names-8", 8))
	for name, tt := range map[string]struct {
		names string // the topic that names are written to
		table string // the one that is read
		of    int    // customers who order
	}{
		"a topic":      {"names-8", "names-8", 80},
		"a view":       {"names-2", "", 80},
		"silent views": {"names-1", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.table == "" {
				partitions := int32(2)
				if tt.of == 1 {
					partitions = 1
				}
				tt.table = view(t, tt.names, partitions, int(8/partitions))
			}
			customers := Customers(8, 10)
			produceNames(t, tt.names, customers)
			orders := Rounds(customers[:tt.of], 25)
			topic := "ordered-" + tt.names
			app := newApplication(t, topic+"-app", "join", view(t, topic, 1, 8), "table="+tt.table)
			require.NoError(t, orders.Produce(t.Context(), lab.cluster.Bootstrap(), topic, 0, len(orders)))
			app.start(1)
			requireJoined(t, orders, 0, app.results(len(orders)))
		})
	}
}

func produceNames(t *testing.T, topic string, customers []string) {
	t.Helper()
	var names []*kgo.Record
	for _, c := range customers {
		names = append(names, &kgo.Record{Key: []byte(c), Value: []byte("name of " + c)})
	}
	require.NoError(t, produce(t.Context(), testbed.SharedKafka(t).Bootstrap(), topic, names))
}

// requireJoined checks that each order, from one on, has found its customer's name once.
func requireJoined(t *testing.T, orders Orders, from int, results []*kgo.Record) {
	t.Helper()
	want, got := map[string]string{}, map[string]string{}
	for n, c := range orders[from:] {
		want[fmt.Sprintf("order %d name of %s", from+n, c)] = c
	}
	for _, r := range results {
		got[string(r.Value)] = string(r.Key)
	}
	require.Equal(t, want, got)
	require.Len(t, results, len(orders)-from)
}

// With a step that takes its time, an application is as many times as fast on a view as on its topic as all orders are to those of
// the busiest virtual partition; while all tasks have work, as many times as there are tasks.
func TestSpeed(t *testing.T) {
	const (
		partitions = 8
		step       = 50  // milliseconds; long enough to hide the delays of a busy machine
		part       = 0.8 // of the bound
	)
	customers := Customers(partitions, 25)
	var skewed Orders
	for zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.2, 5, uint64(len(customers)-1)); len(skewed) < 800; {
		skewed = append(skewed, customers[zipf.Uint64()])
	}
	for name, orders := range map[string]Orders{"even": Rounds(customers, 4), "skewed": skewed} {
		t.Run(name, func(t *testing.T) {
			lab, shown := open(t), view(t, name, 1, partitions)
			settings := []string{fmt.Sprintf("handler.ms=%d", step), "num.stream.threads=8", "commit.interval.ms=30000"}
			apps := []*application{
				newApplication(t, name+"-before", "count", name, append(settings, "bootstrap.servers="+lab.cluster.Bootstrap())...),
				newApplication(t, name+"-after", "count", shown, settings...),
			}
			for _, a := range apps {
				a.start(1)
			}
			warm := Orders(Customers(partitions, 1))
			require.NoError(t, warm.Produce(t.Context(), lab.cluster.Bootstrap(), name, 0, len(warm)))
			for _, a := range apps {
				a.counted(warm)
			}
			begin := time.Now()
			all := slices.Concat(warm, orders)
			require.NoError(t, all.Produce(t.Context(), lab.cluster.Bootstrap(), name, len(warm), len(all)))
			var took []time.Duration
			var paces []float64
			for n, a := range apps {
				a.counted(all)
				results := a.results(len(all))
				took = append(took, results[len(results)-1].Timestamp.Sub(begin))
				counts, err := countsOf(results[len(warm):])
				require.NoError(t, err)
				paces = append(paces, pace(counts, []int{1, partitions}[n]))
			}
			of := make([]int, partitions)
			for _, c := range orders {
				of[partitionOf(c, partitions)]++
			}
			bound := float64(len(orders)) / float64(slices.Max(of))
			times := took[0].Seconds() / took[1].Seconds()
			t.Logf("%d orders took %v on the topic and %v on the view: %.1f times as fast, of %.1f at best", len(orders), took[0], took[1], times, bound)
			require.Greater(t, times, part*bound)
			t.Logf("while all tasks have work: %.1f a second on the topic and %.1f on the view", paces[0], paces[1])
			require.Greater(t, paces[1], part*partitions*paces[0])
		})
	}
}
