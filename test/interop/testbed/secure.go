package testbed

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SuperUser needs no ACLs at the Kafka of [StartWithACLs].
const SuperUser = "admin"

// StartSecured starts a Kafka with TLS, an authorizer and further users. The authority has signed its keystore.
func StartSecured(t *testing.T, o realkafka.Options, users ...string) (*realkafka.Cluster, *testca.Authority) {
	t.Helper()
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := authority.Issue("kafka")
	require.NoError(t, err)
	o.Keystore = files.Both
	return StartWithACLs(t, o, users...), authority
}

// StartWithACLs starts a Kafka with an authorizer, [SuperUser] and further users; see [Login].
func StartWithACLs(t *testing.T, o realkafka.Options, users ...string) *realkafka.Cluster {
	t.Helper()
	if o.Properties == nil {
		o.Properties = map[string]string{}
	}
	o.SASL = &realkafka.SASL{Users: map[string]string{SuperUser: SuperUser}}
	for _, user := range users {
		o.SASL.Users[user] = user
	}
	o.Properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	o.Properties["super.users"] = "User:" + SuperUser + ";User:ANONYMOUS" // brokers do not log in to one another
	return StartKafka(t, o)
}

// CreateACLs creates ACLs for prefixes of names at the Kafka of [StartWithACLs].
func CreateACLs(t *testing.T, kafka *realkafka.Cluster, acls *kadm.ACLBuilder) {
	t.Helper()
	admin := kadm.NewClient(NewClient(t, kafka.Bootstrap(), Login(SuperUser)))
	created, err := admin.CreateACLs(t.Context(), acls.ResourcePatternType(kadm.ACLPatternPrefixed))
	require.NoError(t, err)
	for _, acl := range created {
		require.NoError(t, acl.Err)
	}
}

// Allow grants a user an operation on a resource, or with the name * on all of its type.
func Allow(t *testing.T, kafka *realkafka.Cluster, user string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	t.Helper()
	req := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		Principal: "User:" + user, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
		ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
	}}}
	resp, err := req.RequestWith(t.Context(), NewClient(t, kafka.Bootstrap(), Login(SuperUser)))
	require.NoError(t, err)
	require.Zero(t, resp.Results[0].ErrorCode)
}

// letReadACLs grants a user the one right without which a daemon does not start, and waits until each broker knows of it.
func (b *Bed) letReadACLs(user string) {
	t := b.T
	t.Helper()
	Allow(t, b.Kafka, user, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster, "kafka-cluster")
	admin := NewClient(t, b.Kafka.Bootstrap(), Login(SuperUser))
	req := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: new("User:" + user),
		Operation: kmsg.ACLOperationDescribe, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	for _, broker := range b.Kafka.Brokers() {
		lab.Await(t, func(a *lab.Attempt) {
			resp, err := req.RequestWith(t.Context(), admin.Broker(broker.ID))
			require.NoError(a, err)
			require.NotEmpty(a, resp.Resources)
		})
	}
}

// As returns a bed whose commands and new clients log in as another user.
func (b *Bed) As(user string) *Bed {
	other := *b
	other.user = user
	return &other
}
