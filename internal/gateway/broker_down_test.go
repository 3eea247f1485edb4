package gateway_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestLostBrokerConnectionIsDialledAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		broker := newFakeBroker(t, nil)
		s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), nil)
		c := dialRaw(t, s.port(0))
		c.ask(1, newMetadata())
		for i := range int32(3) {
			bubble.Advance(idleCheck)
			broker.cut()
			c.ask(10*i+2, newHeartbeat())
			c.ask(10*i+3, newMetadata())
		}
	})
}

// TestKafkaIsGone: own keys go on, on the same connection, and the rest gets Kafka's retriable errors.
func TestKafkaIsGone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		broker := newFakeBroker(t, nil)
		s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), nil)
		waitForVersions(t, s)
		c := dialRaw(t, s.port(0))
		c.ask(1, newMetadata())
		broker.close()
		bubble.Advance(idleCheck)

		c.ask(2, newHeartbeat())
		require.Zero(t, c.ask(3, newAPIVersions(3)).(*kmsg.ApiVersionsResponse).ErrorCode)
		meta := c.ask(4, newMetadata()).(*kmsg.MetadataResponse)
		require.Len(t, meta.Brokers, 1)
		require.Equal(t, s.ports.First, meta.Brokers[0].Port)
		for _, v := range []int16{3, 8, 9, 13} {
			p := c.ask(5, newProduce(v, -1, "t")).(*kmsg.ProduceResponse)
			require.Equal(t, int16(6), p.Topics[0].Partitions[0].ErrorCode)
			require.Equal(t, int64(-1), p.Topics[0].Partitions[0].BaseOffset)
		}
		start := time.Now()
		for _, v := range []int16{4, 11, 13, 15} {
			f := c.ask(6, newFetch(v, "t")).(*kmsg.FetchResponse)
			require.Equal(t, int16(6), f.Topics[0].Partitions[0].ErrorCode)
			require.NotNil(t, f.Topics[0].Partitions[0].RecordBatches)
		}
		require.Equal(t, 4*100*time.Millisecond, time.Since(start), "a fetch is held for its max wait")
		session := newFetch(12, "t")
		session.SessionID, session.SessionEpoch, session.Topics = 7, 3, nil
		require.Equal(t, int16(70), c.ask(7, session).(*kmsg.FetchResponse).ErrorCode)
		list := kmsg.NewPtrListOffsetsRequest()
		list.Version = 7
		lt := kmsg.NewListOffsetsRequestTopic()
		lt.Topic, lt.Partitions = "t", append(lt.Partitions, kmsg.NewListOffsetsRequestTopicPartition())
		list.Topics = append(list.Topics, lt)
		require.Equal(t, int16(6), c.ask(8, list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode)
		epoch := kmsg.NewPtrOffsetForLeaderEpochRequest()
		epoch.Version = 4
		et := kmsg.NewOffsetForLeaderEpochRequestTopic()
		et.Topic, et.Partitions = "t", append(et.Partitions, kmsg.NewOffsetForLeaderEpochRequestTopicPartition())
		epoch.Topics = append(epoch.Topics, et)
		require.Equal(t, int16(6), c.ask(9, epoch).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode)
		initID := kmsg.NewPtrInitProducerIDRequest()
		initID.Version = 4
		require.Equal(t, int16(14), c.ask(10, initID).(*kmsg.InitProducerIDResponse).ErrorCode)
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.Version, find.CoordinatorType, find.CoordinatorKeys = 4, 1, []string{"txn"}
		require.Equal(t, int16(15), c.ask(11, find).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode)
		find.CoordinatorType = 0
		group := c.ask(12, find).(*kmsg.FindCoordinatorResponse).Coordinators[0]
		require.Zero(t, group.ErrorCode)
		require.Equal(t, s.ports.First, group.Port)
		add := kmsg.NewPtrAddPartitionsToTxnRequest()
		add.Version = 3
		at := kmsg.NewAddPartitionsToTxnRequestTopic()
		at.Topic, at.Partitions = "t", []int32{0}
		add.Topics = append(add.Topics, at)
		require.Equal(t, int16(14), c.ask(13, add).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode)
		end := kmsg.NewPtrEndTxnRequest()
		end.Version = 3
		require.Equal(t, int16(14), c.ask(14, end).(*kmsg.EndTxnResponse).ErrorCode)
		c.ask(15, newHeartbeat())

		for name, req := range map[string]kmsg.Request{
			"no error of its own":    kmsg.NewPtrCreateTopicsRequest(),
			"acks=0":                 newProduce(9, 0, "t"),
			"a topic nobody knows":   newMetadata("unknown"),
			"metadata of all topics": &kmsg.MetadataRequest{Version: 9},
		} {
			step(t, name, func(t *testing.T) {
				c := dialRaw(t, s.port(0))
				c.ask(1, newHeartbeat())
				c.send(2, req)
				c.closed()
			})
		}
	})
}

