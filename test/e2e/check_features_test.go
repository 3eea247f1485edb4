package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestCheckOnOlderBrokers(t *testing.T) {
	t.Parallel()
	for versions, want := range map[*kversion.Versions]string{
		kversion.V2_2_0(): `Lanes: no.*\n.*Views: no.*OffsetForLeaderEpoch.*\n.*Moving groups: no.*LeaveGroup.*OffsetFetch`,
		kversion.V2_7_0(): `note +Lanes: no.*topic ids.*\nok +Views: yes.*\nok +Moving groups: yes`,
		kversion.V2_8_0(): `ok +Lanes: yes(?s:.*)note +Transactions: no.*DescribeTransactions`,
	} {
		kafka := runKafka(t, freePort(t), "old", kfake.MaxVersions(versions), kfake.SeedTopics(1, "orders"))
		r := runCommand(t, nil, append([]string{"check", "--kafka-brokers", kafka.ListenAddrs()[0]}, freePorts(t, 1).args()...)...)
		require.Regexp(t, want, r.stdout)
	}
}
