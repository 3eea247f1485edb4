package testbed

import (
	"testing"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/coordinatord/coordinatord/internal/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// SuperUser needs no ACLs at the Kafka of [StartSecured].
const SuperUser = "admin"

// StartSecured starts a Kafka with TLS, an authorizer and further users. The authority has signed its keystore.
func StartSecured(t *testing.T, o realkafka.Options, users ...string) (*realkafka.Cluster, *testca.Authority) {
	t.Helper()
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := authority.Issue("kafka")
	require.NoError(t, err)
	o.Keystore = files.Both
	o.SASL = &realkafka.SASL{Users: map[string]string{SuperUser: SuperUser}}
	for _, user := range users {
		o.SASL.Users[user] = user
	}
	o.Properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	o.Properties["super.users"] = "User:" + SuperUser + ";User:ANONYMOUS" // brokers do not log in to one another
	return StartKafka(t, o), authority
}

// CreateACLs creates ACLs for prefixes of names at the Kafka of [StartSecured].
func CreateACLs(t *testing.T, kafka *realkafka.Cluster, acls *kadm.ACLBuilder) {
	t.Helper()
	admin := kadm.NewClient(NewClient(t, kafka.Bootstrap(), Login(SuperUser)))
	created, err := admin.CreateACLs(t.Context(), acls.ResourcePatternType(kadm.ACLPatternPrefixed))
	require.NoError(t, err)
	for _, acl := range created {
		require.NoError(t, acl.Err)
	}
}

// As returns a bed whose commands and new clients log in as another user.
func (b *Bed) As(user string) *Bed {
	other := *b
	other.user = user
	return &other
}
