package streams

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A mover is an application under its old id, on a topic of one partition, and under its new one, on a view of eight.
type mover struct {
	t             *testing.T
	topic         string
	before, after *application
	args          []string // of the move
}

func newMover(t *testing.T, topic, topology string, settings ...string) *mover {
	t.Helper()
	shown := view(t, topic, 1, 8)
	m := &mover{t: t, topic: topic}
	m.before = newApplication(t, topic+"-before", topology, topic, settings...)
	m.after = newApplication(t, topic+"-after", topology, shown, settings...)
	m.args = []string{"--group", m.before.name, "--streams", "--application-id", m.after.name, "--to", shown}
	return m
}

func (m *mover) produce(orders Orders, from, to int) {
	m.t.Helper()
	require.NoError(m.t, orders.Produce(m.t.Context(), m.before.lab.cluster.Bootstrap(), m.topic, from, to))
}

// runBefore lets the old id process the first orders into so many results, and stops it.
func (m *mover) runBefore(orders Orders, results int) {
	m.t.Helper()
	instance := m.before.start(1)
	m.produce(orders, 0, len(orders))
	m.before.results(results)
	m.before.caughtUp()
	require.NoError(m.t, instance.StopWithin(stopPatience))
	m.before.gone()
}

// caughtUp waits until the application has no lag.
func (a *application) caughtUp() {
	a.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(a.lab.daemon.Addrs()...))
	require.NoError(a.t, err)
	defer client.Close()
	until(a.t, a.name+" has no lag", func(ctx context.Context) (bool, error) {
		lags, err := kadm.NewClient(client).Lag(ctx, a.name)
		lag := lags[a.name].Lag
		return !lag.IsEmpty() && !slices.ContainsFunc(lag.Sorted(), func(l kadm.GroupMemberLag) bool { return l.Lag != 0 }), err
	})
}

// With one partition, the place of an entry says nothing about its key. On the view, most repeated orders would pass as new.
func TestAStoreWithOtherKeysIsRefused(t *testing.T) {
	m := newMover(t, "deduped", "dedupe")
	orders := Rounds(Customers(8, 5), 5)
	m.runBefore(orders, len(orders))
	requireRefusal(t, "the store seen has other keys than its input", m.args...)
	topics, err := m.before.lab.kafka.ListTopics(t.Context())
	require.NoError(t, err)
	require.False(t, topics.Has(m.after.name+"-seen-changelog"))
}

// The key of such a window, taken alone, could be that of a session too.
func TestWindowsOfSmallNumbersMove(t *testing.T) {
	// The window begins within ten seconds after a multiple of 2^32 ms.
	first := time.Now().Add(-time.Minute).UnixMilli()>>32<<32 + 10_000
	m := newMover(t, "numbers", "short-windows", fmt.Sprint("event.first.ms=", first), "event.step.ms=0")
	var customers []string
	for n := range uint64(100) {
		customers = append(customers, string(binary.BigEndian.AppendUint64(nil, 0x7f00+n))) // a Long whose bytes are ASCII
	}
	orders := Rounds(customers, 4)
	half := len(orders) / 2
	m.runBefore(orders[:half], half)
	move(t, m.args...)
	m.after.start(1)
	m.produce(orders, half, len(orders))
	counts, err := countsOf(m.after.results(half))
	require.NoError(t, err)
	require.Empty(t, orders.wrong(counts))
}

// The tasks behind a repartition keep, in the metadata of its offsets, up to when they have emitted final results.
func TestFinalResultsComeOnce(t *testing.T) {
	first := time.Now().Add(-10 * time.Minute).Truncate(time.Minute).UnixMilli()
	m := newMover(t, "closing", "final-results", fmt.Sprint("event.first.ms=", first), "event.step.ms=100",
		"__emit.interval.ms.kstreams.windowed.aggregation__=0")
	// A window of 10 s has 100 orders, and closes 30 s after its end: six are closed after 1,000 orders, and eight after 1,200.
	orders := Rounds(Customers(8, 25), 6)
	m.runBefore(orders[:1000], 60)
	move(t, append(m.args, "--store", "counts=window")...) // the repartition topic may have been purged
	m.after.start(1)
	m.produce(orders, 1000, len(orders))
	m.after.results(20)
	m.after.caughtUp()
	counts, err := countsOf(slices.Concat(m.before.results(60), m.after.results(20)))
	require.NoError(t, err)
	var want, got []string
	for n := range int64(80) {
		want = append(want, fmt.Sprintf("%d@%d 10", n%10, first+n/10*10_000))
	}
	for _, c := range counts {
		got = append(got, fmt.Sprint(c.key, " ", c.n))
	}
	require.ElementsMatch(t, want, got)
}

