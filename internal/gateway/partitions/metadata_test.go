package partitions

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// FuzzAnyMetadataTopic compares the scan with the decoder.
func FuzzAnyMetadataTopic(f *testing.F) {
	partitions := []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{1, 2}, ISR: []int32{1}, OfflineReplicas: []int32{2}}, {Partition: 1}}
	for version := range int16(14) {
		f.Add(version, (&kmsg.MetadataResponse{
			Version: version, ClusterID: new("cluster"), Brokers: []kmsg.MetadataResponseBroker{{Host: "a", Rack: new("r")}, {Host: "b"}},
			Topics: []kmsg.MetadataResponseTopic{{Topic: new("a"), TopicID: [16]byte{1}, Partitions: partitions}, {Topic: new("b")}, {Topic: new("c"), Partitions: partitions[:1]}},
		}).AppendTo(nil))
	}
	type topic struct {
		name       string
		id         [16]byte
		partitions int32
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		var got, want []topic
		_, err := anyMetadataTopic(version, body, func(name []byte, id [16]byte, partitions int32) bool {
			got = append(got, topic{string(name), id, partitions})
			return false
		})
		resp := kmsg.NewPtrMetadataResponse()
		if version < 0 || version > resp.MaxVersion() || messages.Decode(resp, version, body) != nil {
			return
		}
		for _, decoded := range resp.Topics {
			want = append(want, topic{id: decoded.TopicID, partitions: int32(len(decoded.Partitions))})
			if decoded.Topic != nil {
				want[len(want)-1].name = *decoded.Topic
			}
		}
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}
