package tokens

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func unsignedToken(user, scope string) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":%q,"scope":%q,"exp":%d}`, user, scope, time.Now().Add(time.Hour).Unix())
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(claims) + "."
}

// TestOAuthExtensions runs a daemon and commands at a broker that demands an extension, and a new login every few seconds.
func TestOAuthExtensions(t *testing.T) {
	validator, err := suite.Java(t.Context(), "test/interop/tokens/ExtensionValidator.java")
	require.NoError(t, err)
	classes := filepath.SplitList(validator[slices.Index(validator, "-cp")+1])[0]
	const listener = "listener.name.client.oauthbearer."
	var console testbed.Output
	kafka := testbed.StartKafka(t, realkafka.Options{
		Heap: "512m", Plugins: []string{classes}, Log: &console, SASL: &realkafka.SASL{Users: map[string]string{testbed.SuperUser: testbed.SuperUser}},
		Properties: testbed.Properties(map[string]string{
			"sasl.enabled.mechanisms":                       "PLAIN,OAUTHBEARER",
			listener + "connections.max.reauth.ms":          fmt.Sprint(session.Milliseconds()),
			listener + "sasl.server.callback.handler.class": "ExtensionValidator",
			listener + "sasl.jaas.config":                   `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`,
		}),
	})
	file := filepath.Join(t.TempDir(), "token")
	renew := func(scope string) {
		require.NoError(t, os.WriteFile(file+".new", []byte(unsignedToken(gateway, scope)), 0o600))
		require.NoError(t, os.Rename(file+".new", file))
	}
	renew("first")
	login := []string{"--kafka-security-protocol=SASL_PLAINTEXT", "--kafka-sasl-mechanism=OAUTHBEARER"}
	const extensions = "--kafka-sasl-oauth-extensions=logicalCluster=lkc-1,identityPoolId=pool-1"
	b := testbed.New(t, testbed.Options{Kafka: kafka, User: testbed.SuperUser}).As("").
		WithOtherDaemons(testbed.Options{Args: slices.Concat(login, []string{extensions, "--kafka-sasl-oauth-token-file", file, "--kafka-refresh-interval=1s"})})
	alice := slices.Concat(login, []string{"--kafka-sasl-oauth-token", unsignedToken("alice", "any")})

	for _, scope := range []string{"second", "third"} {
		renew(scope)
		b.Await("the daemon logs in again", func(c *assert.CollectT) {
			require.Contains(c, console.String(), "validator accepts "+gateway+" ["+scope+"]")
		})
		b.Command(t, slices.Concat([]string{"views", "create", scope, "--of", b.Topic, "--factor", "2", extensions}, alice)...)
	}
	out, err := exec.CommandContext(t.Context(), testbed.Binary(), append([]string{"check"}, b.Daemons.Nodes[0].Args[1:]...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NotContains(t, console.String(), "validator refuses")

	out, err = b.Cmd(append([]string{"lanes", "list"}, alice...)...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "logicalCluster")
}