func TestARepartitionKeepsItsFixedSize(t *testing.T) {
	m := newMover(t, "fixed", "fixed-repartition")
	orders := Rounds(Customers(8, 25), 2)
	half := len(orders) / 2
	m.runBefore(orders[:half], half)
	requireRefusal(t, "--repartition digits=keep", m.args...)
	move(t, append(m.args, "--repartition", "digits=keep", "--store", "counts=keep")...)
	m.after.start(1)
	m.produce(orders, half, len(orders))
	counts, err := countsOf(m.after.results(half))
	require.NoError(t, err)
	requireByDigit(t, orders, counts)
}

// An optimized table has no changelog: it is restored from its topic, up to the committed offset.
func TestAnOptimizedTableMovesWithItsStream(t *testing.T) {
	const names = "optimized-names"
	shownNames, customers := view(t, names, 1, 8), Customers(8, 25)
	produceNames(t, names, customers)
	m := newMover(t, "optimized", "join-count", "topology.optimization=all", "table="+names)
	m.after.settings = append(m.after.settings, "table="+shownNames)
	orders := Rounds(customers, 2)
	half := len(orders) / 2
	m.runBefore(orders[:half], half)
	requireRefusal(t, "the application also reads "+names, m.args...)
	move(t, append(m.args, "--to", shownNames)...)
	m.after.start(1)
	m.produce(orders, half, len(orders))
	counts, err := countsOf(m.after.results(half))
	require.NoError(t, err)
	require.Empty(t, orders.wrong(counts))
}

// An application with state stops when the topic grows under its view. It goes on in a new view with all its counts, and finds the
// orders that were written meanwhile, in the old real partitions and in the new ones.
func TestStateMovesFromAViewThatHasGrown(t *testing.T) {
	for _, tt := range []struct{ before, factor, after, newFactor int }{{1, 4, 2, 4}, {3, 2, 5, 2}} {
		topic := fmt.Sprintf("grown-%d-%d", tt.before, tt.after)
		t.Run(topic, func(t *testing.T) {
			lab := open(t)
			before := newApplication(t, topic+"-before", "count", view(t, topic, int32(tt.before), tt.factor), "metadata.max.age.ms=1000")
			instance := before.start(1)
			orders := Rounds(Customers(8, 25), 6)
			third := len(orders) / 3
			require.NoError(t, orders.Produce(t.Context(), lab.cluster.Bootstrap(), topic, 0, third))
			before.results(third)
			before.caughtUp()

			grown, err := lab.kafka.UpdatePartitions(t.Context(), tt.after, topic)
			require.NoError(t, err)
			require.NoError(t, grown.Error())
			until(t, "the application stops", func(context.Context) (bool, error) { return slices.Contains(instance.AskList("state"), "ERROR"), nil })
			require.NoError(t, instance.StopWithin(stopPatience))
			before.gone()
			require.NoError(t, orders.Produce(t.Context(), lab.cluster.Bootstrap(), topic, third, 2*third))

			fresh := topic + ".new"
			require.NoError(t, lab.CreateView(t.Context(), fresh, topic, tt.newFactor))
			after := newApplication(t, topic+"-after", "count", fresh, "auto.offset.reset=latest")
			move(t, "--group", before.name, "--streams", "--application-id", after.name, "--to", fresh)
			after.start(1)
			require.NoError(t, orders.Produce(t.Context(), lab.cluster.Bootstrap(), topic, 2*third, len(orders)))
			counts, err := countsOf(after.results(2 * third))
			require.NoError(t, err)
			require.Empty(t, orders.wrong(counts))
			require.Len(t, counts, 2*third, "no order is read again")
		})
	}
}
