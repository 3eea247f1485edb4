package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/image"
)

// TestEndsOfManyPartitionsAreCopiedSeldom counts the places that are copied while the partitions of a topic are heard of one by
// one, as from the first commits of a large group.
func TestEndsOfManyPartitionsAreCopiedSeldom(t *testing.T) {
	const partitions = 5000
	e := newLogEnds()
	id := image.TopicID{1}
	copied := 0
	for p := range int32(partitions) {
		before := e.topic(keyOf("t", id))
		e.put("t", id, p, int64(p))
		if before != nil && before != e.topic(keyOf("t", id)) {
			copied += len(before.ends)
		}
	}
	require.LessOrEqual(t, copied, 2*partitions)
	for p := range int32(partitions) {
		require.EqualValues(t, p+1, e.topic(keyOf("t", id)).place(p).next.Load())
	}
}

func TestEndsByName(t *testing.T) {
	e := newLogEnds()
	end := func(name string, id image.TopicID, partition int32) int64 {
		if p := e.topic(keyOf(name, id)).place(partition); p != nil {
			return p.next.Load() - 1
		}
		return image.EndUnknown
	}
	e.put("old", image.TopicID{}, 3, 0)
	require.Zero(t, end("old", image.TopicID{}, 3), "an empty log ends at 0, which is known")
	require.Equal(t, image.EndUnknown, end("old", image.TopicID{}, 2))
	require.Equal(t, image.EndUnknown, end("old", image.TopicID{}, -1))
	e.put("old", image.TopicID{}, 7, 5)
	require.Zero(t, end("old", image.TopicID{}, 3))
	e.put("a", image.TopicID{1}, 0, 9)
	require.EqualValues(t, 9, end("renamed", image.TopicID{1}, 0), "by id where there is one")
	e.forget("a", image.TopicID{1})
	require.Equal(t, image.EndUnknown, end("a", image.TopicID{1}, 0))
}
