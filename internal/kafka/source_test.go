package kafka

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// TestTopicNamesOutliveTheRequest: a commit's strings point into a buffer that the next request overwrites, and the coordinator
// keeps the topics that it has looked up as keys of a map.
func TestTopicNamesOutliveTheRequest(t *testing.T) {
	d := idleDirectory(t, testPorts)
	d.topics.restore([]topic{{name: "orders", id: [16]byte{1}, partitions: 3}})
	buffer := []byte("orders")
	got, ok := Source{d}.ByName(unsafe.String(&buffer[0], len(buffer)))
	require.True(t, ok)
	copy(buffer, "xxxxxx")
	require.Equal(t, Topic{Name: "orders", ID: [16]byte{1}, Partitions: 3}, got)
}
