package rollout

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestGuardedGroupsWithoutAQuorum(t *testing.T) {
	var rows []row
	for _, app := range []application{plain(java, cooperative), plain(java, consumer), plain(librdkafka, consumer), plain(franz, eager)} {
		rows = append(rows, row{story: "guard-expires", app: app, daemons: 3, play: guardExpires})
	}
	runRows(t, func(t *testing.T) testbed.Options {
		options := kafkaOptions(1)
		delete(options.Properties, "group.consumer.session.timeout.ms") // gateways count on Kafka's default
		return testbed.Options{Kafka: testbed.StartKafka(t, options)}
	}, rows)
}

// guardExpires leaves one of three daemons, through which a pod can still fetch, until Kafka gives all partitions to a pod of its own.
func guardExpires(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	leader := d.leader()
	lost := []*lab.Node{leader, d.Daemons.Others(leader)[0]}
	end := d.outage("the quorum is lost")
	d.Daemons.Kill(lost...)
	p := d.pods.Start(kafka)
	d.await("the pod on Kafka works", func(a *lab.Attempt) { require.Greater(a, p.Work(), int64(partitions*backlog)) })
	d.reconnected = testbed.Now()
	require.NoError(d.T, d.Daemons.Start(d.T.Context(), lost...))
	d.awaitHome(kafka)
	d.awaitWork()
	end()
}
