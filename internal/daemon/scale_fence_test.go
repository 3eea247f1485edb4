package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	streamsservice "github.com/coordinatord/coordinatord/internal/streams/service"
)

func TestAScalingNeedsTheDaemonsOwnRights(t *testing.T) {
	allow := func(op kmsg.ACLOperation, prefix string) kfake.ACL {
		return kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: prefix, Pattern: kmsg.ACLResourcePatternTypePrefixed, Operation: op, Allow: true}
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "app-secrets"), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.User("PLAIN", "daemon", "secret", allow(kmsg.ACLOperationRead, "orders"), allow(kmsg.ACLOperationDescribe, "app-")))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	cfg := Config{DataDir: t.TempDir(), KafkaBrokers: cluster.ListenAddrs(), AdvertiseHost: "127.0.0.1"}
	cfg.BrokerPorts.First, cfg.BrokerPorts.Last = 9093, 9094 // never bound
	cfg.Security = Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: "daemon", Password: "secret"}
	p := newProcess(cfg, zap.NewNop())
	t.Cleanup(p.stop)
	require.NoError(t, p.startDirectory())
	_, err = p.directory.Cluster(t.Context())
	require.NoError(t, err)
	service := streamsservice.New(p, streamsservice.Config{Admin: p.admin, Directory: p.directory, Watch: p.watch})
	check := func(app, topic string) error {
		inputs := []scale.Input{{Topic: topic, ID: cluster.TopicInfo(topic).TopicID, Partitions: 1}}
		return service.CheckAccess(t.Context(), &scale.App{Name: app, Target: 2, Inputs: inputs})
	}
	require.NoError(t, check("app", "orders"))
	require.ErrorContains(t, check("app", "app-secrets"), "refused: the daemon's user needs READ on app-secrets")
	require.ErrorContains(t, check("other", "orders"), "refused: the daemon's user needs DESCRIBE on other-coordinatord-x2")
}
