package acl

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	codeStranger     = int16(25) // UNKNOWN_MEMBER_ID: the permission is there, the member is not
	codeTopicRefused = int16(29)
)

// refusedThroughout commits for a permitted and a forbidden topic while the leader dies. What was refused must not take
// effect on the way to the next one.
func refusedThroughout(t *testing.T, k *kafka, c *lab.Cluster, leader, follower *lab.Node) {
	g := newTarget(t, follower.Bootstrap, k.ids)
	g.reset()
	reader := as(t, follower.Bootstrap, "reader")
	try := func() (accepted bool) {
		req := commit(8, own, payments, orders)(k.ids).(*kmsg.OffsetCommitRequest)
		for i := range req.Topics {
			req.Topics[i].Partitions[0].Offset = 99
		}
		resp, err := reader.ask(req)
		require.NoError(t, err)
		codes := make(map[string]int16)
		for _, topic := range resp.(*kmsg.OffsetCommitResponse).Topics {
			codes[topic.Topic] = topic.Partitions[0].ErrorCode
		}
		require.Len(t, codes, 2)
		require.Equal(t, codeTopicRefused, codes[payments])
		require.NotEqual(t, int16(refused), codes[orders])
		return codes[orders] == 0
	}
	require.True(t, try())
	go c.Kill(leader)
	for leader.Running() {
		try()
	}
	await(t, "an accepted commit", try)
	resp, err := g.admin.ask(fetch(5, own, payments)(k.ids))
	require.NoError(t, err)
	require.Equal(t, int64(7), resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset)
	require.NoError(t, c.Start(t.Context(), leader))
}

// beat returns the code of a heartbeat of a stranger.
func beat(t *testing.T, c *client, group string) int16 {
	t.Helper()
	resp, err := c.ask(heartbeat(4, group)(nil))
	require.NoError(t, err)
	return resp.(*kmsg.HeartbeatResponse).ErrorCode
}

// revoked takes a member's permission away while it sends heartbeats, and gives it back.
func revoked(t *testing.T, k *kafka, node *lab.Node) {
	reader := as(t, node.Bootstrap, "reader")
	require.Equal(t, codeStranger, beat(t, reader, own))
	revoke(t, k)
	await(t, "the denial", func() bool { return beat(t, reader, own) == refused })
	_, err := as(t, k.Bootstrap(), super).ask(acls(users))
	require.NoError(t, err)
	await(t, "the grant", func() bool { return beat(t, reader, own) == codeStranger })
}

// revoke takes from the reader the permission to its group.
func revoke(t *testing.T, k *kafka) {
	t.Helper()
	req := kmsg.NewPtrDeleteACLsRequest()
	req.Version = 2
	filter := kmsg.NewDeleteACLsRequestFilter()
	name, principal := own, "User:reader"
	filter.ResourceType, filter.ResourceName, filter.ResourcePatternType, filter.Principal = group, &name, literal, &principal
	filter.Operation, filter.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	req.Filters = append(req.Filters, filter)
	resp, err := as(t, k.Bootstrap(), super).ask(req)
	require.NoError(t, err)
	require.Len(t, resp.(*kmsg.DeleteACLsResponse).Results[0].MatchingACLs, 1)
	// The controller has answered; the broker learns of it a moment later.
	addr := k.Bootstrap()
	if mutualPorts[k.Encrypted()] != nil {
		addr = k.Encrypted()
	}
	reader := as(t, addr, "reader")
	await(t, "the broker to apply the deletion", func() bool { return beat(t, reader, own) == refused })
}

// kafkaAway kills Kafka for longer than anything is remembered: permissions stay, and nobody is refused. Once it is back, its
// word counts at once: a permission that it has taken away meanwhile has not outlived that.
func kafkaAway(t *testing.T, k *kafka, node *lab.Node) {
	reader := as(t, node.Bootstrap, "reader")
	require.Equal(t, codeStranger, beat(t, reader, own))
	broker := k.Brokers()[0]
	broker.Kill()
	for begin := time.Now(); time.Since(begin) < 2*cache; {
		require.Equal(t, codeStranger, beat(t, reader, own))
		resp, err := reader.ask(heartbeat(4, "g-new")(nil))
		require.NoError(t, err)
		require.Equal(t, int16(16), resp.(*kmsg.HeartbeatResponse).ErrorCode, "nobody knows")
	}
	require.NoError(t, broker.Start(t.Context()))
	revoke(t, k)
	await(t, "the close", func() bool {
		_, err := reader.ask(heartbeat(4, own)(nil))
		return err != nil // it has to log in again
	})
	require.Equal(t, int16(refused), beat(t, as(t, node.Bootstrap, "reader"), own))
}

// repeated logs in once more at a Kafka that has no use for it: it says no, and the client stays who it was.
func repeated(t *testing.T, addrs ...string) {
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	auth := kmsg.NewPtrSASLAuthenticateRequest()
	auth.Version, auth.SASLAuthBytes = 2, []byte("\x00reader\x00reader")
	for _, req := range []kmsg.Request{handshake, auth} {
		var want string
		for i, addr := range addrs {
			c := as(t, addr, "reader")
			resp, err := c.ask(req)
			require.NoError(t, err)
			if sasl, ok := resp.(*kmsg.SASLHandshakeResponse); ok {
				sasl.SupportedMechanisms = nil // the daemon passes some of them
			}
			if got := show(resp, nil); i == 0 {
				want = got
			} else {
				require.Equal(t, want, got)
			}
			require.Equal(t, codeStranger, beat(t, c, own))
		}
		require.Contains(t, want, `"ErrorCode":34`)
	}
}
