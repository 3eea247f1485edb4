package streams

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// An application goes over from a topic to its view and takes its state along: it goes on where it was, and reads nothing again.
func TestStateMovesToAView(t *testing.T) {
	for _, topology := range []string{"count", "repartition", "windows", "sessions", "join", "stream-join"} {
		t.Run(topology, func(t *testing.T) { moveToAView(t, "classic", topology) })
	}
}

// The same with streams groups, whose stored topology says what there is to move.
func TestStateOfAStreamsGroupMovesToAView(t *testing.T) {
	for _, topology := range []string{"count", "repartition", "windows", "join", "stream-join"} {
		t.Run(topology, func(t *testing.T) { moveToAView(t, "streams", topology) })
	}
}

func moveToAView(t *testing.T, protocol, topology string) {
	joins := topology == "join" || topology == "stream-join"
	topic := "moved-" + protocol + "-" + topology
	names := topic + "-names"
	shown := view(t, topic, 1, 8)
	customers := Customers(8, 25)
	var table, shownTable string
	if joins {
		table, shownTable = names, view(t, names, 1, 8)
		produceNames(t, names, customers)
	}
	before := newApplication(t, topic+"-before", topology, topic, "table="+table, "group.protocol="+protocol,
		"repartition.purge.interval.ms=3600000") // the move finds the keys of the store in the repartition topic
	instance := before.start(1)
	orders := Rounds(customers, 20)
	half := len(orders) / 2
	require.NoError(t, orders.Produce(t.Context(), before.lab.cluster.Bootstrap(), topic, 0, half))
	before.results(half)

	after := newApplication(t, topic+"-after", topology, shown, "table="+shownTable, "group.protocol="+protocol)
	args := []string{"--group", before.name, "--streams", "--application-id", after.name, "--to", shown}
	if joins {
		args = append(args, "--to", shownTable)
	}
	requireRefusal(t, "member", args...)
	require.NoError(t, instance.StopWithin(stopPatience))
	before.gone()
	move(t, args...)
	after.start(1)
	require.NoError(t, orders.Produce(t.Context(), before.lab.cluster.Bootstrap(), topic, half, len(orders)))
	results := after.results(len(orders) - half)
	if joins {
		requireJoined(t, orders, half, results)
		return
	}
	require.Len(t, results, len(orders)-half, "no order is read again")
	counts, err := countsOf(results)
	require.NoError(t, err)
	if topology == "repartition" {
		requireByDigit(t, orders, counts)
	} else {
		require.Empty(t, orders.wrong(counts))
	}
}

// gone waits until the sessions of the instances have ended.
func (a *application) gone() {
	a.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(a.lab.daemon.Addrs()...))
	require.NoError(a.t, err)
	defer client.Close()
	until(a.t, "the sessions have ended", func(ctx context.Context) (bool, error) {
		groups, err := kadm.NewClient(client).ListGroups(ctx)
		return groups[a.name].State == "Empty", err
	})
}

func move(t *testing.T, args ...string) {
	t.Helper()
	out, err := tryMove(t, args...)
	require.NoError(t, err, out)
}

func requireRefusal(t *testing.T, says string, args ...string) {
	t.Helper()
	out, err := tryMove(t, args...)
	require.Error(t, err, out)
	require.Contains(t, out, says)
}

func tryMove(t *testing.T, args ...string) (string, error) {
	t.Helper()
	operator := testbed.Operator{Bed: &testbed.Bed{T: t, Daemons: open(t).daemon}, Patience: patience}
	return operator.Try(append([]string{"views", "move"}, args...)...)
}
