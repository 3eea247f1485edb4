package consumerproto

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func ints(numbers ...byte) (b []byte) {
	for _, n := range numbers {
		b = append(b, 0, 0, 0, n)
	}
	return b
}

// hostMaps says that h:80 has partition 1 of the topic t, and that s:81 has its standby.
var hostMaps = slices.Concat(ints(1, 0), []byte("\x00\x01t"), ints(1), []byte("\x00\x01h"), ints(80, 1, 0, 1), ints(1), []byte("\x00\x01s"), ints(81, 1, 0, 1))

// assignmentWithHosts has an active task and a standby task.
func assignmentWithHosts() []byte {
	data := slices.Concat(ints(11, 11, 1, 0, 1, 0, 1, 0, 0, 0, 1), []byte("\x00\x01t"), ints(0), hostMaps, ints(0, 0, 0))
	a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{1}}}, UserData: data}
	return a.AppendTo(nil)
}

func TestAPausedAssignmentKeepsTheHostsOfTheLastOne(t *testing.T) {
	last := ReadStreamsHosts(assignmentWithHosts())
	require.False(t, last.Empty())
	require.Contains(t, string(StreamsSubscription{Endpoint: "h:80"}.PausedAssignment(last)), string(hostMaps))
	newcomer := ReadStreamsHosts(StreamsSubscription{Endpoint: "n:82"}.PausedAssignment(last))
	require.Equal(t, append(last.active, streamsHost{"n", 82, []byte{}}), newcomer.active)
}

func FuzzReadStreamsHosts(f *testing.F) {
	f.Add(assignmentWithHosts())
	f.Fuzz(func(t *testing.T, assignment []byte) {
		s := StreamsSubscription{Endpoint: "h:80"}
		paused := s.PausedAssignment(ReadStreamsHosts(assignment))
		require.Equal(t, paused, s.PausedAssignment(ReadStreamsHosts(paused)))
	})
}
