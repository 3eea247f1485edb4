package twin

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// replicas hold all partitions. Broker 1 holds none: it always runs, and takes the admin requests.
var replicas = []int32{2, 3}

// realCluster is three brokers of Apache Kafka.
type realCluster struct {
	t *testing.T
	*realkafka.Cluster
	wire    *wire
	layout  *layout
	leaders []int32 // the wanted leader of each real partition, and of its partitions of the twin
	down    int32   // the broker that does not answer; 0: none
	epochs  []int32
}

func startCluster(t *testing.T, w *wire, l *layout) *realCluster {
	kafka, err := realkafka.Start(t.Context(), realkafka.Options{Brokers: 3, Heap: "512m", Properties: map[string]string{
		"auto.create.topics.enable":    "false",
		"auto.leader.rebalance.enable": "false",
		"min.insync.replicas":          "1",
		// The test writes the markers itself, so that a transaction ends in the topic and in the twin at the same step.
		"transaction.partition.verification.enable": "false",
		"log.cleaner.backoff.ms":                    "500",
		"log.cleaner.min.cleanable.ratio":           "0",
		"log.cleaner.dedupe.buffer.size":            "4194304",
		"log.index.size.max.bytes":                  "65536",
		"replica.fetch.wait.max.ms":                 "100", // DeleteRecords waits for the follower's next fetch
		"replica.fetch.backoff.ms":                  "100",
	}})
	require.NoError(t, err)
	t.Cleanup(func() { kafka.Close() })
	c := &realCluster{t: t, Cluster: kafka, wire: w, layout: l}
	c.addLeaders()
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: int32(requestTimeout.Milliseconds())}
	for _, name := range topics {
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		for p := range c.size(name) {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: c.assignment(name, p)})
		}
		req.Topics = append(req.Topics, topic)
	}
	c.admin(req)
	c.settle()
	return c
}

var topics = []string{topicName, twinName}

func (c *realCluster) addLeaders() {
	for p := len(c.leaders); p < len(c.layout.reals); p++ {
		c.leaders = append(c.leaders, replicas[p%2])
	}
}

func (c *realCluster) size(topic string) int32 {
	if topic == twinName {
		return int32(len(c.layout.virtual))
	}
	return int32(len(c.layout.reals))
}

// assignment returns the replicas of a partition, the wanted leader first.
func (c *realCluster) assignment(topic string, partition int32) []int32 {
	if topic == twinName {
		partition = c.layout.virtual[partition]
	}
	return []int32{c.leaders[partition], other(c.leaders[partition])}
}

func other(replica int32) int32 { return replicas[0] + replicas[1] - replica }

func (c *realCluster) at(broker int32) endpoint { return endpoint{addr: c.Broker(int(broker)).Addr} }

// admin sends a request to the controller. Its caller awaits the effect, and so needs no answer.
func (c *realCluster) admin(req kmsg.Request) {
	await(c.t, kmsg.NameForKey(req.Key()), func() error { _, err := c.wire.send(c.at(1), req); return err })
}

// settle waits until each partition has its wanted leader and all running replicas in sync, and all running brokers say so.
func (c *realCluster) settle() {
	await(c.t, "await the leaders", func() error {
		err := c.settled()
		if err != nil {
			c.requestElections()
		}
		return err
	})
}

func (c *realCluster) settled() error {
	inSync := len(replicas) - min(int(c.down), 1)
	for _, broker := range []int32{1, 2, 3} {
		if broker == c.down {
			continue
		}
		resp, err := c.wire.metadata(c.at(broker), topics...)
		if err != nil {
			return err
		}
		if len(resp.Brokers) != 1+inSync {
			return fmt.Errorf("broker %d knows %d brokers", broker, len(resp.Brokers))
		}
		for _, t := range resp.Topics {
			if len(t.Partitions) != int(c.size(*t.Topic)) {
				return fmt.Errorf("broker %d knows %d partitions of %s", broker, len(t.Partitions), *t.Topic)
			}
			for _, p := range t.Partitions {
				if p.Leader != c.assignment(*t.Topic, p.Partition)[0] || len(p.ISR) != inSync {
					return fmt.Errorf("broker %d has for %s: %+v", broker, *t.Topic, p)
				}
				if p.Leader != broker {
					continue
				}
				if _, code := c.wire.listOffset(c.at(broker), *t.Topic, p.Partition, false, true); code != 0 {
					return fmt.Errorf("the end of %s-%d: %w", *t.Topic, p.Partition, kerr.ErrorForCode(code))
				}
			}
		}
	}
	return nil
}

