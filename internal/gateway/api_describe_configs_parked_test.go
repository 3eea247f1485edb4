package gateway_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

type twoParkedGroups struct{ gateway.LaneAdmin }

func (twoParkedGroups) ParkedGroups(context.Context) (laneconfig.ParkedGroups, error) {
	return laneconfig.ParkedGroups{Keys: map[string]int{"hidden": 1, "visible": 1}}, nil
}

func TestGroupsWithParksAreListedByTheClientsACLs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		alice := kfake.User("PLAIN", "alice", "secret", kfake.ACL{
			Resource: kmsg.ACLResourceTypeGroup, Name: "visible", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationDescribe, Allow: true,
		})
		cluster := gateway.NewCluster(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "u", "p"), alice)
		s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Minute}
			c.LaneSwitch = twoParkedGroups{}
		}, gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: "u", Password: "p"})
		waitForVersions(t, s)
		resp := dialRaw(t, s.port(0)).login(1).ask(2, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ConfigNames: []string{laneconfig.ParkedList}},
		}}).(*kmsg.DescribeConfigsResponse)
		require.Len(t, resp.Resources, 2)
		require.Equal(t, "1", *resp.Resources[0].Configs[0].Value)
		require.Equal(t, "visible", resp.Resources[1].ResourceName)
	})
}
