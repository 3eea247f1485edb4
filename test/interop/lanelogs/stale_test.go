package lanelogs

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// readerAt returns a client that fetches by name from one address. It has joined no group.
func (r *rig) readerAt(addr string) *manualMember {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), lastFetchByName)
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), lastCommitByName)
	return &manualMember{r: r, client: testbed.NewClient(r.T, addr, kgo.ClientID("unhurried"), kgo.MaxVersions(versions))}
}

// A member that got the new partition's records under its lane's number would commit offsets that the lane has never reached.
func TestADaemonThatIsCutOffServesNoNewPartitionUnderTheNumberOfALane(t *testing.T) {
	t.Parallel()
	const partitions = firstLane + 2
	r := startRig(t, testbed.Options{Daemons: 3, Faults: []lab.Fault{lab.Cuttable}})
	large := &rig{Bed: r.WithOtherTopic(t, testbed.Options{Topic: testbed.Topic{Partitions: partitions}, Producer: producerOptions})}
	large.Produce(large.Direct, recordsOf(firstLane, "large", 1, 1))
	r.lanes("enable", r.GroupID("first")) // all daemons have announced their features
	stale, err := r.Daemons.Follower(t.Context(), 1)
	require.NoError(t, err)
	all, addr := r.Daemons.Nodes, r.Daemons.Addrs()[stale.ID-1]
	heal := r.Daemons.CutOff(stale)

	r.Daemons.Nodes = r.Daemons.Others(stale) // members and commands bootstrap from these
	defer func() { r.Daemons.Nodes = all }()
	r.split(2, []driver{{client: "sarama"}})
	holder := r.joinManually(r.groups[0])
	grown, err := r.Admin().UpdatePartitions(t.Context(), int(holder.numbers[0])+1, r.Topic)
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	r.AwaitPartitions(r.Admin(), r.Topic, int(holder.numbers[0])+1)
	r.Produce(r.plainProducer(), recordsOf(holder.numbers[0], "grown", spread, 1))

	reader, position := r.readerAt(addr), map[int32]int64{holder.numbers[0]: 0}
	require.Empty(t, reader.fetch(t.Context(), t, position), "records of the new partition")
	require.NotEmpty(t, reader.fetch(t.Context(), t, map[int32]int64{0: 0}))
	require.NotEmpty(t, large.readerAt(addr).fetch(t.Context(), t, map[int32]int64{firstLane: 0}), "the topic was large before")

	heal()
	holder.leave(t.Context(), t)
	r.Await("the daemon serves the new partition", func(c *assert.CollectT) { require.NotEmpty(c, reader.fetch(t.Context(), c, position)) })
}

// joinAlone makes the client the only member of a group on Kafka, with partition 0.
func (m *manualMember) joinAlone(group string) {
	ctx, timeout := m.r.T.Context(), int32(5*testbed.Patience.Milliseconds())
	m.group, m.numbers = group, []int32{0}
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.r.Topic}}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.r.Topic, Partitions: m.numbers}}}
	m.r.Await("the member has joined at Kafka", func(c *assert.CollectT) {
		join := kmsg.JoinGroupRequest{
			Group: group, MemberID: m.id, SessionTimeoutMillis: timeout, RebalanceTimeoutMillis: timeout, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
		}
		joined, err := join.RequestWith(ctx, m.client)
		require.NoError(c, err)
		m.id, m.generation = joined.MemberID, joined.Generation
		require.NoError(c, kerr.ErrorForCode(joined.ErrorCode))
		sync := kmsg.SyncGroupRequest{
			Group: group, MemberID: m.id, Generation: m.generation, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)}},
		}
		synced, err := sync.RequestWith(ctx, m.client)
		require.NoError(c, err)
		require.NoError(c, kerr.ErrorForCode(synced.ErrorCode))
	})
}

// A member that fetches by name, and has not rejoined since its topic was recreated, reads the new log at its old position. Kafka also
// stores its commit, so that the records below are lost. The daemon drops it.
func TestAStaleMemberOfARecreatedTopicFaresNoWorseThanOnKafka(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{{client: "sarama"}})
	onDaemon, onKafka := r.joinManually(r.groups[0]), r.readerAt(r.Kafka.Bootstrap())
	onKafka.joinAlone(r.GroupID("control"))
	position := r.End
	r.leave(2)

	partitions := slices.Max(onDaemon.numbers) + 1
	r.recreateTopic(partitions)
	r.AwaitPartitions(r.DaemonAdmin(), r.Topic, int(partitions))
	var records []*kgo.Record
	for _, m := range []*manualMember{onKafka, onDaemon} {
		records = append(records, r.Produce(r.Direct, recordsOf(m.numbers[0], "new", spread, int(position)/spread+1))...)
		r.Await("the member reads the new log at its old position, and commits", func(c *assert.CollectT) {
			got := m.fetch(t.Context(), c, map[int32]int64{m.numbers[0]: position})
			require.NotEmpty(c, got)
			require.Equal(c, position, got[0].offset)
			m.commit(t.Context(), c, position+1)
		})
		m.leave(t.Context(), t)
	}

	committed, err := r.Admin().FetchOffsets(t.Context(), onKafka.group)
	require.NoError(t, err)
	require.Equal(t, position+1, committed[r.Topic][0].At)
	t.Logf("the group on Kafka skips %d records", position)
	r.join(r.groups[0], 1)
	r.expect(records)
}
