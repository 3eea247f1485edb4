package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestLanesCheckReportsAClientThatConsumesAndProduces(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	member := laneMember(t, d, "shop")
	key := 0
	awaitReport := func(want string) {
		lab.Await(t, func(a *lab.Attempt) {
			key++
			require.NoError(a, member.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, key)}).FirstErr())
			require.Regexp(a, want, d.run("lanes", "check", "g").stdout)
		})
	}
	awaitReport(`both\s+consumes\s+and\s+produces`)
	require.NoError(t, member.CommitRecords(testContext(t), member.PollFetches(testContext(t)).Records()...))
	require.Equal(t, exitOK, d.run("lanes", "enable", "g").code)
	laneMember(t, d, "shop")
	awaitReport(`is\s+shown\s+the\s+lanes`)
}

// franz-go asks a random broker for Metadata, mostly on a connection that has carried nothing else.
func TestMembersBesideAProducerFindTheirLanesAmongManyBrokers(t *testing.T) {
	t.Parallel()
	for _, balancer := range []kgo.GroupBalancer{kgo.CooperativeStickyBalancer(), kgo.RangeBalancer(), kgo.RoundRobinBalancer()} {
		t.Run(balancer.ProtocolName(), func(t *testing.T) {
			t.Parallel()
			d := start(t, append([]string{"dev", "--data-dir", t.TempDir(), "--topics", "orders:1", "--brokers", "9"}, freePorts(t, 9).args()...)...)
			producer := kafkaClient(t, d.Bootstrap, kgo.ClientID("shop"))
			key := 0
			produce := func() {
				key++
				r, err := producer.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, key)}).First()
				require.NoError(t, err)
				require.Zero(t, r.Partition, "the producer is shown no lanes")
				producer.ForceMetadataRefresh()
			}
			produce()
			consumeGroup(t, d.Bootstrap, "g", "orders", 1)
			require.Equal(t, exitOK, d.run("lanes", "enable", "g").code)
			var members []*kgo.Client
			for range 8 {
				members = append(members, kafkaClient(t, d.Bootstrap, kgo.ClientID("shop"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"),
					kgo.Balancers(balancer), kgo.HeartbeatInterval(100*time.Millisecond), kgo.MetadataMinAge(5*time.Second)))
			}
			atWork := map[int]bool{}
			lab.Await(t, func(a *lab.Attempt) {
				produce()
				for i, member := range members {
					fetches := member.PollFetches(nil) //nolint:staticcheck // franz-go takes nil for a poll that does not wait
					require.NoError(t, fetches.Err())
					if slices.ContainsFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Partition > 0 }) {
						atWork[i] = true
					}
				}
				require.Len(a, atWork, len(members), "members with a record of a lane")
			})
		})
	}
}
