package acl

import (
	"crypto/tls"
	"testing"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A subscription of KIP-714 matches by the software that the broker has seen on the connection.
func TestTheBrokerMatchesTheClientsSoftware(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a broker of its own")
	}
	cluster, authority := testbed.StartSecured(t, kafkaOptions(false))
	direct := testbed.NewClient(t, cluster.Bootstrap(), testbed.Login(super))
	subscribe := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "s", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "metrics", Value: new("own.")}, {Name: "match", Value: new("client_software_name=own,client_software_version=1.2")},
		},
	}}}
	resp, err := subscribe.RequestWith(t.Context(), direct)
	require.NoError(t, err)
	require.Zero(t, resp.Resources[0].ErrorCode)

	plain := testbed.Start(t, testbed.Options{Kafka: cluster, User: super})
	encrypted := testbed.Start(t, testbed.Options{Kafka: cluster, User: super, Authority: authority})
	for _, c := range []struct {
		name, addr string
		tls        *tls.Config
	}{
		{"Kafka", cluster.Encrypted(), authority.Client()},
		{"SASL_PLAINTEXT", plain.Daemons.Bootstrap(), nil},
		{"SASL_SSL", encrypted.Daemons.Bootstrap(), authority.Client()},
	} {
		metrics := func(a require.TestingT, software string) []string {
			nc, err := load.DialTLS(c.addr, c.tls)
			require.NoError(a, err)
			defer nc.Close()
			conn := &client{Conn: nc}
			var resp kmsg.Response
			for _, req := range []kmsg.Request{
				&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1.2"},
				&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
				&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + super + "\x00" + super)},
				&kmsg.GetTelemetrySubscriptionsRequest{},
			} {
				resp, err = conn.ask(req)
				require.NoError(a, err, c.name)
			}
			return resp.(*kmsg.GetTelemetrySubscriptionsResponse).RequestedMetrics
		}
		plain.Await("the subscription at "+c.name, func(a *assert.CollectT) { require.Equal(a, []string{"own."}, metrics(a, "own")) })
		require.Empty(t, metrics(t, "other"), c.name)
	}
}