// TestFallbackBroker: while a port's broker is down another one answers what any broker can.
func TestFallbackBroker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 3, localFunc(echo), nil, kfake.SeedTopics(3, "t"))
		require.NoError(t, s.cluster.RemoveNode(1))
		c := dialRaw(t, s.port(1))
		meta := c.ask(1, newMetadata("t")).(*kmsg.MetadataResponse)
		require.Zero(t, meta.Topics[0].ErrorCode)
		require.Len(t, meta.Brokers, 2)
		c.ask(2, newHeartbeat())
		logDirs := kmsg.NewPtrDescribeLogDirsRequest()
		logDirs.Version = 2
		other := dialRaw(t, s.port(1))
		other.ask(1, newHeartbeat())
		other.send(2, logDirs)
		other.closed()
	})
}

// TestPortsOwnBrokerComesBack: a connection leaves the fallback broker once its own broker can be reached again.
func TestPortsOwnBrokerComesBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 2, localFunc(echo), nil)
		require.NoError(t, s.cluster.RemoveNode(1))
		c := dialRaw(t, s.port(1))
		c.ask(1, newMetadata())
		_, _, err := s.cluster.AddNode(1, 0)
		require.NoError(t, err)
		// Only the broker itself answers what concerns it alone; a fallback broker is not asked, and the connection would end.
		logDirs := kmsg.NewPtrDescribeLogDirsRequest()
		logDirs.Version = 2
		corr := int32(2)
		bubble.Await(t, "the return to the port's broker", func() bool {
			corr += 2
			c.ask(corr, newMetadata())
			return s.srv.StandIns() == 0
		})
		c.ask(corr+1, logDirs)
	})
}

// TestClientsAreServedWhileNothingIsKnown: before the gateway has reached Kafka, own keys are served, and the rest is
// answered as soon as there is somebody to ask.
func TestClientsAreServedWhileNothingIsKnown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first := freePorts(t, 3)
		seed := fmt.Sprintf("127.0.0.1:%d", first+2) // nobody listens there
		ports := gateway.Ports{Host: "127.0.0.1", First: first + 1, Last: first + 1}
		dir := gateway.OpenDirectory(t, gateway.DirectoryConfig{Seeds: []string{seed}, Ports: ports}, zap.NewNop())
		dir.Start(t.Context())
		srv := gateway.OpenServer(t, gateway.Config{Listen: fmt.Sprintf("127.0.0.1:%d", first), Ports: ports}, dir, gateway.Always(localFunc(echo)), zap.NewNop())
		require.NoError(t, srv.Start())
		for _, addr := range []string{fmt.Sprintf("127.0.0.1:%d", first), fmt.Sprintf("127.0.0.1:%d", first+1)} {
			c := dialRaw(t, addr)
			c.ask(1, newHeartbeat())
			find := kmsg.NewPtrFindCoordinatorRequest()
			find.CoordinatorKey = "g"
			require.Equal(t, int16(15), c.ask(2, find).(*kmsg.FindCoordinatorResponse).ErrorCode)
			require.Equal(t, int16(6), c.ask(3, newProduce(9, 1, "t")).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
			c.send(4, newMetadata())
			c.closed()
		}
	})
}
