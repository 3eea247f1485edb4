package consumerproto

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsMetadata has an endpoint, the offset of one task, and a request to shut down.
func streamsMetadata(version byte) []byte {
	data := slices.Concat([]byte{3: version, 7: 11, 27: 4}, []byte("h:80"), []byte{3: 1, 20: 0xff, 21: 0xff}, []byte{4: shutdownRequested, 8: 0})
	m := kmsg.ConsumerMemberMetadata{
		Version: 3, Topics: []string{"t"}, UserData: data, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{0}}},
	}
	return m.AppendTo(nil)
}

func TestReadStreams(t *testing.T) {
	s, ok := ReadStreams(streamsMetadata(11))
	require.True(t, ok)
	require.Equal(t, StreamsSubscription{Endpoint: "h:80", Owns: true, Shutdown: true}, s)
	_, ok = ReadStreams(streamsMetadata(12))
	require.False(t, ok)
}

func TestAPausedAssignmentNamesTheHostAsItsClientDoes(t *testing.T) {
	for endpoint, host := range map[string]string{"h:80": "\x01h", "http://h:80": "\x01h", "[::1]:80": "\x03::1"} {
		require.Contains(t, string(StreamsSubscription{Endpoint: endpoint}.PausedAssignment(StreamsHosts{})), "\x01\x00"+host+"\x00\x00\x00\x50")
	}
}

func FuzzReadStreams(f *testing.F) {
	f.Add(streamsMetadata(11))
	f.Fuzz(func(t *testing.T, metadata []byte) {
		s, ok := ReadStreams(metadata)
		decoyed, _ := ReadStreams(WithDecoy(metadata, "g"))
		if !ok {
			return
		}
		require.Equal(t, s, decoyed)
		var a kmsg.ConsumerMemberAssignment
		require.NoError(t, a.ReadFrom(s.PausedAssignment(StreamsHosts{})))
		require.Empty(t, a.Topics)
		require.True(t, IsPaused(a.UserData))
	})
}
