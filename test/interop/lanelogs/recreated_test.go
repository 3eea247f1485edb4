package lanelogs

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	// lastFetchByName is the last version of Fetch without topic ids.
	lastFetchByName = 12
	// lastCommitByName is the last version of OffsetCommit without topic ids.
	lastCommitByName = 9
	// laneNumbers covers the lanes of a small group.
	laneNumbers = 32
)

// A manualMember is an eager member that sends a request only when the test says so. Its session outlasts the test.
type manualMember struct {
	r          *rig
	client     *kgo.Client
	group, id  string
	generation int32
	numbers    []int32
	committed  map[int32]int64 // by number, when they were assigned
}

// joinManually returns a further member of a group, once it holds lanes.
func (r *rig) joinManually(g *group) *manualMember {
	r.T.Helper()
	m := r.readerAt(r.Daemons.Bootstrap())
	m.group = g.name
	m.awaitLanes()
	return m
}

// awaitLanes rejoins until the member is assigned lanes.
func (m *manualMember) awaitLanes() {
	m.r.T.Helper()
	m.r.Await("the manual member holds lanes", func(c *assert.CollectT) {
		m.r.write("probe", spread, 1)
		m.rejoin(m.r.T.Context(), c)
		require.NotEmpty(c, m.numbers)
		require.GreaterOrEqual(c, slices.Min(m.numbers), int32(firstLane))
	})
}

func (m *manualMember) readMetadata(ctx context.Context, t require.TestingT) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &m.r.Topic}}}
	resp, err := req.RequestWith(ctx, m.client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
}

func (m *manualMember) rejoin(ctx context.Context, t require.TestingT) {
	// A member is granted new numbers only after a heartbeat has told it to rejoin.
	heartbeat := kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.generation}
	_, err := heartbeat.RequestWith(ctx, m.client)
	require.NoError(t, err)
	m.readMetadata(ctx, t)

	timeout := int32(5 * testbed.Patience.Milliseconds())
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.r.Topic}}
	join := kmsg.JoinGroupRequest{
		Group: m.group, MemberID: m.id, SessionTimeoutMillis: timeout, RebalanceTimeoutMillis: timeout, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := join.RequestWith(ctx, m.client)
	require.NoError(t, err)
	m.id = joined.MemberID
	require.NoError(t, kerr.ErrorForCode(joined.ErrorCode))
	m.generation = joined.Generation

	sync := kmsg.SyncGroupRequest{Group: m.group, MemberID: m.id, Generation: m.generation, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	synced, err := sync.RequestWith(ctx, m.client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(synced.ErrorCode))
	var assignment kmsg.ConsumerMemberAssignment
	require.NoError(t, assignment.ReadFrom(synced.MemberAssignment))
	m.numbers = nil
	for _, topic := range assignment.Topics {
		m.numbers = append(m.numbers, topic.Partitions...)
	}

	// Nothing is split in a group whose member never asks for its offsets.
	offsets := kmsg.OffsetFetchRequest{Group: m.group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: m.r.Topic, Partitions: m.numbers}}}
	fetched, err := offsets.RequestWith(ctx, m.client)
	require.NoError(t, err)
	m.committed = map[int32]int64{}
	for _, topic := range fetched.Topics {
		for _, p := range topic.Partitions {
			require.NoError(t, kerr.ErrorForCode(p.ErrorCode))
			m.committed[p.Partition] = p.Offset
		}
	}
}

// allLanesAt returns one position for all lanes that a member might hold, because the cuts differ from run to run.
func allLanesAt(offset int64) map[int32]int64 {
	positions := map[int32]int64{}
	for i := range int32(laneNumbers) {
		positions[firstLane+i] = offset
	}
	return positions
}

