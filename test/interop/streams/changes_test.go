package streams

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// trim deletes all records of a topic.
func (l *Lab) trim(t *testing.T, topic string) {
	t.Helper()
	ends, err := l.kafka.ListEndOffsets(t.Context(), topic)
	require.NoError(t, err)
	deleted, err := l.kafka.DeleteRecords(t.Context(), ends.Offsets())
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
}

// A feed writes rounds of orders to a topic, and waits for one result of each.
type feed struct {
	*application
	topic  string
	orders Orders
}

func (f *feed) rounds(when string, n int) {
	f.t.Helper()
	from := len(f.orders)
	f.orders = append(f.orders, Rounds(Customers(8, 2), n)...)
	require.NoError(f.t, f.orders.Produce(f.t.Context(), f.lab.cluster.Bootstrap(), f.topic, from, len(f.orders)))
	require.Len(f.t, f.results(len(f.orders)), len(f.orders), when)
}

// copiedOnce checks the results of the topology "copy".
func (f *feed) copiedOnce() {
	f.t.Helper()
	var want, got []string
	for n := range f.orders {
		want = append(want, fmt.Sprint("order ", n))
	}
	for _, r := range f.results(len(f.orders)) {
		got = append(got, string(r.Value))
	}
	require.ElementsMatch(f.t, want, got)
}

// A running application neither skips nor repeats a record while its input is trimmed, grows, and is recreated.
func TestAStreamsGroupFollowsItsInput(t *testing.T) {
	for name, onView := range map[string]bool{"topic": false, "view": true} {
		t.Run(name, func(t *testing.T) {
			l, topic := open(t), "followed-"+name
			read := topic
			if onView {
				read = view(t, topic, 1, 4)
			} else {
				require.NoError(t, l.CreateTopic(t.Context(), topic, 1))
			}
			f := &feed{application: newApplication(t, topic+"-app", "copy", read, streamsProtocol, "num.stream.threads=1"), topic: topic}
			instance := f.start(1)
			f.rounds("at the start", 5)
			l.trim(t, topic)
			f.rounds("the input is trimmed", 5)
			grown, err := l.kafka.UpdatePartitions(t.Context(), 2, topic)
			require.NoError(t, err)
			require.NoError(t, grown.Error())
			f.rounds("the input has grown", 5)
			if !onView { // a view stops
				_, err = l.kafka.DeleteTopic(t.Context(), topic)
				require.NoError(t, err)
				until(t, "the application knows", func(context.Context) (bool, error) {
					return strings.Contains(instance.Log(), "Source topics "+topic+" are missing"), nil
				})
				require.NoError(t, l.CreateTopic(t.Context(), topic, 1))
				f.rounds("the input is recreated, and longer than it was", 20)
			}
			require.NoError(t, instance.StopWithin(stopPatience))
			l.trim(t, topic)
			instance = f.start(1)
			f.rounds("after a restart on a trimmed input", 5)
			require.NoError(t, instance.StopWithin(stopPatience))
			f.copiedOnce()
		})
	}
}

// A static instance that is restarted within its session gets its tasks back, and nothing is repeated.
func TestStaticMembersKeepTheirTasks(t *testing.T) {
	l := open(t)
	g := newLedger(t, l, "static", true, streamsProtocol, exactlyOnce)
	l.configure(t, g.name, "streams.num.standby.replicas=1", "streams.session.timeout.ms=60000")
	start := func(n int) *questioned {
		g.settings = append(g.settings, fmt.Sprint("group.instance.id=instance-", n))
		return g.start(n)
	}
	instances := []*questioned{start(1), start(2)}
	g.advances("at the start")
	g.shared(instances)
	had := instances[1].AskList("tasks")
	require.NoError(t, instances[1].StopWithin(stopPatience))
	instances[1] = start(2)
	g.advances("an instance is restarted")
	until(t, "it has the same tasks", func(context.Context) (bool, error) { return slices.Equal(had, instances[1].AskList("tasks")), nil })
	g.drains()
	g.answersQueries(instances)
	g.ends(instances...)
}
