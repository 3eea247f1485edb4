package source

import (
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

const (
	leader   = int32(0)
	follower = int32(1)
)

// rackRig has one partition with one record, on a leader in rack "0" and a follower in rack "1". The source is in the follower's rack.
type rackRig struct {
	*rig
	outOfSync atomic.Bool
	epoch     atomic.Int32
}

func newRackRig(t *testing.T) *rackRig {
	r := new(rackRig)
	r.rig = newRig(t, 2, 1, Config{Rack: "1"}, func(base *rig) {
		c := base.kafka
		require.NoError(t, c.MoveTopicPartition(topic, 0, leader))
		c.SetFollowers(topic, 0, []int32{follower})
		r.epoch.Store(c.PartitionInfo(topic, 0).Epoch)
		addrs, id := c.ListenAddrs(), c.TopicInfo(topic).TopicID
		c.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			resp := req.ResponseKind().(*kmsg.MetadataResponse)
			for i, addr := range addrs {
				host, port, _ := net.SplitHostPort(addr)
				n, _ := strconv.Atoi(port)
				resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(i), Host: host, Port: int32(n), Rack: new(strconv.Itoa(i))})
			}
			p := kmsg.MetadataResponseTopicPartition{Leader: leader, LeaderEpoch: r.epoch.Load(), Replicas: []int32{leader, follower}, ISR: []int32{leader}}
			if !r.outOfSync.Load() {
				p.ISR = p.Replicas
			}
			resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new(topic), TopicID: id, Partitions: []kmsg.MetadataResponseTopicPartition{p}}}
			return resp, nil, true
		})
	})
	r.produce(1, 0)
	return r
}

// atFollower has the follower respond by edit.
func (r *rackRig) atFollower(edit func(*kmsg.FetchResponseTopicPartition)) {
	r.intercept(func(broker int32, req *kmsg.FetchRequest) kmsg.Response {
		if broker != follower {
			return nil
		}
		return respondWith(req, func(_ *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) { edit(p) })
	})
}

func TestRecordsComeFromTheOwnRack(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRackRig(t)
		backlog, call := r.fetch(0, 0, 0), r.await(0, 1)
		r.produce(1, 0)
		tail := <-call
		requireRecords(t, backlog, 0, 1)
		requireRecords(t, tail, 1, 2)
		require.True(t, backlog.Follower && tail.Follower && r.fetch(0, 2, time.Second).Follower)
		require.Equal(t, Stats{SameRackBytes: uint64(len(backlog.Records) + len(tail.Records))}, r.source.Stats())

		require.False(t, r.source.FetchFromLeader(t.Context(), r.request(0, 0, 0)).Follower)
	})
}

func TestABacklogReadWaitsForALaggingFollower(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRackRig(t)
		r.atFollower(func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = 0 })
		time.AfterFunc(followerWait/2, func() { r.intercept(nil) })
		resp := r.fetch(0, 0, 0)
		requireRecords(t, resp, 0, 1)
		require.True(t, resp.Follower)
		require.Zero(t, r.source.Stats().OtherRackBytes)
	})
}

func TestTheLeaderStandsInForAFailingFollower(t *testing.T) {
	fail := func(code *kerr.Error) func(*rackRig) func() {
		return func(r *rackRig) func() {
			r.atFollower(func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = code.Code })
			return func() { r.intercept(nil) }
		}
	}
	for name, fault := range map[string]func(*rackRig) (repair func()){
		"out of range": fail(kerr.OffsetOutOfRange),
		"no replica":   fail(kerr.NotLeaderForPartition),
		"down":         func(r *rackRig) func() { return r.stopBroker(follower) },
		"stuck": func(r *rackRig) func() {
			r.atFollower(func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = 0 })
			return func() { r.intercept(nil) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				r := newRackRig(t)
				repair := fault(r)
				resp := r.fetch(0, 0, 0)
				requireRecords(t, resp, 0, 1)
				require.False(t, resp.Follower)
				repair()
				bubble.Advance(2 * linger)
				require.False(t, r.fetch(0, 0, 0).Follower, "the follower is avoided for a while")
				bubble.Advance(avoidFor)
				require.True(t, r.fetch(0, 0, 0).Follower)
			})
		})
	}
}

// After an unclean election the follower knows the new epoch before it has truncated its log.
func TestADivergedFollowerIsNotRead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRackRig(t)
		require.True(t, r.fetch(0, 0, 0).Follower)
		require.NoError(t, r.kafka.MoveTopicPartition(topic, 0, leader))
		elected := r.kafka.PartitionInfo(topic, 0).Epoch
		require.Greater(t, elected, r.epoch.Load())
		r.outOfSync.Store(true)
		r.epoch.Store(elected)
		diverged := newCuttingLog(1, func() int { return 1000 })
		r.intercept(func(broker int32, req *kmsg.FetchRequest) kmsg.Response {
			if broker != follower || req.Topics[0].Partitions[0].CurrentLeaderEpoch < elected && req.Topics[0].Partitions[0].CurrentLeaderEpoch >= 0 {
				return nil
			}
			resp, _ := diverged.serve(req)
			return resp
		})
		resp := r.fetch(0, 0, 0) // begins with the old metadata
		require.Equal(t, elected, resp.Epoch)
		require.False(t, resp.Follower)
		require.NotEqual(t, diverged.data, resp.Records)
	})
}
