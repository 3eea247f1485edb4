package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// The groups have no lanes, and share one client id. Their partitions are fetched through different daemons.
func TestLanesCheckSeesFirstFetchesInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	d := c.node(others(c.leader(1, 2, 3))[0])
	c.awaitAdvertised([]int{1, 2, 3}, func(owners []int) bool { return len(slices.Compact(slices.Sorted(slices.Values(owners)))) == 3 })
	producer := kafkaClient(t, d.Bootstrap)
	for broker, test := range []struct {
		protocol kgo.Opt
		first    int64
		says     string
	}{
		{kgo.Balancers(kgo.RangeBalancer()), 11, "nothing that speaks against"},
		{kgo.Balancers(kgo.RangeBalancer()), 15, "withheld: .* at offset 15, not at the committed offset 10, which skips"},
		{kgo.ServerSideBalancer(), 2, "withheld: .* at offset 2, not at the committed offset 10, which repeats"},
	} {
		attempts := 0
		c.withoutElection(func(a *lab.Attempt) {
			attempts++
			name := fmt.Sprint("seek-", broker, "-", attempts)
			_, err := kadm.NewClient(producer).CreateTopic(testContext(t), 1, 1, nil, name)
			require.NoError(t, err)
			require.NoError(t, c.kafka.MoveTopicPartition(name, 0, int32(broker)))
			for range 20 {
				require.NoError(t, producer.ProduceSync(testContext(t), &kgo.Record{Topic: name}).FirstErr())
			}
			consumeGroup(t, d.Bootstrap, name, name, 10)
			member := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(), test.protocol,
				kgo.AdjustFetchOffsetsFn(func(context.Context, map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
					return map[string]map[int32]kgo.Offset{name: {0: kgo.NewOffset().At(test.first)}}, nil
				}))
			defer member.Close()
			require.NoError(t, member.PollFetches(testContext(t)).Err())
			checked := d.run("lanes", "check", name).stdout
			require.NotContains(a, checked, "first fetch is not known")
			require.Regexp(a, test.says, checked)
		})
	}
}
