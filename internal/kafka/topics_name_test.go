package kafka

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// TestTopicNamesOutliveTheRequest: a commit's strings point into its frame. The coordinator keeps looked-up topics for a whole
// term, and must not keep the frames with them.
func TestTopicNamesOutliveTheRequest(t *testing.T) {
	d := idleDirectory(t, testPorts)
	d.topics.restore([]topic{{name: "orders", id: [16]byte{1}, partitions: 3}})
	buffer := []byte("orders")
	name, id, partitions, ok := d.LookupTopic(unsafe.String(&buffer[0], len(buffer)))
	require.True(t, ok)
	copy(buffer, "xxxxxx")
	require.Equal(t, topic{name: "orders", id: [16]byte{1}, partitions: 3}, topic{name: name, id: id, partitions: partitions})
}
