package rollout

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestOverMutualTLS(t *testing.T) {
	var rows []row
	for i, library := range libraries {
		rows = append(rows, row{story: "mutual", app: application{library: library, protocol: protocols[i]}, play: parkAndReturn})
	}
	runRows(t, mutualTLS, rows)
}

// mutualTLS is like secured, but the daemons, the pods and the commands have only certificates.
func mutualTLS(t *testing.T) testbed.Options {
	o := kafkaOptions(3)
	if testing.Short() {
		o.Brokers = 1
	}
	cluster, mutual := testbed.StartMutual(t, o, daemonUser, podUser)
	testbed.CreateACLs(t, cluster, kadm.NewACLs().Allow("User:"+daemonUser, "User:"+podUser).Groups("mutual-").Topics("t").Operations(kadm.OpRead))
	return testbed.Options{Kafka: cluster, Daemons: o.Brokers, User: testbed.SuperUser, DaemonUser: daemonUser, Authority: mutual.Authority, Mutual: mutual}
}

func parkAndReturn(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	d.split()

	key := []string{"--group", d.group, "--partition", "0", "--key", keyOf(0, 0)}
	park := slices.Concat([]string{"keys", "park"}, key)
	out, err := d.As(podUser).Cmd(park...).CombinedOutput()
	require.Error(d.T, err)
	require.Contains(d.T, string(out), "the user needs the operation")
	d.await("the park is accepted", func(a *lab.Attempt) { d.Command(a, park...) })
	d.await("the key is parked", func(a *lab.Attempt) { require.Len(a, d.describe(a).Parked, 1) })
	d.awaitProgress()
	d.Command(d.T, slices.Concat([]string{"keys", "retry"}, key)...)
	d.await("the key is released", func(a *lab.Attempt) { require.Empty(a, d.describe(a).Parked) })
	d.awaitWork()

	d.rollBackFromLanes()
}
