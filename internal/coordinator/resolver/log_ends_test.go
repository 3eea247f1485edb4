package resolver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// knownEnds has the log ends of the topic with the id 1.
type knownEnds struct {
	Offsets
	ends map[int32]int64
}

func (k knownEnds) KnownEnd(_ string, id image.TopicID, partition int32) int64 {
	if end, ok := k.ends[partition]; ok && id == (image.TopicID{1}) {
		return end
	}
	return image.EndUnknown
}

func TestCachedEndsAreThoseAtOrAboveTheCommit(t *testing.T) {
	r, id := New(t.Context(), Config{Offsets: knownEnds{ends: map[int32]int64{0: 10, 2: 30}}}), image.TopicID{1}
	fill := func(id image.TopicID, partition int32, offset int64) ([2]int64, bool) {
		ranges := []image.CompactRange{{Partition: 0, End: 4, Count: 2}, {}, {Partition: partition, End: offset, Count: 1}}
		ok := r.fillEnds(&image.RangeTopic{Name: "t", ID: id, Compact: ranges})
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
