package rollout

import (
	"testing"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/coordinatord/coordinatord/internal/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

const (
	adminUser  = "admin"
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
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := authority.Issue("kafka")
	require.NoError(t, err)
	o := kafkaOptions(3)
	if testing.Short() {
		o.Brokers = 1
	}
	o.Keystore = files.Both
	o.SASL = &realkafka.SASL{Users: map[string]string{adminUser: adminUser, daemonUser: daemonUser, podUser: podUser}}
	o.Properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	o.Properties["super.users"] = "User:" + adminUser + ";User:ANONYMOUS" // brokers do not log in to one another
	cluster := testbed.StartKafka(t, o)

	acls := kadm.NewACLs().Allow("User:"+daemonUser, "User:"+podUser).Groups("secure-").Topics("t").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead)
	created, err := kadm.NewClient(testbed.NewClient(t, cluster.Bootstrap(), testbed.Login(adminUser))).CreateACLs(t.Context(), acls)
	require.NoError(t, err)
	for _, acl := range created {
		require.NoError(t, acl.Err)
	}
	return testbed.Options{Kafka: cluster, Daemons: o.Brokers, User: adminUser, DaemonUser: daemonUser, Authority: authority}
}
