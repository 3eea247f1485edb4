package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMetadataOfADeposedBroker(t *testing.T) {
	d := new(Directory)
	d.topics.init(d)
	tell := func(id byte, epochs ...int32) []int32 {
		topic := kmsg.MetadataResponseTopic{Topic: new("t"), TopicID: [16]byte{id}}
		for i, epoch := range epochs {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: epoch, LeaderEpoch: epoch})
		}
		d.topics.store(&kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{topic}}, nil)
		known, _ := d.topics.named("t")
		require.Equal(t, known.epochs, known.leaders)
		return known.epochs
	}
	tell(1, 5, 5, 5)
	require.Equal(t, []int32{5, 6, 5}, tell(1, 4, 6, 5))
	require.Equal(t, []int32{5, 6, 5}, tell(1, 5, 6), "from before the topic has grown")
	require.Equal(t, []int32{0}, tell(2, 0), "another topic of the name")
}
