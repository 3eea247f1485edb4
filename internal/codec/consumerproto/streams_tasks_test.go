package consumerproto

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzStreamsUserData(f *testing.F) {
	data, err := binary.Append(nil, binary.BigEndian, []int32{StreamsVersion, StreamsVersion, 4, 1, 5, 0, 0, 5, 0, 0, 6, 0, 0, 5, 0})
	require.NoError(f, err)
	require.Equal(f, []int32{1, 0, 0}, StreamsSubtopologies(data))
	require.Nil(f, StreamsSubtopologies(data[:len(data)-1]))
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		require.LessOrEqual(t, 12*len(StreamsSubtopologies(data)), len(data))
		require.LessOrEqual(t, 12*len(StreamsInputs(data)), len(data))
		require.Contains(t, []int{0, 16}, len(StreamsProcess(data)))
		require.False(t, ReportsMissingSources(data) && len(StreamsInputs(data)) > 0)
	})
}
