package streams

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A ledger writes orders to an application of the topology "ledger" all the time, and reads its committed results from Kafka itself.
type ledger struct {
	*application
	tasks     int // of each of the two sub-topologies
	customers []string
	reader    *kgo.Client
	outcomes  *numbered.Ledger
	complete  int     // all orders below have their result
	digits    [10]int // results by the last digit of the order
	// stopWriting returns when the last order is written.
	stopWriting func()

	writing sync.Mutex // held during each round of orders

	mu      sync.Mutex
	written int
	extra   int // rounds that are added to the next one
	failed  error
}

const (
	ledgerTasks = 4 // of each of the two sub-topologies
	lastRecord  = "no more results"
)

// newLedger creates the inputs: two topics of four partitions, or views of that size of smaller ones.
func newLedger(t *testing.T, l *Lab, name string, onViews bool, settings ...string) *ledger {
	t.Helper()
	return newLedgerOf(t, l, name, ledgerTasks, onViews, settings...)
}

// newLedgerOf is newLedger for any even number of partitions that divides the 40 customers.
func newLedgerOf(t *testing.T, l *Lab, name string, tasks int, onViews bool, settings ...string) *ledger {
	t.Helper()
	topic, names := name+"-orders", name+"-names"
	read, table := topic, names
	if onViews {
		read, table = l.view(t, topic, 1, tasks), l.view(t, names, 2, tasks/2)
	} else {
		require.NoError(t, l.CreateTopic(t.Context(), topic, int32(tasks)))
		require.NoError(t, l.CreateTopic(t.Context(), names, int32(tasks)))
	}
	g := &ledger{tasks: tasks, customers: Customers(tasks, 40/tasks)}
	g.application = l.application(t, name, "ledger", read, append([]string{"table=" + table, "num.stream.threads=2", "commit.interval.ms=500"}, settings...)...)
	g.outcomes = numbered.NewLedger()
	produceNames(t, names, g.customers)
	g.reader = testbed.NewClient(t, l.cluster.Bootstrap(), kgo.ConsumeTopics(name+"-results"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	writer := testbed.NewClient(t, l.cluster.Bootstrap(), kgo.DefaultProduceTopic(topic))
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		g.write(t.Context(), writer, stop)
	}()
	g.stopWriting = sync.OnceFunc(func() {
		close(stop)
		<-done
	})
	t.Cleanup(g.stopWriting)
	return g
}

// write writes an order of each customer, again and again.
func (g *ledger) write(ctx context.Context, writer *kgo.Client, stop <-chan struct{}) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for n := 0; ; {
		g.mu.Lock()
		rounds := 1 + g.extra
		g.extra = 0
		g.mu.Unlock()
		var records []*kgo.Record
		for _, c := range Rounds(g.customers, rounds) {
			records = append(records, &kgo.Record{Key: []byte(c), Value: fmt.Appendf(nil, "order %d", n)})
			g.outcomes.Next(c)
			n++
		}
		g.writing.Lock()
		err := writer.ProduceSync(ctx, records...).FirstErr()
		g.mu.Lock()
		g.written, g.failed = n, err
		g.mu.Unlock()
		g.writing.Unlock()
		if err != nil {
			return
		}
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

func (g *ledger) orders() int {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	require.NoError(g.t, g.failed)
	return g.written
}

// read judges results until there are enough.
func (g *ledger) read(what string, enough func(last string) bool) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), patience)
	defer cancel()
	for last := ""; !enough(last); {
		fetches := g.reader.PollFetches(ctx)
		require.NoError(g.t, fetches.Err(), "%s: the first order without a result is %d of %d", what, g.complete, g.orders())
		for _, r := range fetches.Records() {
			if last = string(r.Value); last != lastRecord {
				require.NoError(g.t, g.add(last), what)
			}
		}
	}
}

// advances waits until every task has processed an order that is written from now on, and all before it.
func (g *ledger) advances(when string) {
	g.t.Helper()
	begin, goal := time.Now(), g.orders()+2*len(g.customers)
	g.read(when, func(string) bool { return g.complete >= goal })
	g.t.Logf("%s: %d results after %v", when, g.complete, time.Since(begin).Round(100*time.Millisecond))
}

