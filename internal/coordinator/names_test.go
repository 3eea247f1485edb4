package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// namedCommit has the offsets of a name by partition, with -1 for none.
type namedCommit struct {
	name    string
	offsets []int64
}

// afterCommits returns the names of t, with one partition, and of its views x2 and x4, after commits in the given order.
func afterCommits(commits []namedCommit, records ...image.Record) topicNames {
	topic := Topic{Name: "t", ID: image.TopicID{1}, Partitions: 1}
	views := &view.Image{Views: []view.View{
		{Name: "x2", ID: image.TopicID{2}, Topic: "t", TopicID: topic.ID, Partitions: 1, Factor: 2},
		{Name: "x4", ID: image.TopicID{4}, Topic: "t", TopicID: topic.ID, Partitions: 1, Factor: 4},
	}}
	st := image.New(nil)
	for i, c := range commits {
		t := image.OffsetTopic{Name: c.name, ID: topic.ID}
		if v := views.Named(c.name); v != nil {
			t.ID = v.ID
		}
		for partition, offset := range c.offsets {
			if offset >= 0 {
				t.Partitions = append(t.Partitions, image.OffsetPartition{Partition: int32(partition), Offset: offset, LeaderEpoch: -1})
			}
		}
		st.Apply((&image.OffsetAdopt{Group: "g", CommitTime: int64(i + 1), Topics: []image.OffsetTopic{t}}).Commit())
	}
	for _, r := range records {
		st.Apply(r)
	}
	return namesOf(st, views, "g", topic, []string{"t", "x2", "x4"}, nil)
}

func resumesAt(all topicNames, name string) (offsets []int64) {
	for _, n := range all {
		for partition := int32(0); n.Name == name && partition < n.Size(); partition++ {
			offset := n.at(partition).Offset
			if at, ok := all.position(n, partition, nil); ok {
				offset = at.Offset
			}
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

func TestTheLatestCommitOfAKeyCountsUnderAnyName(t *testing.T) {
	in := func(name string, offsets ...int64) namedCommit { return namedCommit{name, offsets} }
	for name, c := range map[string]struct {
		commits []namedCommit
		want    namedCommit
	}{
		"none":                       {nil, in("x2", -1, -1)},
		"to a view":                  {[]namedCommit{in("t", 5)}, in("x2", 5, 5)},
		"to the topic":               {[]namedCommit{in("x2", 9, 7)}, in("t", 7)},
		"to a finer view":            {[]namedCommit{in("x2", 9, 7)}, in("x4", 9, 7, 9, 7)},
		"to a coarser view":          {[]namedCommit{in("x4", 9, 7, 6, 8)}, in("x2", 6, 7)},
		"a gap":                      {[]namedCommit{in("x2", 9, -1)}, in("t", 0)},
		"a gap that the topic fills": {[]namedCommit{in("t", 5), in("x2", 9, -1)}, in("t", 5)},
		"an old view":                {[]namedCommit{in("x2", 2, 3), in("t", 9)}, in("x2", 9, 9)},
		"a reset of the topic":       {[]namedCommit{in("x2", 9, 9), in("t", 2)}, in("x2", 2, 2)},
		"a reset of the view":        {[]namedCommit{in("t", 9), in("x2", 2, -1)}, in("t", 2)},
		"one commit after the roll":  {[]namedCommit{in("x2", 2, 3), in("t", 7), in("x2", 9, -1)}, in("x2", 9, 7)},
		"three names":                {[]namedCommit{in("t", 1), in("x2", 2, 3), in("x4", 9, 8, 7, 9)}, in("t", 7)},
	} {
		require.Equal(t, c.want.offsets, resumesAt(afterCommits(c.commits), c.want.name), name)
	}
}

func TestAnAdvanceWithoutACommitDoesNotRewindAGroup(t *testing.T) {
	first := image.RestedPartition{Partition: 1, From: -1, To: 2, Advance: image.Advance{First: true}}
	all := afterCommits([]namedCommit{{"t", []int64{7}}, {"x2", []int64{9}}}, &image.OffsetRest{
		Group: "g", Set: true, Reversible: true, Topics: []image.RestedTopic{{Name: "x2", ID: image.TopicID{2}, Partitions: []image.RestedPartition{first}}},
	})
	require.EqualValues(t, 2, all[1].at(1).Offset)
	require.Equal(t, []int64{9, 7}, resumesAt(all, "x2"))
	require.Equal(t, []int64{7}, resumesAt(all, "t"))
}

// A virtual partition that has never had a record gets an offset although its real partition has no commit.
func TestAnAdvanceAloneLeavesAPartitionToTheResetPolicy(t *testing.T) {
	first := image.RestedPartition{Partition: 1, From: -1, To: 9, Advance: image.Advance{First: true, Origin: noOffset}}
	all := afterCommits([]namedCommit{{"x2", []int64{5}}}, &image.OffsetRest{
		Group: "g", Set: true, Reversible: true, Topics: []image.RestedTopic{{Name: "x2", ID: image.TopicID{2}, Partitions: []image.RestedPartition{first}}},
	}, &image.OffsetDelete{Group: "g", Topics: []image.PartitionSet{{Topic: "x2", Partitions: []int32{0}}}})
	require.Equal(t, []int64{-1, 9}, resumesAt(all, "x2"))
	require.Equal(t, []int64{-1}, resumesAt(all, "t"))
}

func TestAViewsOffsetsDoNotPassParkedRecords(t *testing.T) {
	all := afterCommits([]namedCommit{{"t", []int64{2}}, {"x2", []int64{9, 9}}})
	all[0].parked, all[0].unread = true, true
	require.Equal(t, []int64{2}, resumesAt(all, "t"))
	var expiry image.OffsetDelete
	all.outdated(&expiry)
	require.Empty(t, expiry.Topics)
}

func TestAFormerNameStaysWhileAKeyDependsOnIt(t *testing.T) {
	for second, dropped := range map[int64]bool{-1: false, 9: true} {
		all := afterCommits([]namedCommit{{"t", []int64{2}}, {"x2", []int64{9, second}}})
		all[0].unread = true
		var expiry image.OffsetDelete
		all.outdated(&expiry)
		require.Equal(t, dropped, expiry.Topics != nil)
	}
}

func TestAnOpenTransactionUnderAnotherNameMakesAPositionUnstable(t *testing.T) {
	all := afterCommits([]namedCommit{{"x2", []int64{5, 5}}})
	all[1].unstable = func(_ string, partition int32) bool { return partition == 1 }
	at, ok := all.position(all[0], 0, nil)
	require.True(t, ok && at.unstable)
}
