package resolver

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
		require.EqualValues(t, p+1, e.topic(keyOf("t", id)).entry(p).next.Load())
	}
}

func TestCachedEndsAreThoseAtOrAboveTheCommit(t *testing.T) {
	e, id := newLogEnds(), image.TopicID{1}
	e.put("t", id, 0, 10)
	e.put("t", id, 2, 30)
	fill := func(id image.TopicID, partition int32, offset int64) ([2]int64, bool) {
		ranges := []image.CompactRange{{Partition: 0, End: 4, Count: 2}, {}, {Partition: partition, End: offset, Count: 1}}
		ok := e.fill(&image.RangeTopic{Name: "t", ID: id, Compact: ranges})
		return [2]int64{ranges[0].End, ranges[2].End}, ok
	}
	for _, c := range []struct {
		name      string
		id        image.TopicID
		partition int32
		offset    int64
		ends      [2]int64
		ok        bool
	}{
		{"below the end", id, 2, 7, [2]int64{10, 30}, true},
		{"at the end", id, 2, 30, [2]int64{10, 30}, true},
		{"beyond the end", id, 2, 31, [2]int64{10, 31}, false},
		{"never asked", id, 1, 0, [2]int64{10, 0}, false},
		{"a new partition", id, 9, 0, [2]int64{10, 0}, false},
		{"another topic of the name", image.TopicID{2}, 2, 7, [2]int64{4, 7}, false},
	} {
		ends, ok := fill(c.id, c.partition, c.offset)
		require.Equal(t, c.ends, ends, c.name)
		require.Equal(t, c.ok, ok, c.name)
	}
}

func TestEndsByName(t *testing.T) {
	e := newLogEnds()
	end := func(name string, id image.TopicID, partition int32) int64 {
		if p := e.topic(keyOf(name, id)).entry(partition); p != nil {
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
