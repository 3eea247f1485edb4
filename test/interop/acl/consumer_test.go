package acl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerBeat is the heartbeat of a stranger, so it changes nothing.
func consumerBeat(version int16, group string, names ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		return &kmsg.ConsumerGroupHeartbeatRequest{Version: version, Group: group, MemberID: "m", MemberEpoch: 1, RebalanceTimeoutMillis: -1, SubscribedTopicNames: names}
	}
}

func consumerDescribe(groups ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		return &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: groups, IncludeAuthorizedOperations: true}
	}
}

// beatOwn sends a heartbeat of the one member of the group own, which claims no partitions.
func beatOwn(t require.TestingT, c *client, epoch int32, regex *string, names ...string) *kmsg.ConsumerGroupHeartbeatResponse {
	resp, err := c.ask(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: own, MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: names, SubscribedTopicRegex: regex, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	require.NoError(t, err)
	answer := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
	require.Zero(t, answer.ErrorCode)
	return answer
}

func (g *target) removeOwn() {
	_, err := g.admin.ask(deleteGroups(2, own)(g.ids))
	require.NoError(g.t, err)
}

// consumerGroups has every user describe a group whose member holds a topic.
func consumerGroups(t *testing.T, plain, through *target) {
	for _, name := range []string{orders, payments} {
		for _, g := range []*target{plain, through} {
			g.removeOwn()
			beatOwn(t, g.admin, 0, nil, name)
		}
		for _, u := range users {
			req := consumerDescribe(own)(nil)
			assert.Equal(t, show(as(t, plain.addr, u.name).ask(req)), show(as(t, through.addr, u.name).ask(req)), "%s, %s", u.name, name)
		}
		for _, g := range []*target{plain, through} {
			beatOwn(t, g.admin, -1, nil)
			g.removeOwn()
			g.reset()
		}
	}
}

// regexFollowsACLs grants and revokes a topic while the member's heartbeats do not repeat its regex.
func regexFollowsACLs(t *testing.T, g *target) {
	last := beatOwn(t, as(t, g.addr, "reader"), 0, new("t-.*"))
	c, held := as(t, g.addr, "reader"), last.Assignment
	await := func(want ...[16]byte) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			if last = beatOwn(t, c, last.MemberEpoch, nil); last.Assignment != nil {
				held = last.Assignment
			}
			var ids [][16]byte
			for _, topic := range held.Topics {
				ids = append(ids, topic.TopicID)
			}
			require.ElementsMatch(t, want, ids)
		}, time.Minute, 50*time.Millisecond)
	}
	await(g.ids[orders])
	_, err := g.admin.ask(acls([]user{{"reader", []rule{{topic, payments, literal, kmsg.ACLOperationDescribe, false, ""}}}}))
	require.NoError(t, err)
	await(g.ids[orders], g.ids[payments])
	_, err = g.admin.ask(&kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: topic, ResourceName: new(payments), ResourcePatternType: literal, Principal: new("User:reader"),
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	require.NoError(t, err)
	await(g.ids[orders])
	beatOwn(t, c, -1, nil)
	g.removeOwn()
	g.reset()
}
