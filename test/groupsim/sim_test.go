package groupsim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAShortRunBreaksNoRuleAndCoversAllCases(t *testing.T) {
	for _, subject := range []Subject{Consumers, Streams} {
		stats, violation := subject.Run(0, 60_000)
		require.NoError(t, violation)
		require.Empty(t, stats.Rare())
	}
}

func TestAnEpisodeIsTheSameEachTime(t *testing.T) {
	for seed := range uint64(6) {
		subject := Subject(seed % 2)
		var first, second strings.Builder
		require.NoError(t, subject.Play(seed, new(Stats), &first))
		require.NoError(t, subject.Play(seed, new(Stats), &second))
		require.NotEmpty(t, first.String())
		require.Equal(t, first.String(), second.String())
	}
}

// In this episode the leader frees the partitions of a recreated topic, and is replaced before their holder's next heartbeat.
func TestAHolderOfARecreatedTopicIsToldAfterAnElection(t *testing.T) {
	require.NoError(t, Consumers.Play(1015192, new(Stats), new(strings.Builder)))
}

// In this episode a range group becomes a consumer group while a member still revokes a deleted topic, and has a new partition to take up.
func TestAReportWithADeletedTopicReleasesNoPartition(t *testing.T) {
	require.NoError(t, Consumers.Play(3001647, new(Stats), new(strings.Builder)))
}

// In this episode a join waits for a record that turns out stale, while its retry is queued.
func TestTheFirstJoinOfAStaticMemberDoesNotFenceItsRetry(t *testing.T) {
	require.NoError(t, Consumers.Play(3004879, new(Stats), new(strings.Builder)))
}

// In the first episode a range group subscribes to a topic that is then deleted. In the second it is converted right after a deletion, and
// an election follows.
func TestNoMemberKeepsADeletedTopic(t *testing.T) {
	for _, episode := range []uint64{8000650, 9006025} {
		require.NoError(t, Consumers.Play(episode, new(Stats), new(strings.Builder)))
	}
}

// In this episode the first grant of a new member is of a topic that is recreated before the member hears of it. Its only report of owned
// partitions is that of its join.
func TestAMemberThatNeverHeardOfADeletedTopicGetsItsSuccessor(t *testing.T) {
	require.NoError(t, Consumers.Play(5000419, new(Stats), new(strings.Builder)))
}

// In this episode the member that converts a classic group replaces a static one, so the epoch stays, and with it an uneven assignment.
func TestAConvertedGroupMayKeepTheClassicAssignment(t *testing.T) {
	require.NoError(t, Consumers.Play(997660665002400, new(Stats), new(strings.Builder)))
}

// In this episode a member of a range group is to trade one partition for another, and then to trade them back.
func TestAReportOfAnOlderAssignmentReleasesNoPartition(t *testing.T) {
	require.NoError(t, Consumers.Play(1810264177001456, new(Stats), new(strings.Builder)))
}

// In this episode a member has reported only to an earlier leader, and never hears of its grant of a topic that is then recreated.
func TestANewLeaderAsksForTheReportThatItLacks(t *testing.T) {
	require.NoError(t, Consumers.Play(471119746002171, new(Stats), new(strings.Builder)))
}

// In this episode a static member inherits partitions of a topic that it does not subscribe to, whose offsets are then deleted.
func TestADeletionOfOffsetsFreesNoPartition(t *testing.T) {
	require.NoError(t, Consumers.Play(863986789002331, new(Stats), new(strings.Builder)))
}
