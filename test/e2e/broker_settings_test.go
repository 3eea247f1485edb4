package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestTheBrokersSettingsAreFollowedAndOutlastARestartWithoutKafka(t *testing.T) {
	t.Parallel()
	kafka := runKafka(t, freePort(t), "one", kfake.SeedTopics(1, "orders"),
		kfake.BrokerConfigs(map[string]string{"offset.metadata.max.bytes": "8192", "group.max.size": "7"}))
	args := serveBeside(t, kafka.ListenAddrs()[0])
	d := start(t, args...)
	lab.Await(t, func(a *lab.Attempt) {
		_, err := os.Stat(filepath.Join(lab.Flag(args, "--data-dir"), "broker-settings.json"))
		require.NoError(a, err)
	})
	large := kadm.OffsetsList{{Topic: "orders", LeaderEpoch: -1, Metadata: strings.Repeat("m", 5000)}}
	require.NoError(t, sideAt(t, d.Bootstrap).CommitAllOffsets(testContext(t), "g", large.Offsets()))
	checked := runCommand(t, nil, append([]string{"check"}, args[1:]...)...).stdout
	require.Contains(t, checked, "follows the brokers' offset.metadata.max.bytes of 8192")
	require.Contains(t, checked, "group.max.size is 7 on the brokers, and 2147483647 on the daemon")

	d.Kill()
	kafka.Close()
	start(t, args...).logged("follows the brokers.*offset.metadata.max.bytes.*8192")
}