// requestElections asks for the wanted leaders. An unclean election affects only partitions without a leader.
func (c *realCluster) requestElections() {
	assign := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 5000, AllowReplicationFactorChange: true}
	elect := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 5000}
	for _, name := range topics {
		assigned, elected := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}, kmsg.ElectLeadersRequestTopic{Topic: name}
		for p := range c.size(name) {
			assigned.Partitions = append(assigned.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: c.assignment(name, p)})
			elected.Partitions = append(elected.Partitions, p)
		}
		assign.Topics, elect.Topics = append(assign.Topics, assigned), append(elect.Topics, elected)
	}
	c.wire.send(c.at(1), assign)
	c.wire.send(c.at(1), elect)
	if c.down != 0 {
		elect.ElectionType = 1
		c.wire.send(c.at(1), elect)
	}
}

// leader asks Kafka each time: on a busy machine a broker may lose its session by itself.
func (c *realCluster) leader(partition int32) (broker, epoch int32) {
	if partition == 0 || int(partition) >= len(c.epochs) {
		await(c.t, "ask for the leaders", func() error {
			resp, err := c.wire.metadata(c.at(1), topicName)
			if err != nil {
				return err
			}
			c.epochs = make([]int32, len(c.leaders))
			for _, p := range resp.Topics[0].Partitions {
				if c.epochs[p.Partition] = p.LeaderEpoch; p.Leader != c.leaders[p.Partition] {
					c.settle()
					return fmt.Errorf("partition %d was led by broker %d", p.Partition, p.Leader)
				}
			}
			return nil
		})
	}
	return c.leaders[partition], c.epochs[partition]
}

// write sends a request that changes a partition to its leader, again if the error says that nothing was written.
func (c *realCluster) write(topic string, partition int32, send func(endpoint) (code int16, err error)) {
	c.t.Helper()
	await(c.t, "write to "+topic, func() error {
		code, err := send(c.at(c.assignment(topic, partition)[0]))
		require.NoError(c.t, err)
		if code == codeNotLeader {
			c.settle()
		} else if code != kerr.InvalidRecord.Code { // a null key, while the broker still takes the topic for compacted
			require.NoError(c.t, kerr.ErrorForCode(code), "%s-%d", topic, partition)
		}
		return kerr.ErrorForCode(code)
	})
}

// nextSequence asks the leader. After a truncation it rebuilds its producers' state, without the batches that were deleted or compacted.
func (c *realCluster) nextSequence(topic string, partition int32, producer int64) (sequence int32) {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}}
	c.write(topic, partition, func(to endpoint) (int16, error) {
		resp, err := ask[*kmsg.DescribeProducersResponse](c.wire, to, req)
		if err != nil {
			return 0, err
		}
		for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
			if p.ProducerID == producer {
				sequence = p.LastSequence + 1
			}
		}
		return resp.Topics[0].Partitions[0].ErrorCode, nil
	})
	return sequence
}

func (c *realCluster) produce(topic string, partition int32, b batch) (base int64) {
	if b.producer >= 0 {
		b.sequence = c.nextSequence(topic, partition, b.producer)
	}
	req := &kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.encode()}},
	}}}
	if b.producer >= 0 {
		req.TransactionID = new("twin")
	}
	c.write(topic, partition, func(to endpoint) (int16, error) {
		resp, err := ask[*kmsg.ProduceResponse](c.wire, to, req)
		if err != nil {
			return 0, err
		}
		base = resp.Topics[0].Partitions[0].BaseOffset
		return resp.Topics[0].Partitions[0].ErrorCode, nil
	})
	return base
}

func (c *realCluster) endTxn(topic string, partition int32, producer int64, commit bool) {
	c.write(topic, partition, func(to endpoint) (int16, error) {
		resp, err := ask[*kmsg.WriteTxnMarkersResponse](c.wire, to, &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: producer, Committed: commit, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}},
		}}})
		if err != nil {
			return 0, err
		}
		return resp.Markers[0].Topics[0].Partitions[0].ErrorCode, nil
	})
}

// deleteRecords may be repeated, unlike the other writes: after a timeout, too, in which the follower has not confirmed it.
func (c *realCluster) deleteRecords(topic string, partition int32, offset int64) {
	await(c.t, fmt.Sprintf("delete records of %s-%d up to %d", topic, partition, offset), func() error {
		resp, err := ask[*kmsg.DeleteRecordsResponse](c.wire, c.at(c.assignment(topic, partition)[0]), &kmsg.DeleteRecordsRequest{
			Version: 2, TimeoutMillis: 5000,
			Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}}},
		})
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			c.t.Logf("DeleteRecords of %s-%d is repeated: %v", topic, partition, err)
			c.settle()
		}
		return err
	})
}

func (c *realCluster) fetchTwin(partition int32, offset int64, committed bool, maxBytes int32) (resp response) {
	await(c.t, "read the twin", func() error {
		resp = c.fetchFrom(c.assignment(twinName, partition)[0], twinName, partition, offset, committed, maxBytes)
		if retriable(resp.code) {
			c.settle()
			return kerr.ErrorForCode(resp.code)
		}
		return nil
	})
	return resp
}

