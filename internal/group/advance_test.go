package group_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// TestCommittedOffsetsMoveOn: where nobody has committed meanwhile, and with all else of the offset as it was.
func TestCommittedOffsetsMoveOn(t *testing.T) {
	m := group.New(group.DefaultConfig())
	id := image.TopicID{7}
	m.Apply(&image.OffsetCommit{Group: "g", Precondition: image.Precondition{Simple: true}, CommitTime: 5, ExpireTime: -1, Topics: []image.OffsetTopic{{Name: "v", ID: id, Partitions: []image.OffsetPartition{
		{Partition: 0, Offset: 10, Metadata: "kept"}, {Partition: 1, Offset: 20},
	}}}})
	at := func() map[int32]int64 {
		all := map[int32]int64{}
		m.Image().OffsetsOf("v", id, func(group string, partition int32, offset int64) {
			require.Equal(t, "g", group)
			all[partition] = offset
		})
		return all
	}
	m.TakeDirty(func(image.Key, image.Record) {})
	rest := func(topic image.TopicID, partition int32, from, to int64) image.Outcome {
		return m.Apply(&image.OffsetRest{Group: "g", Topics: []image.RestedTopic{{Name: "v", ID: topic, Partitions: []image.RestedPartition{{Partition: partition, From: from, To: to, LeaderEpoch: 3}}}}})
	}
	for _, o := range []image.Outcome{rest(id, 0, 9, 50), rest(id, 0, 10, 9), rest(id, 5, 0, 9), rest(image.TopicID{8}, 0, 10, 50)} {
		require.True(t, o.Stale)
	}
	require.Equal(t, map[int32]int64{0: 10, 1: 20}, at())
	require.Zero(t, rest(id, 0, 10, 50))
	require.Equal(t, map[int32]int64{0: 50, 1: 20}, at())
	m.TakeDirty(func(_ image.Key, r image.Record) {
		kept := r.(*image.GroupImage).Topics[0].Partitions[0]
		require.Equal(t, image.StoredOffset{Partition: 0, Offset: 50, LeaderEpoch: 3, Metadata: "kept", CommitTime: 5, ExpireTime: -1}, kept)
	})
	require.True(t, m.Apply(&image.OffsetRest{Group: "none"}).Stale)
	require.Empty(t, func() (n []int) {
		m.Image().OffsetsOf("v", image.TopicID{8}, func(string, int32, int64) { n = append(n, 1) })
		return n
	}())
}

func TestOffsetsAreCreatedAndLowered(t *testing.T) {
	m := group.New(group.DefaultConfig())
	id := image.TopicID{7}
	m.Apply(&image.OffsetCommit{Group: "g", Precondition: image.Precondition{Simple: true}, CommitTime: 5, ExpireTime: -1, Topics: []image.OffsetTopic{{
		Name: "v", ID: id, Partitions: []image.OffsetPartition{{Partition: 0, Offset: 10}},
	}}})
	set := func(partitions ...image.RestedPartition) image.Outcome {
		return m.Apply(&image.OffsetRest{Group: "g", Set: true, Topics: []image.RestedTopic{{Name: "v", ID: id, Partitions: partitions}}})
	}
	require.True(t, set(image.RestedPartition{From: -1, To: 7}, image.RestedPartition{Partition: 1, From: 3, To: 7}).Stale, "a client was faster")
	require.Zero(t, set(image.RestedPartition{From: 10, To: 8}, image.RestedPartition{Partition: 700, From: -1, To: 9, LeaderEpoch: 2}))
	m.TakeDirty(func(_ image.Key, r image.Record) {
		require.Equal(t, []image.StoredOffset{
			{Offset: 8, CommitTime: 5, ExpireTime: -1},
			{Partition: 700, Offset: 9, LeaderEpoch: 2, CommitTime: 5, ExpireTime: -1},
		}, r.(*image.GroupImage).Topics[0].Partitions)
	})
}
