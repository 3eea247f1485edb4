package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

type tableOfOrders struct{}

func (tableOfOrders) LaneTables() (*lane.Tables, <-chan struct{}) {
	return lane.NewTables([]*lane.Table{{Topic: "orders", ID: [16]byte{1}, Partitions: 1}}), nil
}

func connectionOf(s *Registry, software string) *Conn {
	cn := s.Open(false)
	cn.Host = "/h"
	cn.Identify(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software})
	return cn
}

func TestAClientRefreshesAsItsSlowestMember(t *testing.T) {
	s := NewRegistry(&catalog.Catalog{Lanes: tableOfOrders{}}, zap.NewNop())
	for _, step := range []struct {
		software string
		msg      kmsg.Request
		want     lane.Refresh
	}{
		{"a-tool", new(kmsg.OffsetFetchRequest), lane.RefreshUnknown},
		{"librdkafka", new(kmsg.JoinGroupRequest), lane.RefreshOnDemand},
		{"kgo", new(kmsg.ConsumerGroupHeartbeatRequest), lane.RefreshThrottled},
		{"", new(kmsg.HeartbeatRequest), lane.RefreshOnExpiry},
		{"sarama", new(kmsg.HeartbeatRequest), lane.RefreshOnExpiry},
	} {
		connectionOf(s, step.software).NoteLibrary(&wire.Request{Msg: step.msg, ClientID: "app"})
		require.Equal(t, step.want, s.RefreshOf(lane.Client{ID: "app", Host: "/h"}), step.software)
		require.Equal(t, step.want, s.RefreshOf(lane.Client{ID: "app"}), step.software)
	}
	require.Equal(t, lane.RefreshUnknown, s.RefreshOf(lane.Client{ID: "app", Host: "/other"}))
}

func TestLibrdkafkaLeadsItselfToReadTheLanes(t *testing.T) {
	s := NewRegistry(&catalog.Catalog{Lanes: tableOfOrders{}}, zap.NewNop())
	for _, c := range []struct {
		software, protocol, topic, leader string
		leads                             bool
	}{
		{"librdkafka", "range", "orders", lane.CoordinatorID, true},
		{"renamed", "range", "orders", lane.CoordinatorID, true},
		{"kgo", "range", "orders", lane.CoordinatorID, false},
		{"renamed", krframe.ProtocolName, "orders", lane.CoordinatorID, false},
		{"librdkafka", "range", "other", lane.CoordinatorID, false},
		{"librdkafka", "range", "orders", "a classic leader", false},
	} {
		subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{c.topic}}).AppendTo(nil)
		req := &kmsg.JoinGroupRequest{Protocols: []kmsg.JoinGroupRequestProtocol{{Name: c.protocol, Metadata: subscription}}}
		want := kmsg.JoinGroupResponse{MemberID: "m", LeaderID: c.leader, Protocol: &c.protocol}
		got := want
		if p := connectionOf(s, c.software).LeadAlone("app", req, wire.Permission{}); p.Finish != nil {
			_, err := p.Finish(&got)
			require.NoError(t, err)
		}
		if c.leads {
			want.LeaderID, want.Members = "m", []kmsg.JoinGroupResponseMember{{MemberID: "m", ProtocolMetadata: subscription}}
		}
		require.Equal(t, want, got, c)
	}
}

func TestLibrdkafkaIsAssignedADecoyUntilItHasReadTheLanes(t *testing.T) {
	type assignment = kmsg.ConsumerGroupHeartbeatResponseAssignment
	s, orders := NewRegistry(&catalog.Catalog{Lanes: tableOfOrders{}}, zap.NewNop()), [16]byte{1}
	of := func(number int32) *assignment {
		return &assignment{Topics: []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{{TopicID: orders, Partitions: []int32{number}}}}
	}
	heartbeat := func(cn *Conn, a *assignment) *assignment {
		resp := &kmsg.ConsumerGroupHeartbeatResponse{Assignment: a}
		if p := cn.AssignDecoys("app", &kmsg.ConsumerGroupHeartbeatRequest{MemberID: "m"}, wire.Permission{}); p.Finish != nil {
			_, err := p.Finish(resp)
			require.NoError(t, err)
		}
		return resp.Assignment
	}
	require.Equal(t, of(100), heartbeat(connectionOf(s, "kgo"), of(100)))

	cn := connectionOf(s, "librdkafka")
	sent := heartbeat(cn, of(100))
	require.Len(t, sent.Topics, 2)
	readMetadata := func() {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: sent.Topics[1].TopicID}}}
		_, found := cn.TakeDecoys(req)
		require.True(t, found)
		require.Equal(t, orders, req.Topics[0].TopicID)
	}
	require.Nil(t, heartbeat(cn, nil))
	readMetadata()
	require.Equal(t, of(100), heartbeat(cn, nil))
	require.Nil(t, heartbeat(cn, nil))

	heartbeat(cn, of(101))
	require.Equal(t, of(0), heartbeat(cn, of(0)))
	readMetadata()
	require.Nil(t, heartbeat(cn, nil), "a replaced assignment does not return")
}