func (c *realCluster) fetchFrom(broker int32, topic string, partition int32, offset int64, committed bool, maxBytes int32) response {
	return c.wire.fetch(c.at(broker).addr, [16]byte{}, &request{
		view: topic, committed: committed, maxBytes: maxBytes, partitions: []requestPartition{{partition, offset, -1, maxBytes}},
	})[0]
}

// compact turns the log cleaner on until it has cleaned both replicas of all partitions.
func (c *realCluster) compact(roll func()) {
	c.configure("compact,delete", "1")
	for range 2 { // the second batch begins a segment behind all markers, whatever their timestamps
		roll()
	}
	for _, topic := range topics {
		for p := range c.size(topic) {
			attempts := 0
			await(c.t, "await compaction", func() error {
				if attempts++; attempts%50 == 0 {
					roll()
				}
				return errors.Join(c.compacted(replicas[0], topic, p), c.compacted(replicas[1], topic, p))
			})
		}
	}
	c.configure("delete", "604800000")
}

func (c *realCluster) configure(policy, segmentMillis string) {
	alter, describe := &kmsg.IncrementalAlterConfigsRequest{Version: 1}, &kmsg.DescribeConfigsRequest{Version: 4}
	for _, topic := range topics {
		alter.Resources = append(alter.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: &policy}, {Name: "segment.ms", Value: &segmentMillis}},
		})
		describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"cleanup.policy"},
		})
	}
	c.admin(alter)
	for _, broker := range replicas {
		await(c.t, "await the cleanup policy", func() error {
			resp, err := ask[*kmsg.DescribeConfigsResponse](c.wire, c.at(broker), describe)
			if err == nil && slices.ContainsFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool {
				return len(r.Configs) != 1 || *r.Configs[0].Value != policy
			}) {
				err = fmt.Errorf("broker %d does not have the policy %s", broker, policy)
			}
			return err
		})
	}
}

// compacted reports a record of a replica that the log cleaner has yet to erase.
func (c *realCluster) compacted(broker int32, topic string, partition int32) error {
	offset, code := c.wire.listOffset(c.at(c.assignment(topic, partition)[0]), topic, partition, false, false)
	end, _ := c.wire.listOffset(c.at(c.assignment(topic, partition)[0]), topic, partition, false, true)
	for keys := map[string]bool{}; code == 0 && offset < end; {
		resp := c.fetchFrom(broker, topic, partition, offset, true, unlimited)
		committed, _ := consume(&resp, offset)
		resp.aborted = nil
		all, err := consume(&resp, offset)
		if err != nil || all.batches == 0 || len(all.records) != len(committed.records) {
			return errors.Join(err, fmt.Errorf("%s-%d on broker %d has aborted records, or ends at %d", topic, partition, broker, offset))
		}
		for _, r := range all.records {
			if r.key == nil || keys[string(r.key)] {
				return fmt.Errorf("%s-%d on broker %d still has the key %q before offset %d", topic, partition, broker, r.key, r.offset)
			}
			keys[string(r.key)] = true
		}
		offset, code = all.next, resp.code
	}
	return kerr.ErrorForCode(code)
}

func (c *realCluster) elect(partition int32) {
	c.leaders[partition] = other(c.leaders[partition])
	c.settle()
}

// lead makes one broker the wanted leader of all partitions, because the other one is down.
func (c *realCluster) lead(broker int32) {
	c.down = other(broker)
	for p := range c.leaders {
		c.leaders[p] = broker
	}
	c.wire.closeIdle()
	c.settle()
}

func (c *realCluster) stopFollower() {
	require.NoError(c.t, c.Broker(int(other(c.leaders[0]))).Stop(c.t.Context()))
	c.lead(c.leaders[0])
}

// electFollower kills the leader, or hangs it. One that hangs keeps its connections, and wakes up as the leader of an old epoch.
func (c *realCluster) electFollower(seed uint64) {
	leader, follower := c.Broker(int(other(c.down))), c.Broker(int(c.down))
	hangs := seed%2 == 0
	if hangs {
		require.NoError(c.t, leader.Pause())
	} else {
		leader.Kill()
	}
	require.NoError(c.t, follower.Start(c.t.Context()))
	c.lead(int32(follower.ID))
	if hangs {
		require.NoError(c.t, leader.Resume())
	} else {
		require.NoError(c.t, leader.Start(c.t.Context()))
	}
	c.down = 0
	c.settle()
}

func (c *realCluster) grow(l *layout) {
	before := map[string]int32{topicName: int32(len(c.leaders)), twinName: int32(len(c.leaders)) * l.factor}
	c.addLeaders()
	req := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: int32(requestTimeout.Milliseconds())}
	for _, name := range topics {
		topic := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: c.size(name)}
		for p := before[name]; p < topic.Count; p++ {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: c.assignment(name, p)})
		}
		req.Topics = append(req.Topics, topic)
	}
	c.admin(req)
	c.settle()
}
