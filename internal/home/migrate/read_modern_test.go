package migrate

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

// oneGroup is a coordinator with the group "g", which has one member. It counts the listings.
type oneGroup struct {
	kind     kmsg.Key // of the request that describes the group
	clientID string
	listings int
}

func (c *oneGroup) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	key, code := kmsg.Key(req.Key()), kerr.GroupIDNotFound.Code
	if key == c.kind {
		code = 0
	}
	if key == kmsg.ListGroups {
		c.listings++
	}
	return map[kmsg.Key]kmsg.Response{
		kmsg.DescribeGroups: &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{
			{Group: "g", ErrorCode: code, ErrorMessage: new("Group g is not a classic group."), State: "PreparingRebalance"},
		}},
		kmsg.ConsumerGroupDescribe: &kmsg.ConsumerGroupDescribeResponse{Groups: []kmsg.ConsumerGroupDescribeResponseGroup{
			{Group: "g", ErrorCode: code, State: "Stable", Members: []kmsg.ConsumerGroupDescribeResponseGroupMember{{ClientID: c.clientID}}},
		}},
		kmsg.StreamsGroupDescribe: &kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{
			{Group: "g", ErrorCode: code, State: "Stable", Members: []kmsg.StreamsGroupDescribeResponseGroupMember{{ClientID: c.clientID}}},
		}},
		kmsg.ListGroups:  &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: "g", GroupState: "Stable"}}},
		kmsg.OffsetFetch: &kmsg.OffsetFetchResponse{Version: batchedFetch, Groups: []kmsg.OffsetFetchResponseGroup{{Group: "g"}}},
	}[key], nil
}

func (c *oneGroup) read(t *testing.T) *Group {
	groups := map[string]*Group{"g": unread()}
	reading{}.readAt(t.Context(), c, 1, []string{"g"}, groups)
	require.NoError(t, groups["g"].Err)
	return groups["g"]
}

func TestOnlyAGroupThatCannotBeDescribedIsListed(t *testing.T) {
	for kind, listings := range map[kmsg.Key]int{kmsg.ConsumerGroupDescribe: 0, kmsg.StreamsGroupDescribe: 0, kmsg.ShareGroupDescribe: 1} {
		c := &oneGroup{kind: kind}
		require.True(t, c.read(t).HasMembers, kind.Name())
		require.Equal(t, listings, c.listings, kind.Name())
	}
}

func TestAGuardMemberIsNoMemberWithAnyProtocol(t *testing.T) {
	for _, kind := range []kmsg.Key{kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupDescribe} {
		g := (&oneGroup{kind: kind, clientID: guardmember.ClientID}).read(t)
		require.True(t, g.Guarded && !g.HasMembers, kind.Name())
	}
}

func TestAnAbandonedJoinIsNoMember(t *testing.T) {
	g := (&oneGroup{kind: kmsg.DescribeGroups}).read(t)
	require.True(t, g.Exists && !g.HasMembers)
}
