package rollout

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows another group reads the same lanes under the same client id and host.
func TestWaysBackBesideANeighbour(t *testing.T) {
	runRows(t, oneBroker, []row{
		{story: "neighbour-return", app: application{library: franz, protocol: eager}, play: returnBesideNeighbour},
		{story: "neighbour-return", app: application{library: librdkafka, protocol: eager, transactional: true}, play: returnBesideNeighbour},
	})
}

func returnBesideNeighbour(d *deployment) {
	d.begin(kafka)
	d.roll(daemon)
	d.awaitHome(daemon)
	d.split()
	neighbour := d.startNeighbour()
	d.pods.Start(kafka)
	d.awaitHome(kafka)
	d.awaitProgress()
	d.awaitLanesOf(neighbour)
}

// startNeighbour starts a group with lanes whose members have the client ids of the pods, and returns its name.
func (d *deployment) startNeighbour() string {
	name, ctx := d.group+"-neighbour", d.T.Context()
	groups, err := d.DaemonAdmin().DescribeGroups(ctx, d.group)
	require.NoError(d.T, err)
	d.Command(d.T, "lanes", "enable", name, testbed.OrderByKey)
	for _, m := range groups[d.group].Members {
		client := testbed.NewClient(d.T, d.bootstrap(daemon), kgo.ClientID(m.ClientID), kgo.ConsumerGroup(name), kgo.ConsumeTopics(d.Topic))
		go func() {
			for ctx.Err() == nil {
				client.PollFetches(ctx)
			}
		}()
	}
	d.awaitLanesOf(name)
	return name
}

// awaitLanesOf waits until each member of a group with more members than partitions has an assignment.
func (d *deployment) awaitLanesOf(group string) {
	d.await("the neighbour reads lanes", func(a *lab.Attempt) {
		groups, err := d.DaemonAdmin().DescribeGroups(d.T.Context(), group)
		require.NoError(a, err)
		require.Greater(a, len(groups[group].Members), partitions)
		for _, m := range groups[group].Members {
			assigned, ok := m.Assigned.AsConsumer()
			require.True(a, ok && len(assigned.Topics) > 0)
		}
	})
}
