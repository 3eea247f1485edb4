package lag

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Flink and Spark assign partitions themselves, so their groups never have members.
func TestAGroupThatOnlyCommitsIsActive(t *testing.T) {
	st := image.New(nil)
	for _, at := range []int64{1000, 5000} {
		st.Apply(&image.OffsetCommit{
			Group: "flink", Precondition: image.Precondition{Generation: -1, Simple: true}, CommitTime: at, ExpireTime: -1,
			Topics: []image.OffsetTopic{{Name: topicName, ID: topicID, Partitions: []image.OffsetPartition{{Partition: 1, Offset: 7}}}},
		})
	}
	require.Equal(t, Group{
		Name: "flink", Active: time.UnixMilli(5000), Topics: []Topic{{Name: topicName, Positions: []Position{{topicID, 1, []Step{{0, 7}}}}}},
	}, GroupOf(st.Group("flink"), false))
}