// burst writes so many orders at once, and waits for their results.
func (g *ledger) burst(orders int) {
	g.t.Helper()
	goal := g.orders() + orders
	g.mu.Lock()
	g.extra = orders / len(g.customers)
	g.mu.Unlock()
	g.read("a burst", func(string) bool { return g.complete >= goal })
}

// whileIdle holds the orders back, and calls f once all have their result and no transaction is open in the application's topics.
func (g *ledger) whileIdle(f func()) {
	g.t.Helper()
	g.writing.Lock()
	defer g.writing.Unlock()
	g.read("before a pause", func(string) bool { return g.complete >= g.orders() })
	until(g.t, "no transaction is open", func(ctx context.Context) (bool, error) {
		stable, err := g.lab.kafka.ListCommittedOffsets(ctx)
		ends, endErr := g.lab.kafka.ListEndOffsets(ctx)
		idle := true
		ends.Each(func(end kadm.ListedOffset) {
			if o, _ := stable.Lookup(end.Topic, end.Partition); strings.HasPrefix(end.Topic, g.name+"-") && o.Offset != end.Offset {
				idle = false
			}
		})
		return idle, errors.Join(err, endErr)
	})
	f()
}

// drains stops the orders and waits for their results.
func (g *ledger) drains() {
	g.t.Helper()
	g.stopWriting()
	g.read("after the last order", func(string) bool { return g.complete >= g.orders() })
}

// ends stops the instances, and reads past their last transactions: a repeated result may come last.
func (g *ledger) ends(instances ...*questioned) {
	g.t.Helper()
	for _, i := range instances {
		require.NoError(g.t, i.Running())
		require.NoError(g.t, i.StopWithin(stopPatience))
	}
	require.NoError(g.t, produce(g.t.Context(), g.lab.cluster.Bootstrap(), g.name+"-results", []*kgo.Record{{Value: []byte(lastRecord)}}))
	g.read("at the end", func(last string) bool { return last == lastRecord })
	require.NoError(g.t, g.outcomes.ExactlyOnce())
	g.t.Logf("%d orders have one result each", g.orders())
}

// recordOf returns the customer of order n, and its number among that customer's orders.
func (g *ledger) recordOf(n int) (customer string, number int) {
	return g.customers[n%len(g.customers)], n/len(g.customers) + 1
}

// add fails for a result whose name or counts are wrong, or that the oracle refuses. All orders of a customer have the same last digit,
// so the repartition keeps their order.
func (g *ledger) add(result string) error {
	var n int
	if _, err := fmt.Sscanf(result, "order %d", &n); err != nil || n < 0 {
		return fmt.Errorf("%q is no result", result)
	}
	customer, number := g.recordOf(n)
	g.digits[n%10]++
	if want := fmt.Sprintf("order %d name of %s %d %d", n, customer, number, g.digits[n%10]); result != want {
		return fmt.Errorf("%q should be %q", result, want)
	}
	err := g.outcomes.Add(numbered.Delivery{Key: customer, Number: number})
	for g.outcomes.Has(g.recordOf(g.complete)) {
		g.complete++
	}
	return err
}

func TestResultsOfTheLedger(t *testing.T) {
	for result, fault := range map[string]string{
		"order 10 name of a 2 2": "",
		"order 0 name of a 1 2":  "got record 1, want 2",
		"order 10 name of a 5 2": "should be",
		"order 10 name of a 2 1": "should be",
		"order 10 name of b 2 2": "should be",
		"nonsense":               "no result",
	} {
		g := ledger{customers: strings.Split("abcdefghij", ""), outcomes: numbered.NewLedger()}
		g.outcomes.Next("a")
		g.outcomes.Next("a")
		require.NoError(t, g.add("order 0 name of a 1 1"))
		if err := g.add(result); fault == "" {
			require.NoError(t, err)
			require.Equal(t, 1, g.complete)
		} else {
			require.ErrorContains(t, err, fault)
		}
	}
}
