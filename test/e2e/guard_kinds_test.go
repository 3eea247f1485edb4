package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// joinAsType starts a member of the group g with a protocol type, and returns once it has its assignment.
func joinAsType(side groupSide, protocolType string) *kgo.Client {
	member, _ := side.join("g", kgo.GroupProtocol(protocolType))
	return member
}

// awaitOnKafka waits until Kafka's group g has one member, and reports whether that is a guard member.
func awaitOnKafka(kafka groupSide, protocolType string) (guard bool) {
	lab.Await(kafka.t, func(a *lab.Attempt) {
		described, err := kafka.DescribeGroups(testContext(kafka.t), "g")
		require.NoError(a, err)
		require.Equal(a, protocolType, described["g"].ProtocolType)
		require.Len(a, described["g"].Members, 1)
		guard = described["g"].Members[0].ClientID != "kgo"
	})
	return guard
}

func TestAnUnknownProtocolTypeStaysOnKafkaUntilItIsNamed(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, noInitialDelay)
	member := joinAsType(daemon, "sr")
	require.False(t, awaitOnKafka(kafka, "sr"))
	d.awaitDescribed("g", `it stays on Kafka: its members have the unknown protocol type .+sr.+ name it in --coordinate-groups`)
	member.Close()

	_, d, kafka, daemon = bothSides(t, noInitialDelay, "--coordinate-groups", ".*|g")
	joinAsType(daemon, "sr")
	require.True(t, awaitOnKafka(kafka, "sr"))

	// A group that has run on the daemon stays there.
	require.Zero(t, d.terminate())
	d.set("--coordinate-groups", ".*")
	d.launch().serving()
	d.awaitDescribed("g", `"phase": ?"guarded"`)
	require.NotEqual(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "").ErrorCode)
}

func TestWorkersOfConnectGetAGuardMemberOfTheirType(t *testing.T) {
	t.Parallel()
	_, _, kafka, daemon := bothSides(t, noInitialDelay)
	joinAsType(daemon, "connect")
	require.True(t, awaitOnKafka(kafka, "connect"))
}

// v0.5.0 ran Kafka Streams without a guard member, as a daemon without the mirror does.
func TestRunningKafkaStreamsGetsAGuardMemberWithoutARebalance(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, noInitialDelay, "--mirror-offsets=false")
	member, _ := daemon.join("g", kgo.Balancers(streamsBalancer{kgo.RangeBalancer()}))
	id, generation := member.GroupMetadata()
	require.Zero(t, d.terminate())
	d.SetArgs(append(d.Args, "--mirror-offsets=auto"))
	d.launch().serving()
	d.awaitDescribed("g", `"phase": ?"guarded"`)
	require.True(t, awaitOnKafka(kafka, "consumer"))
	stored := d.group("g")
	require.Equal(t, generation, stored.Generation)
	require.Equal(t, "Stable", stored.State)
	require.Equal(t, id, stored.Members[0].MemberID)
}

// The reset tool with --force removes the members of Kafka's group. A new guard member would overwrite its offsets.
func TestStoppedKafkaStreamsGetsNoNewGuardMember(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, noInitialDelay)
	member, record := daemon.join("g", kgo.Balancers(streamsBalancer{kgo.RangeBalancer()}), kgo.InstanceID("pod-0"), kgo.SessionTimeout(5*time.Minute))
	require.NoError(t, member.CommitRecords(testContext(t), record))
	kafka.await("g", 1)
	member.Close() // it stays in its group
	described, err := kafka.DescribeGroups(testContext(t), "g")
	require.NoError(t, err)
	leave := kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: described["g"].Members[0].MemberID}}}
	_, err = leave.RequestWith(testContext(t), kafkaClient(t, kafka.addr))
	require.NoError(t, err)
	d.awaitDescribed("g", "its instances may have stopped")
	kafka.awaitMembers("g", 0)
}
