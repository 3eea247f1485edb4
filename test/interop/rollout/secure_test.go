package rollout

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	daemonUser = "coordinatord"
	podUser    = "application"
)

func TestOverSASLSSL(t *testing.T) {
	var rows []row
	for i, library := range libraries {
		rows = append(rows, row{story: "secure", app: application{library: library, protocol: protocols[i]}, play: tour})
	}
	runRows(t, secured, rows)
}

// secured starts brokers at which the daemons and the pods may read the rows' groups and topics, and nothing more.
func secured(t *testing.T) testbed.Options {
	o := kafkaOptions(3)
	if testing.Short() {
		o.Brokers = 1
	}
	cluster, authority := testbed.StartSecured(t, o, daemonUser, podUser)
	testbed.CreateACLs(t, cluster, kadm.NewACLs().Allow("User:"+daemonUser, "User:"+podUser).Groups("secure-").Topics("t").Operations(kadm.OpRead))
	return testbed.Options{Kafka: cluster, Daemons: o.Brokers, User: testbed.SuperUser, DaemonUser: daemonUser, Authority: authority}
}
