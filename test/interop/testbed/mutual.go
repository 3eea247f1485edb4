package testbed

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"
)

const commonNameRule = "RULE:^CN=(.*)$/$1/"

// Mutual has the certificates for the Kafka of [StartMutual].
type Mutual struct {
	*testca.Authority
	Users map[string]testca.Files // what clients present
	Pairs string                  // the daemons' directory, with a subdirectory for each user
}

// StartMutual starts a Kafka with an authorizer, whose encrypted listener has only mutual TLS. The users have certificates and no
// passwords. [SuperUser] has both, and sets up topics and ACLs at the other listener. o.Properties must not be nil.
func StartMutual(t *testing.T, o realkafka.Options, users ...string) (*realkafka.Cluster, *Mutual) {
	t.Helper()
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	m := &Mutual{Authority: authority, Users: map[string]testca.Files{}, Pairs: t.TempDir()}
	for _, user := range append([]string{SuperUser}, users...) {
		m.Renew(t, user, authority)
	}
	files, err := authority.Issue("kafka")
	require.NoError(t, err)
	o.Keystore, o.Truststore = files.Both, authority.File
	o.Properties["ssl.principal.mapping.rules"] = commonNameRule
	return StartWithACLs(t, o), m
}

// Renew gives the daemons a new pair for a user from some CA, and the user's clients another one from the trusted CA.
func (m *Mutual) Renew(t *testing.T, user string, from *testca.Authority) {
	t.Helper()
	files, err := from.IssueFor(user)
	require.NoError(t, err)
	dir := filepath.Join(m.Pairs, user)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.Rename(files.Cert, filepath.Join(dir, "user.crt")))
	require.NoError(t, os.Rename(files.Key, filepath.Join(dir, "user.key")))
	m.Users[user], err = m.IssueFor(user)
	require.NoError(t, err)
}

// Config returns the TLS configuration of a user's clients.
func (m *Mutual) Config(t *testing.T, user string) *tls.Config {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(m.Users[user].Cert, m.Users[user].Key)
	require.NoError(t, err)
	config := m.Client()
	config.Certificates = []tls.Certificate{pair}
	return config
}

func (m *Mutual) loginFlags(user string) []string {
	files := m.Users[user]
	return []string{"--kafka-security-protocol=SSL", "--kafka-tls-ca=" + m.File, "--kafka-tls-cert=" + files.Cert, "--kafka-tls-key=" + files.Key}
}

func (m *Mutual) daemonFlags() []string {
	return []string{
		"--tls-client-auth=required", "--tls-client-ca=" + m.File, "--tls-client-principal=certificate",
		"--tls-principal-mapping-rules=" + commonNameRule, "--kafka-tls-client-pairs=" + m.Pairs,
	}
}