// fetch returns the records of lanes from their positions on; a refused one has none.
func (m *manualMember) fetch(ctx context.Context, t require.TestingT, positions map[int32]int64) (got []delivery) {
	topic := kmsg.FetchRequestTopic{Topic: m.r.Topic}
	for number, offset := range positions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = number
		p.FetchOffset = offset
		p.PartitionMaxBytes = 1 << 20
		topic.Partitions = append(topic.Partitions, p)
	}
	req := kmsg.NewFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = int32(testbed.Interval.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{topic}
	resp, err := req.RequestWith(ctx, m.client.SeedBrokers()[0])
	require.NoError(t, err)
	require.Len(t, resp.Topics, 1)
	for _, p := range resp.Topics[0].Partitions {
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: positions[p.Partition]}, &p, kgo.DefaultDecompressor(), nil)
		for _, r := range fetched.Records {
			got = append(got, delivery{record: record{string(r.Key), r.Offset}, number: p.Partition})
		}
	}
	return got
}

// commit commits one offset for all numbers of the member's last assignment.
func (m *manualMember) commit(ctx context.Context, t require.TestingT, offset int64) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: m.r.Topic}
	for _, number := range m.numbers {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: number, Offset: offset, LeaderEpoch: -1})
	}
	req := kmsg.OffsetCommitRequest{Group: m.group, MemberID: m.id, Generation: m.generation, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, m.client)
	require.NoError(t, err)
	require.Len(t, resp.Topics, 1)
	for _, p := range resp.Topics[0].Partitions {
		require.NoError(t, kerr.ErrorForCode(p.ErrorCode))
	}
}

func (m *manualMember) leave(ctx context.Context, t require.TestingT) {
	req := kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	resp, err := req.RequestWith(ctx, m.client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.ErrorCode))
}

func (r *rig) recreateTopic(partitions int32) {
	r.T.Helper()
	r.DeleteTopic(r.Topic)
	r.CreateTopic(r.Topic, testbed.Topic{Partitions: partitions})
	r.Direct = r.plainProducer() // franz-go keeps a topic's id
}

// A fetch by name does not say which topic its position belongs to, and the lanes of both topics have the same numbers.
func TestAnOldLaneGetsNoRecordsOfARecreatedTopic(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{{client: "sarama"}})
	late := r.joinManually(r.groups[0])
	r.write("old", spread, 1)
	position := r.End
	// A member that begins elsewhere than at the committed offsets would keep its group from being split again.
	r.Await("the old lanes are served", func(c *assert.CollectT) {
		require.NotEmpty(c, late.fetch(t.Context(), c, late.committed))
	})

	rounds := int(r.End)/spread + 1
	r.recreateTopic(1)
	r.write("new", spread, rounds)

	var ahead []delivery
	r.Await("the topic waits for the member, or serves it", func(c *assert.CollectT) {
		r.write("probe", spread, 1)
		late.readMetadata(t.Context(), c)
		out, err := r.Cmd("lanes", "list").CombinedOutput()
		require.NoError(c, err, "%s", out)
		ahead = late.fetch(t.Context(), c, allLanesAt(position))
		ahead = slices.DeleteFunc(ahead, func(d delivery) bool { return !strings.HasPrefix(d.key, "new") }) // the old log may be cached
		if len(ahead) == 0 {
			require.Contains(c, string(out), `stays whole until member "`+late.id)
		}
	})
	for _, d := range ahead {
		require.Failf(t, "a lane of the deleted topic was served from the new log", "%+v, without the records before offset %d", d, position)
	}

	late.awaitLanes()
}

// The recreated topic has real partitions with the numbers of the old lanes.
func TestACommitOfAnOldLaneSkipsNoRecordsOfARecreatedTopic(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{{client: "sarama"}})
	late := r.joinManually(r.groups[0])
	position := r.End
	r.leave(2) // they would read the new partitions before the commit

	partitions := slices.Max(late.numbers) + 1
	r.recreateTopic(partitions)
	var records []*kgo.Record
	for _, number := range late.numbers {
		records = append(records, r.Produce(r.Direct, recordsOf(number, "new", spread, int(position)/spread+1))...)
	}
	r.AwaitPartitions(r.DaemonAdmin(), r.Topic, int(partitions))
	r.Await("the commit is answered", func(c *assert.CollectT) { late.commit(t.Context(), c, position) })
	late.leave(t.Context(), t)

	r.join(r.groups[0], 1)
	r.expect(records)
}
